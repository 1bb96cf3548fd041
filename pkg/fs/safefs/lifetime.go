package safefs

import (
	"io/fs"
	"sync/atomic"
)

// users counts the calls that use the descriptors of a Root. The system reuses the number of a closed descriptor, so a
// call that overlaps Close could otherwise act in another directory.
type users struct {
	count atomic.Int64 // plus closedFlag after Close
}

const closedFlag = 1 << 62

// Close releases the directory, as soon as no system call uses it any more. Later calls fail with fs.ErrClosed, and so
// may those that are under way.
func (r *Root) Close() error {
	before := r.users.count.Or(closedFlag)
	switch {
	case before >= closedFlag:
		return pathError("close", r.name, fs.ErrClosed)
	case before == 0:
		return pathError("close", r.name, r.closeDescriptors())
	}
	return nil
}

func (r *Root) closeDescriptors() error {
	r.pins.close()
	r.dirs.drop("")
	return closeFD(r.fd)
}

// hold keeps the descriptors of the root and its pins open until release. It reports false if the root is closed.
func (r *Root) hold() bool {
	for {
		n := r.users.count.Load()
		if n >= closedFlag {
			return false
		}
		if r.users.count.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

func (r *Root) release() {
	if r.users.count.Add(-1) == closedFlag {
		_ = r.closeDescriptors() // Close has returned
	}
}

// holding returns an opener that holds the root during each call of open.
func (r *Root) holding(open opener) opener {
	return func(dir int, path string, flags int, perm uint32) (int, error) {
		if !r.hold() {
			return -1, fs.ErrClosed
		}
		defer r.release()
		return open(dir, path, flags, perm)
	}
}
