package quorum

import (
	"cmp"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"resonate/durable"
	"resonate/wire"
)

// A stamp is an empty file that the record names, with its inode and ctime. No copy of a file has the ctime of the
// original, so a record that was restored from a backup does not fit its stamp. Each start and each stop makes a new stamp:
// a program that restores only the files that differ then has to create it.
type stamp struct {
	id    [idSize]byte // zero: there is none
	inode uint64
	ctime int64
}

const stampPrefix = "stamp-"

func (s *stamp) fields(c *wire.Codec) {
	wire.Array(c, 1, s.id[:])
	wire.Uint(c, 2, &s.inode)
	wire.Uint(c, 3, &s.ctime)
}

func (s stamp) name() string { return stampPrefix + hex.EncodeToString(s.id[:]) }

// look returns s as it is in dir now.
func (s stamp) look(dir string) (stamp, error) {
	var st unix.Stat_t
	path := filepath.Join(dir, s.name())
	if err := unix.Stat(path, &st); err != nil {
		return stamp{}, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	return stamp{s.id, uint64(st.Ino), st.Ctim.Nano()}, nil
}

// copied reports whether dir is a copy of the directory in which s was made.
func (s stamp) copied(dir string) (bool, error) {
	if s == (stamp{}) {
		return false, nil
	}
	now, err := s.look(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return now != s, err
}

// newStamp creates a stamp in dir, durably.
func newStamp(dir string) (stamp, error) {
	s := stamp{id: newID()}
	f, err := os.OpenFile(filepath.Join(dir, s.name()), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return stamp{}, err
	}
	if err := cmp.Or(f.Sync(), f.Close(), durable.SyncDir(dir)); err != nil {
		return stamp{}, err
	}
	return s.look(dir)
}

// saveWithNewStamp saves the record with a new stamp, or with the old one if none can be made. The caller holds the mutex,
// or is alone.
func (q *Quorum) saveWithNewStamp() error {
	dir := q.config.Dir
	if s, err := newStamp(dir); err == nil {
		q.record.stamp = s
	}
	if err := q.save(); err != nil {
		return err
	}
	entries, _ := os.ReadDir(dir) // what stays is removed the next time
	for _, e := range entries {
		if name := e.Name(); strings.HasPrefix(name, stampPrefix) && name != q.record.stamp.name() {
			_ = os.Remove(filepath.Join(dir, name))
		}
	}
	return nil
}
