package safefs

import (
	"io/fs"
	"strings"
	"time"
)

// SyncFS flushes the root's file system to disk with syncfs(2), and waits for that. Only Linux has this call.
// Elsewhere, sync(2) starts the writing and may return before it has ended: prefer SyncPaths or SyncTree. On
// Windows the error is errors.ErrUnsupported: see HasSyncFS.
func (r *Root) SyncFS() error {
	if !r.hold() {
		return pathError("syncfs", r.name, fs.ErrClosed)
	}
	defer r.release()
	return pathError("syncfs", r.name, retryEINTR(func() error { return syncAll(r.fd) }))
}

// Limits lists what a system cannot store on any file system. A file system, such as FAT, may have further limits.
type Limits struct {
	// NoModes means that a file's mode is 0644, or 0444 if it is read-only, and that a directory's is 0755.
	NoModes    bool
	NoSymlinks bool
	NoOwners   bool
	NoXattrs   bool
	TimeStep   time.Duration // times are rounded down to a multiple of it; 0 if they are exact
}

// Limits returns the limits of this system.
func (*Root) Limits() Limits { return systemLimits }

// A volume describes a file system.
type volume struct {
	free, capacity     uint64 // bytes
	block              uint64 // the unit of both; 0: unknown
	freeInodes, inodes uint64
	inMemory           bool
	mayLackIDs         bool
}

// Free returns how many bytes an unprivileged user may still write to the root's file system.
func (r *Root) Free() (bytes uint64, err error) {
	v, err := r.volume()
	return v.free, pathError("statfs", r.name, err)
}

// Capacity returns the size in bytes of the root's file system.
func (r *Root) Capacity() (bytes uint64, err error) {
	v, err := r.volume()
	return v.capacity, pathError("statfs", r.name, err)
}

// BlockSize returns the unit in which the root's file system gives room to files, or 0 if that is unknown.
func (r *Root) BlockSize() uint64 {
	v, _ := r.volume()
	if v.block > 64<<10 && !v.mayLackIDs { // only FAT has such blocks: ZFS and NFS report how much they transfer at a time
		return 0
	}
	return v.block
}

// Inodes returns how many inodes of the root's file system are free, and how many it has. Both are 0 without a limit.
func (r *Root) Inodes() (free, capacity uint64, err error) {
	v, err := r.volume()
	return v.freeInodes, v.inodes, pathError("statfs", r.name, err)
}

// Sync puts a file or a directory on stable storage. It does nothing if the file system has no such call for it.
func (r *Root) Sync(path string) error { return r.SyncEach([]string{path})[0] }

// InMemory reports whether the root is on a file system that keeps nothing over a power cut, such as tmpfs.
func (r *Root) InMemory() bool {
	v, err := r.volume()
	return err == nil && v.inMemory
}

// MayLackIDs reports whether the root's file system is of a type that stores no inode numbers, such as FAT, or that may
// hide such a one, such as FUSE.
func (r *Root) MayLackIDs() bool {
	v, err := r.volume()
	return err == nil && v.mayLackIDs
}

// SyncTree is SyncPaths for a path and everything below it.
func (r *Root) SyncTree(path string) error {
	return r.SyncPaths(func(yield func(string) bool) { r.walkNames(path, yield) })
}

// walkNames yields a path and those below it, as far as they can be listed. It returns false once yield has.
func (r *Root) walkNames(path string, yield func(string) bool) bool {
	if !yield(path) {
		return false
	}
	entries, _ := r.ReadDir(path) // syncing the directory meets the same error
	for _, e := range entries {
		if !r.walkNames(strings.TrimPrefix(path+"/"+e.Name, "./"), yield) {
			return false
		}
	}
	return true
}
