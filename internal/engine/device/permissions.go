package device

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A refusal is the error for what a device may not do.
type refusal string

func (r refusal) Error() string { return string(r) }
func (r refusal) Unwrap() error { return fs.ErrPermission }

const (
	errReadOnly  = refusal("this device may only read the folder")
	errNotSynced = refusal("this path is not synced, so a device cannot write it")
	errRules     = refusal("a device cannot change what the folder ignores")
	errLocked    = refusal("it is locked on the server: see resonate locks there")
)

// shows reports whether a device may see a file or directory, whose parents it may see. It runs on the loop.
func (s *Server) shows(path string, info safefs.Info) bool {
	isDir := info.Kind == safefs.Dir
	if !isDir && info.Kind != safefs.File || folder.Allowed(path) != nil {
		return false
	}
	if isDir && info.Inode != 0 && !s.Folder.Rules.Holds(info.Device) { // the rules learn of a mount only from a scan
		if mounted, _ := s.Folder.Root.IsMount(path); mounted {
			return false
		}
	}
	return !s.Host.Ignores(path, info) && !s.Catalog.Unselected(path, isDir)
}

// find describes the file or directory at a path; "" is the folder. For a hidden one it fails as for a missing one. It
// runs on the loop.
func (s *Server) find(path string) (info safefs.Info, err error) {
	if path == "" {
		return s.Folder.Root.Info()
	}
	at := ""
	for name := range strings.SplitSeq(path, "/") {
		at = merkle.Join(at, name)
		info, err = s.Folder.Root.Lstat(at)
		switch {
		case folder.Absent(err), err == nil && !s.shows(at, info):
			return safefs.Info{}, fs.ErrNotExist
		case err != nil:
			return safefs.Info{}, err
		}
	}
	return info, nil
}

// statDisk is find, off the loop.
func (d *device) statDisk(path string) (info safefs.Info, err error) {
	err = d.onLoop(func() (err error) {
		info, err = d.find(path)
		return cmp.Or(d.checkDirectory(), err) // it may have been replaced just now
	})
	return info, err
}

// listedPerTurn is how many names of a directory the loop judges at a time.
const listedPerTurn = 2000

// list returns what a device may see in a directory, which it may see.
func (d *device) list(dir string) (shown []safefs.Stat, err error) {
	all, err := d.Folder.Root.StatDir(cmp.Or(dir, "."))
	shown = all[:0]
	for part := range slices.Chunk(all, listedPerTurn) {
		err = cmp.Or(err, d.onLoop(func() error {
			for _, e := range part {
				if e.Err == nil && d.shows(merkle.Join(dir, e.Name), e.Info) {
					shown = append(shown, e)
				}
			}
			return nil
		}))
	}
	return shown, err
}

// checkName fails unless a path is a valid name in a directory that a device may see. It runs on the loop.
func (d *device) checkName(path string) error {
	dir, name := merkle.SplitPath(path)
	switch parent, err := d.find(dir); {
	case err != nil:
		return err
	case parent.Kind != safefs.Dir:
		return syscall.ENOTDIR
	case path == d.Dir.Path, folder.Allowed(path) != nil, safefs.CheckName(name) != nil:
		return errNotSynced
	}
	return nil
}

// writable fails unless a device may create, change or remove something of a kind at a path. It describes what is
// there, or returns zero. It runs on the loop.
func (d *device) writable(path string, kind safefs.Kind) (safefs.Info, error) {
	if err := d.checkName(path); err != nil {
		return safefs.Info{}, err
	}
	// The names count in any spelling, and before a rule includes them: another machine's disk or a later rule may.
	_, name := merkle.SplitPath(path)
	if name = strings.ToLower(name); name == ignore.GitName || folder.HoldsRules(name) || d.Catalog.AffectsRules(path) {
		return safefs.Info{}, errRules
	}
	info, err := d.Folder.Root.Lstat(path)
	switch {
	case !d.shows(path, safefs.Info{Kind: kind}), err == nil && !d.shows(path, info):
		return safefs.Info{}, errNotSynced
	case err != nil:
		return safefs.Info{}, folder.IgnoreMissing(err)
	}
	return info, nil
}

// replaceable is writable for a file, which no program may be writing.
func (d *device) replaceable(path string) (safefs.Info, error) {
	info, err := d.writable(path, safefs.File)
	switch info.Kind {
	case safefs.Dir:
		err = syscall.EISDIR
	case safefs.File:
		err = d.Host.CheckClosed(path)
	}
	return info, err
}

const (
	lockTimeout = 2 * time.Second  // for the answer of the lock service
	lockPause   = 10 * time.Second // in which it is not asked after it has given none
)

// checkUnlocked fails if a path is known to be locked, here or on another machine. If the lock service does not answer,
// the change goes ahead. It is then published under the same rules as any other.
func (d *device) checkUnlocked(path string, below bool) error {
	if d.Host.IsLockedHere(path, below) {
		return errLocked
	}
	if time.Now().UnixNano() < d.locksSilent.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(d.Loop.Context(), lockTimeout)
	defer cancel()
	err := d.Host.CheckUnlocked(ctx, path, below)
	switch held := errors.Is(err, control.ErrHeldElsewhere); {
	case held && d.Dir.Path != "": // the lock and its reason may name other paths
		return errLocked
	case held:
		return refusal(err.Error())
	}
	if ctx.Err() != nil {
		d.locksSilent.Store(time.Now().Add(lockPause).UnixNano())
	}
	return nil
}
