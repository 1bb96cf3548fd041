//go:build linux && (amd64 || arm64)

package kernel

import (
	"bytes"
	"slices"
)

const pageSize = 4096

// A page is 4 KiB of a file. Its byte slices are never modified, only appended to. So the cache, the disk, the journal
// and snapshots can share them.
type page struct {
	data   []byte // what a read returns, followed by zeros; nil in a hole
	stored []byte // what the disk has, unless the page is clean
	state  pageState
}

type pageState uint8

const (
	clean pageState = iota
	dirty           // the next sync writes it
	lost            // its write has failed, and is never retried
)

var zeros [pageSize]byte

func pagesFor(size int64) int64 { return (size + pageSize - 1) / pageSize }

// put writes b at an offset in the page.
func (p *page) put(b []byte, offset int) {
	if p.state == clean {
		p.stored = p.data
	}
	p.state = dirty
	switch end := offset + len(b); {
	case offset == 0 && end >= len(p.data):
		p.data = append([]byte{}, trimZeros(b)...)
	case offset >= len(p.data):
		p.data = append(append(p.data, zeros[:offset-len(p.data)]...), b...)
	default:
		data := make([]byte, max(end, len(p.data)))
		copy(data, p.data)
		copy(data[offset:], b)
		p.data = data
	}
}

// trimZeros removes most trailing zeros. The pages of a database consist mostly of zeros.
func trimZeros(b []byte) []byte {
	const step = 256
	for len(b) >= step && bytes.Equal(b[len(b)-step:], zeros[:step]) {
		b = b[:len(b)-step]
	}
	return b
}

// forget resets the page to the content on disk.
func (p *page) forget() {
	if p.state != clean {
		*p = page{data: slices.Clip(p.stored)}
	}
}

// readAt fills b, whatever the size of the file. A direct read bypasses the cache, and so does not see lost pages.
func (n *inode) readAt(b []byte, offset int64, direct bool) {
	for len(b) > 0 {
		i, within := offset/pageSize, int(offset%pageSize)
		if i >= int64(len(n.pages)) {
			clear(b)
			return
		}
		data, part := n.pages[i].data, b[:min(len(b), pageSize-within)]
		if direct && n.pages[i].state == lost {
			data = n.pages[i].stored
		}
		clear(part[copy(part, data[min(within, len(data)):]):])
		b, offset = b[len(part):], offset+int64(len(part))
	}
}

// writeAt writes as much of b as fits on the disk, and returns the number of bytes written.
func (n *inode) writeAt(b []byte, offset int64) (written int) {
	for written < len(b) {
		i, within := offset/pageSize, int(offset%pageSize)
		if n.isHole(i) && i >= n.reserved {
			if !n.disk.hasRoom(1) {
				break
			}
			n.blocks++
			n.disk.used++
		}
		if missing := int(i) + 1 - len(n.pages); missing > 0 {
			n.pages = append(n.pages, make([]page, missing)...)
		}
		part := b[written:min(len(b), written+pageSize-within)]
		n.pages[i].put(part, within)
		for _, m := range n.mappings {
			m.show(part, offset)
		}
		written, offset = written+len(part), offset+int64(len(part))
		n.size = max(n.size, offset)
	}
	if !n.dirty {
		n.dirty, n.disk.dirty = true, append(n.disk.dirty, n)
	}
	return written
}

func (n *inode) isHole(i int64) bool { return i >= int64(len(n.pages)) || n.pages[i].data == nil }

// setSize extends or truncates a file. The journal keeps the truncated pages.
func (n *inode) setSize(size int64) {
	shrinks := size < n.size
	if from := size / pageSize; shrinks && from < int64(len(n.pages)) {
		n.disk.log(record{kind: cut, node: n, from: from, pages: slices.Clone(n.pages[from:])})
	}
	n.size, n.storedSize = size, size
	if shrinks {
		n.reserved = min(n.reserved, pagesFor(size))
		n.trim()
		n.recount()
		for _, m := range n.mappings {
			n.readAt(m.view, m.offset, false)
		}
	}
}

// trim drops the data beyond the end of the file.
func (n *inode) trim() {
	n.pages = n.pages[:min(int64(len(n.pages)), pagesFor(n.size))]
	if last, keep := n.size/pageSize, int(n.size%pageSize); last < int64(len(n.pages)) {
		p := &n.pages[last]
		p.data = slices.Clip(p.data[:min(keep, len(p.data))])
		p.stored = slices.Clip(p.stored[:min(keep, len(p.stored))])
	}
}

// blocksWith returns how many disk pages the inode uses with the given number of reserved pages.
func (n *inode) blocksWith(reserved int64) int64 {
	if n.isDir() {
		return 1
	}
	blocks := reserved
	for i := reserved; i < int64(len(n.pages)); i++ {
		if !n.isHole(i) {
			blocks++
		}
	}
	return blocks
}

func (n *inode) recount() {
	blocks := n.blocksWith(n.reserved)
	n.disk.used += blocks - n.blocks
	n.blocks = blocks
}
