package quorum

import (
	"cmp"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/safefs"
)

// This file detects at startup that the node's state directory is a copy, as after a restore from a backup. restored.go
// says what follows from that.

// A copyDetector detects that the state directory was restored from a backup. It describes the stamp, an empty marker
// file whose name, inode and ctime are stored in the node's record. A copy of a file never has the original's ctime, so
// a record that was restored from a backup does not match its stamp. Each start and stop creates a new stamp, so that
// even a tool which restores only the files that differ has to recreate it.
type copyDetector struct {
	id    [idSize]byte // the random part of the marker file's name; zero if there is no such file
	inode uint64
	ctime int64
}

const stampPrefix = "stamp-"

func (s *copyDetector) fields(c *wire.Codec) {
	wire.Array(c, 1, s.id[:])
	wire.Uint(c, 2, &s.inode)
	wire.Uint(c, 3, &s.ctime)
}

func (s copyDetector) name() string { return stampPrefix + hex.EncodeToString(s.id[:]) }

// stat returns s with the current inode and ctime of its file in dir.
func (s copyDetector) stat(dir string) (copyDetector, error) {
	info, err := safefs.StatPath(filepath.Join(dir, s.name()))
	if err != nil {
		return copyDetector{}, err
	}
	return copyDetector{s.id, info.Inode, info.CTime}, nil
}

// copied reports whether dir is a copy of the directory in which the marker file of s was created.
func (s copyDetector) copied(dir string) (bool, error) {
	if s == (copyDetector{}) {
		return false, nil
	}
	now, err := s.stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return now != s, err
}

// newStamp durably creates an empty marker file in dir, whose inode and ctime later show whether dir has been copied.
func newStamp(dir string) (copyDetector, error) {
	s := copyDetector{id: newID()}
	f, err := os.OpenFile(filepath.Join(dir, s.name()), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return copyDetector{}, err
	}
	if err := cmp.Or(f.Sync(), f.Close(), durable.SyncDir(dir)); err != nil {
		return copyDetector{}, err
	}
	return s.stat(dir)
}

// saveWithNewStamp saves the node's record with a new marker file for detecting copies, or with the old one if none can
// be created. The caller holds the mutex, or has exclusive access.
func (q *Quorum) saveWithNewStamp() error {
	dir := q.config.Dir
	if s, err := newStamp(dir); err == nil {
		q.record.stamp = s
	}
	if err := q.save(); err != nil {
		return err
	}
	entries, _ := os.ReadDir(dir) // leftovers are removed the next time
	for _, e := range entries {
		if name := e.Name(); strings.HasPrefix(name, stampPrefix) && name != q.record.stamp.name() {
			_ = os.Remove(filepath.Join(dir, name))
		}
	}
	return nil
}
