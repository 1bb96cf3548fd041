//go:build linux && (amd64 || arm64)

package kernel

import (
	"slices"

	"golang.org/x/sys/unix"
)

// A mapping is a copy of part of a file, on Go's heap. Each write to the file is applied to the copy, too.
type mapping struct {
	view   []byte
	offset int64
	file   *file // nil once it is frozen
	owner  *Process
}

func (k *Kernel) mmap(a args) (int, errno) {
	f, err := k.opened(a.int(4))
	switch {
	case err != 0:
		return 0, err
	case a.int(2) != unix.PROT_READ || a[3]&unix.MAP_FIXED != 0:
		panic("kernel: a map that is writable or has a fixed address is not simulated")
	case a[1] == 0 || a[5]%pageSize != 0:
		return 0, unix.EINVAL
	case !f.reads():
		return 0, unix.EACCES
	case !f.link.node.is(unix.S_IFREG):
		return 0, unix.ENODEV
	}
	n := f.link.node
	m := &mapping{view: make([]byte, pagesFor(int64(a[1]))*pageSize), offset: int64(a[5]), file: f, owner: k.caller}
	for i, p := range n.pages {
		m.show(p.data, int64(i)*pageSize)
	}
	f.refs++
	n.mappings, k.mappings = append(n.mappings, m), append(k.mappings, m)
	return int(addressOf(m.view)), 0
}

// show copies bytes of one page into the view, if the view includes that page.
func (m *mapping) show(b []byte, offset int64) {
	if at := offset - m.offset; 0 <= at && at < int64(len(m.view)) {
		copy(m.view[at:], b)
	}
}

// freeze detaches a mapping from its file.
func (m *mapping) freeze() {
	n := m.file.link.node
	n.mappings = without(n.mappings, m)
	m.file.release()
	m.file = nil
}

func (k *Kernel) munmap(a args) (int, errno) {
	i := slices.IndexFunc(k.mappings, func(m *mapping) bool { return addressOf(m.view) == a[0] })
	if i < 0 || pagesFor(int64(a[1]))*pageSize != int64(len(k.mappings[i].view)) {
		panic("kernel: munmap of a part of a map is not simulated")
	}
	if m := k.mappings[i]; m.file != nil {
		m.freeze()
	}
	k.mappings = slices.Delete(k.mappings, i, i+1)
	return 0, 0
}

func (k *Kernel) isMapped(address uintptr) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.ContainsFunc(k.mappings, func(m *mapping) bool {
		return address-addressOf(m.view) < uintptr(len(m.view))
	})
}
