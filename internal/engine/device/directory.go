package device

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A login may have one directory as its "/". Its paths become paths of the folder as they arrive, so all other rules
// apply unchanged. The login belongs to the directory and not to its name, which each use of the disk checks.

// identifyTime is how long Identify waits for the scan of a new directory.
const identifyTime = 10 * time.Second

// Identify returns the directory that is at a path now. It fails unless that is synced.
func (s *Server) Identify(ctx context.Context, path string) (dir samefile.Directory, err error) {
	if err := safefs.Valid(path); err != nil {
		return dir, fmt.Errorf("%w: %w", err, control.ErrBadArgument)
	}
	ctx, cancel := context.WithTimeout(ctx, identifyTime)
	defer cancel()
	late := s.Loop.AwaitEvery(ctx, scanPoll, func() bool {
		if !s.Catalog.Scanned() {
			return false
		}
		var info safefs.Info
		if info, err = s.find(path); info.Kind != safefs.Dir {
			err = fmt.Errorf("it is missing, ignored or no directory: %w", control.ErrBadArgument)
			return true
		}
		if dir, err = s.onDisk(path); err == nil && dir.Inode == 0 && dir.Born == 0 {
			err = errors.New("this disk cannot tell a directory from a later one of its name: make it a folder of its own")
		}
		if e := s.Catalog.Tree.Get(path); e != nil {
			dir.Created = uint64(e.Version.Created.Stamp)
		}
		return err != nil || s.isSynced(dir)
	})
	if late != nil {
		return samefile.Directory{}, fmt.Errorf("it is not synced yet: see resonate why, and try again: %w", late)
	}
	return dir, err
}

// onDisk identifies the directory at a path, except for its creation.
func (s *Server) onDisk(path string) (dir samefile.Directory, err error) {
	info, err := s.Folder.Root.Lstat(path)
	if err != nil {
		return dir, err
	}
	if info.Kind != safefs.Dir {
		return dir, fs.ErrNotExist
	}
	if dir.Path = path; s.Folder.Volume.StableIDs() {
		dir.Inode = info.Inode
	}
	dir.Born, err = s.Folder.Root.BirthTime(path)
	return dir, err
}

// isSynced reports whether a directory is the synced one of its path, without a look at the disk. It runs on the loop.
func (s *Server) isSynced(dir samefile.Directory) bool {
	e, disk := s.Catalog.Tree.Get(dir.Path), s.Catalog.LastDisk(dir.Path)
	if !e.IsDir() || disk.Kind != merkle.Dir || dir.Inode != 0 && disk.Inode != dir.Inode {
		return false
	}
	created := uint64(e.Version.Created.Stamp)
	return created == 0 || created == dir.Created // it may be joined with the directory of a new member
}

// AwaitGone returns nil once a directory has been renamed, removed or replaced, here or by a peer. It fails when the
// replica stops.
func (s *Server) AwaitGone(dir samefile.Directory) error {
	return s.Loop.AwaitEvery(s.Loop.Context(), time.Hour, func() bool { return s.Catalog.Scanned() && (s.gone[dir] || !s.isSynced(dir)) })
}

// checkDirectory fails unless the device's directory still has its name. It runs on the loop.
func (d *device) checkDirectory() error {
	if d.Dir.Path == "" {
		return nil
	}
	now, err := d.onDisk(d.Dir.Path)
	if err != nil && !folder.Absent(err) {
		return err
	}
	if now.Created = d.Dir.Created; d.gone[d.Dir] || now != d.Dir || !d.isSynced(d.Dir) {
		d.gone[d.Dir] = true
		return fs.ErrNotExist
	}
	return nil
}

// onLoop is Server.onLoop, and fails if the device has lost its directory.
func (d *device) onLoop(f func() error) error {
	return d.Server.onLoop(func() error {
		if err := d.checkDirectory(); err != nil {
			return err
		}
		return f()
	})
}

// pathOf returns the folder's path for one of a request.
func (s *session) pathOf(requested string) string {
	return strings.TrimPrefix(path.Join(s.d.Dir.Path, path.Clean("/"+requested)), "/")
}

// A failure is an error with a fixed text.
type failure string

func (f failure) Error() string { return string(f) }

// withoutNames returns the part of an error that certainly has no path.
func withoutNames(err error) error {
	if r, ok := errors.AsType[refusal](err); ok {
		return r
	}
	if f, ok := errors.AsType[failure](err); ok {
		return f
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	for _, known := range []error{fs.ErrExist, fs.ErrPermission, safefs.ErrInUse} {
		if errors.Is(err, known) {
			return known
		}
	}
	return failure("it has failed on the server: see resonate service logs there")
}
