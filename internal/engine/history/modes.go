package history

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"os"
	"sync"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
)

// On a disk without modes, the files in the history lack the mode, the owner and the extended attributes of their
// versions. No other node may have those: what a user deletes is kept only by the peers.

const (
	maxModesFile = 16 << 20        // bytes; then it replaces the old file
	coarsestTime = 2 * time.Second // the most by which a disk rounds an mtime
)

// Modes is a log of the attributes of replaced and deleted versions. On a disk that stores modes, it has only those
// whose mode a default ACL has limited. It is safe for concurrent use.
type Modes struct {
	Dir    string // the node's state directory
	Needed bool   // the disk may lack modes, or has local ones

	mu        sync.Mutex
	unwritten []byte
	dirs      map[string]uint32 // the last mode of each directory in the log; nil until OfDir needs it
}

// Note adds the entry old of a path, if its successor e displaces the file or directory. Either may be nil.
func (m *Modes) Note(path string, old, e *merkle.Entry) {
	if !old.Live() || old.Kind == merkle.Symlink || e.Live() && e.Kind == old.Kind && e.Content == old.Content {
		return
	}
	one := message{path: path, time: time.Now().UnixMicro(), attrs: old.Attributes}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dirs != nil && old.IsDir() {
		m.dirs[path] = old.Mode
	}
	// The line feed comes first, so that it ends a line that a crash has cut short.
	m.unwritten = base64.StdEncoding.AppendEncode(append(m.unwritten, '\n'), wire.Append(nil, one.fields))
}

// Write appends what was noted to the file. After an error that is lost.
func (m *Modes) Write() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	lines := m.unwritten
	if m.unwritten = nil; lines == nil {
		return nil
	}
	name := statefile.HistoryModes.Path(m.Dir)
	if info, err := os.Stat(name); err == nil && info.Size() > maxModesFile {
		_ = durable.Rename(name, statefile.OldHistoryModes.Path(m.Dir)) // else the next call does
		m.dirs = nil
	}
	return statefile.HistoryModes.Append(m.Dir, lines)
}

// notedModes has lines of the log by their path.
type notedModes map[string][]message

// read returns the lines for the paths at which this node stores some versions, and for their directories.
func (m *Modes) read(versions []version) (notedModes, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	wanted := make(map[string]bool)
	for _, v := range versions {
		for path := v.storedPath(); !wanted[path]; path, _ = merkle.SplitPath(path) {
			wanted[path] = true
		}
	}
	noted := make(notedModes)
	return noted, m.each(func(one message) {
		if wanted[one.path] {
			noted[one.path] = append(noted[one.path], one)
		}
	})
}

// OfDir returns the last synced mode of a deleted directory, if the log has it.
func (m *Modes) OfDir(path string) (mode uint32, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dirs == nil {
		m.dirs = make(map[string]uint32)
		_ = m.each(func(one message) { // what cannot be read is unknown
			if one.attrs.Kind == merkle.Dir {
				m.dirs[one.path] = one.attrs.Mode
			}
		})
	}
	mode, ok = m.dirs[path]
	return mode, ok
}

// each visits the lines of the log that can be read, oldest first. The caller holds mu.
func (m *Modes) each(visit func(message)) error {
	old, oldErr := statefile.OldHistoryModes.Read(m.Dir)
	last, err := statefile.HistoryModes.Read(m.Dir)
	for _, text := range [][]byte{old, last, m.unwritten} {
		for line := range bytes.FieldsSeq(text) {
			b, cut := base64.StdEncoding.AppendDecode(nil, line)
			if one, err := decode(b); cut == nil && err == nil {
				visit(one)
			}
		}
	}
	return errors.Join(oldErr, err)
}

func (v version) storedPath() string { return cmp.Or(v.StoredAs, v.Path) }

// of returns the attributes of a version that is kept here, or nil if they are unknown.
func (n notedModes) of(v version) (attrs *merkle.Attributes) {
	var nearest time.Duration
	for _, one := range n[v.storedPath()] {
		a, apart := one.attrs, v.Time.Sub(time.UnixMicro(one.time)).Abs()
		same := a.Kind == merkle.Dir || a.Size == v.Size && v.MTime.Sub(time.Unix(0, a.MTime)).Abs() <= coarsestTime
		if a.Kind == v.kind && same && (attrs == nil || apart <= nearest) {
			attrs, nearest = &a, apart
		}
	}
	return attrs
}

// complete returns the attributes that the disk has for a version, with those that it could not store.
func (n notedModes) complete(v version, stored merkle.Attributes) merkle.Attributes {
	if a := n.of(v); a != nil {
		stored.Mode, stored.Owner, stored.Xattrs = a.Mode, a.Owner, a.Xattrs
	}
	return stored
}
