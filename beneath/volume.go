package beneath

import (
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"
)

// SyncFS flushes the root's file system to disk with syncfs(2), and waits for that. Only Linux has this call.
// Elsewhere, sync(2) starts the writing and may return before it has ended: prefer SyncPaths or SyncTree.
func (r *Root) SyncFS() error {
	if r.fd < 0 {
		return pathError("syncfs", r.name, fs.ErrClosed)
	}
	return pathError("syncfs", r.name, retryEINTR(func() error { return syncAll(r.fd) }))
}

// Free returns how many bytes an unprivileged user may still write to the root's file system.
func (r *Root) Free() (bytes uint64, err error) {
	st, err := r.statfs()
	return freeBytes(&st), pathError("statfs", r.name, err)
}

// Capacity returns the size in bytes of the root's file system.
func (r *Root) Capacity() (bytes uint64, err error) {
	st, err := r.statfs()
	return uint64(st.Blocks) * blockSize(&st), pathError("statfs", r.name, err)
}

// Inodes returns how many inodes of the root's file system are free, and how many it has. Both are 0 without a limit.
func (r *Root) Inodes() (free, capacity uint64, err error) {
	st, err := r.statfs()
	return uint64(max(int64(st.Ffree), 0)), uint64(st.Files), pathError("statfs", r.name, err)
}

// ReadOnly reports whether the root's file system, or its mount, is read-only.
func (r *Root) ReadOnly() (bool, error) {
	st, err := r.statfs()
	return uint64(st.Flags)&mountReadOnly != 0, pathError("statfs", r.name, err)
}

// statfs describes the root's file system. After an error, st is zero.
func (r *Root) statfs() (st unix.Statfs_t, err error) {
	if r.fd < 0 {
		return st, fs.ErrClosed
	}
	err = retryEINTR(func() error { return unix.Fstatfs(r.fd, &st) })
	return st, err
}

// Sync puts a file or a directory on stable storage. It does nothing if the file system has no such call for it.
func (r *Root) Sync(path string) error { return r.SyncEach([]string{path})[0] }

// InMemory reports whether the root is on a file system that keeps nothing over a power cut, such as tmpfs.
func (r *Root) InMemory() bool {
	st, err := r.statfs()
	return err == nil && inMemory(&st)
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
