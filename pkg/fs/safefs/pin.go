package safefs

import (
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
)

// A pin is a directory that is held open, so that operations on names in it need not find it again each time.
type pin struct {
	dir  string
	fd   int
	info Info
}

// pins holds the currently pinned directory of a Root, and the earlier ones.
type pins struct {
	now  atomic.Pointer[pin]
	mu   sync.Mutex
	used []int // descriptors that an operation may still be using; closed with the root
}

func (p *pins) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.now.Swap(nil); now != nil {
		closeFD(now.fd)
	}
	for _, fd := range p.used {
		closeFD(fd)
	}
	p.used = nil
}

// openIn is open, but starts at the pinned directory for a name directly in it.
func (r *Root) openIn(dir int, path string, flags int, perm uint32) (int, error) {
	if pinned := r.pins.now.Load(); pinned != nil && dir == r.fd {
		if i := strings.LastIndexByte(path, '/'); i >= 0 && path[:i] == pinned.dir {
			dir, path = pinned.fd, path[i+1:]
		}
	}
	return r.open(dir, path, flags, perm)
}

// Pin holds the directory dir open, so that operations on names directly in it need not resolve it again. One directory
// is pinned at a time. Use it only for the caller's own directory: if that is moved, operations follow it. Pinning the
// same path again switches to the directory that is there now.
func (r *Root) Pin(dir string) error {
	if err := Valid(dir); err != nil {
		return pathError("open", dir, err)
	}
	if !r.hold() {
		return pathError("open", dir, fs.ErrClosed)
	}
	defer r.release()
	r.pins.mu.Lock()
	defer r.pins.mu.Unlock()
	fd, err := r.open(r.fd, dir, dirFlags, 0)
	if err != nil {
		return pathError("open", dir, err)
	}
	info, err := fstat(fd)
	if err != nil {
		closeFD(fd)
		return pathError("stat", dir, err)
	}
	old := r.pins.now.Load()
	if old != nil && old.dir == dir && old.info.Inode == info.Inode && old.info.Device == info.Device {
		closeFD(fd)
		return nil
	}
	r.pins.now.Store(&pin{dir, fd, info})
	r.dirs.drop(dir)
	if old != nil {
		r.pins.used = append(r.pins.used, old.fd)
	}
	return nil
}
