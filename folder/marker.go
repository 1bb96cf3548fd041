package folder

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/merkle"
	"resonate/reconcile"
)

// A Marker is the content of DIR/.resonate/marker: which folder this is, and which node's copy of it.
type Marker struct {
	Folder reconcile.Folder
	Node   merkle.NodeID
	Device uint64
	Inode  uint64
	Birth  int64 // of the root, from beneath.Birth; 0 if unknown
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
func (m Marker) madeFor(info beneath.Info, birth int64) bool {
	if m.Birth != 0 && birth != 0 {
		return m.Birth == birth
	}
	return m.Inode == info.Inode
}

// ParseMarker parses the text of a marker file.
func ParseMarker(text string) (m Marker, err error) {
	bad := func(line string) error { return fmt.Errorf("invalid marker line %q", line) }
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 {
			return m, bad(line)
		}
		switch f[0] {
		case "resonate":
			if f[1] != "1" {
				return m, fmt.Errorf("marker of format %s: written by a newer resonate", f[1])
			}
		case "folder":
			b, err := hex.DecodeString(f[1])
			if err != nil || len(b) != len(m.Folder.ID) {
				return m, bad(line)
			}
			m.Folder.ID = reconcile.FolderID(b)
		case "shared":
			since, err := strconv.ParseInt(f[1], 10, 64)
			if err != nil {
				return m, bad(line)
			}
			m.Folder.Shared, m.Folder.Since = since != 0, time.Unix(since, 0)
		case "node":
			if m.Node, err = merkle.ParseNodeID(f[1]); err != nil {
				return m, bad(line)
			}
		case "root":
			if len(f) != 3 {
				return m, bad(line)
			}
			var err1, err2 error
			m.Device, err1 = strconv.ParseUint(f[1], 10, 64)
			m.Inode, err2 = strconv.ParseUint(f[2], 10, 64)
			if err1 != nil || err2 != nil {
				return m, bad(line)
			}
		case "born":
			if m.Birth, err = strconv.ParseInt(f[1], 10, 64); err != nil {
				return m, bad(line)
			}
		}
	}
	if m.Node.IsZero() || m.Folder.ID == (reconcile.FolderID{}) {
		return m, errors.New("marker without node or folder")
	}
	return m, nil
}

func (fo *Folder) readMarker() (known bool, err error) {
	text, err := readSmall(fo.Root, MarkerPath)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		fo.Marker, err = ParseMarker(text)
	}
	if err != nil {
		return false, fmt.Errorf("%s/%s: %w; to start as a new node, remove that file and use -fresh",
			fo.Root.Name(), MarkerPath, err)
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
	text, err := readSmall(fo.Root, MarkerPath)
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
func (fo *Folder) WriteMarker() error { return fo.replaceSmall(MarkerPath, fo.Marker.String()) }
