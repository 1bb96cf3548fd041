package folder

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/safefs"
)

// A Marker is the content of DIR/.resonate/marker: which folder this is, and which node's copy of it.
type Marker struct {
	Folder reconcile.Folder
	Node   merkle.NodeID
	Device uint64
	Inode  uint64
	Birth  int64 // of the root, from safefs.Birth; 0 if unknown
}

// newFolder returns the identity of a folder that is not shared yet.
func newFolder() reconcile.Folder {
	var id reconcile.FolderID
	rand.Read(id[:])
	return reconcile.Folder{ID: id.WithGitDefault()}
}

// String returns the text of the marker file.
func (m Marker) String() string {
	since := int64(0)
	if m.Folder.Shared {
		since = m.Folder.Since.Unix()
	}
	text := fmt.Sprintf("resonate 1\nfolder %x\nshared %d\nnode %s\nroot %d %d\n", m.Folder.ID, since, m.Node, m.Device, m.Inode)
	if m.Birth != 0 {
		text += fmt.Sprintf("born %d\n", m.Birth)
	}
	return text
}

// madeFor reports whether the marker was made for a directory. It prefers the creation time, if that is known. The
// device number may have changed since, and on an overlay the inode number too.
func (m Marker) madeFor(info safefs.Info, birth int64) bool {
	if m.Birth != 0 && birth != 0 {
		return m.Birth == birth
	}
	return m.Inode == info.Inode
}

// ParseMarker parses the text of a marker file.
func ParseMarker(text string) (m Marker, err error) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 || !m.parseLine(f[0], f[1:]) {
			return m, fmt.Errorf("invalid marker line %q", line)
		}
		if f[0] == "resonate" && f[1] != "1" {
			return m, fmt.Errorf("marker of format %s: written by a newer resonate", f[1])
		}
	}
	if m.Node.IsZero() || m.Folder.ID == (reconcile.FolderID{}) {
		return m, errors.New("marker without node or folder")
	}
	return m, nil
}

// parseLine sets the fields that a line names, and reports whether its values are valid.
func (m *Marker) parseLine(key string, values []string) bool {
	var err error
	switch key {
	case "folder":
		id, err := hex.DecodeString(values[0])
		copy(m.Folder.ID[:], id)
		return err == nil && len(id) == len(m.Folder.ID)
	case "shared":
		since, err := strconv.ParseInt(values[0], 10, 64)
		m.Folder.Shared, m.Folder.Since = since != 0, time.Unix(since, 0)
		return err == nil
	case "node":
		m.Node, err = merkle.ParseNodeID(values[0])
	case "root":
		if m.Device, err = strconv.ParseUint(values[0], 10, 64); err != nil || len(values) != 2 {
			return false
		}
		m.Inode, err = strconv.ParseUint(values[1], 10, 64)
	case "born":
		m.Birth, err = strconv.ParseInt(values[0], 10, 64)
	}
	return err == nil
}

// ReadMarker returns the marker of the folder dir. If there is none, the error wraps fs.ErrNotExist.
func ReadMarker(dir string) (Marker, error) {
	path := statefile.FolderMarker.Path(dir)
	text, err := durable.ReadFile(path)
	if err != nil {
		return Marker{}, fmt.Errorf("read the folder's marker: %w", err)
	}
	m, err := ParseMarker(string(text))
	return m, statefile.FolderMarker.Damaged(path, err)
}

func (fo *Folder) readMarker() (known bool, err error) {
	text, err := ReadSmall(fo.Root, MarkerPath)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		fo.Marker, err = ParseMarker(text)
	}
	if err != nil {
		return false, statefile.FolderMarker.Damaged(statefile.FolderMarker.Path(fo.Root.Name()), err)
	}
	return true, nil
}

// ErrOthersFolder means that the marker names another node.
var ErrOthersFolder = errors.New("the folder belongs to another node")

// StillOurs fails unless the marker exists and names this node. A user may remove all of resonate's files, even the
// lock, and start a new node in the folder.
func (fo *Folder) StillOurs() error {
	info, err := fo.Root.Lstat(MarkerPath)
	if err != nil || info == fo.seen {
		return err
	}
	text, err := ReadSmall(fo.Root, MarkerPath)
	if err != nil {
		return err
	}
	if m, err := ParseMarker(text); err == nil && m.Node != fo.Marker.Node { // the next start deals with a bad marker
		return ErrOthersFolder
	}
	fo.seen = info
	return nil
}

// WriteMarker atomically replaces the marker.
func (fo *Folder) WriteMarker() error {
	err := fo.replaceSmall(MarkerPath, fo.Marker.String())
	if err == nil {
		fo.copyMarker()
	}
	return err
}
