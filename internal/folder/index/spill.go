package index

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
)

// A move is committed as a whole, so all bundles of its new names wait for one commit. They would take as much memory
// as the tree. So they can wait in a file. That is never synced, and no later run reads it: to a crash it is memory.

const parkedSuffix = ".parked"

// A parkingFile holds sealed bundles, one after the other.
type parkingFile struct {
	file *os.File
	size int64
	last atomic.Pointer[loadedBundle] // callers often ask for neighbouring files
}

// A parkedBundle says where a bundle is in a parkingFile.
type parkedBundle struct {
	in    *parkingFile
	at    int64
	size  int
	names []string
}

type loadedBundle struct {
	from *parkedBundle
	*Bundle
}

// Park writes b, which has files, to a temporary file. It returns a bundle that stands for b until DropParked or Close.
// Commit and Intents.Append take that like any other. Else only its Names, Find, IsLoose and Load may be used. If
// the file cannot be written, Park returns b. It must not run concurrently with itself, DropParked or Close.
func (x *Index) Park(b *Bundle) *Bundle {
	if x.parking == nil {
		f, err := durable.OpenFile(x.path+parkedSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return b
		}
		x.parking = &parkingFile{file: f}
	}
	p, value := x.parking, seal(nil, wire.Append(unsealed(b.size()), b.withoutSizes().parkedFields))
	if _, err := p.file.WriteAt(value, p.size); err != nil {
		return b
	}
	parked := &parkedBundle{p, p.size, len(value), b.Names()}
	p.size += int64(len(value))
	return &Bundle{loose: b.loose, parked: parked}
}

// DropParked removes the file of the parked bundles, which nobody may use any more.
func (x *Index) DropParked() {
	if x.parking != nil {
		_ = x.parking.file.Close() // its contents no longer matter
		x.parking = nil
		x.removeParked()
	}
}

// removeParked removes that file, if it can: it only takes space. The caller must have the index locked.
func (x *Index) removeParked() { _ = durable.Remove(x.path + parkedSuffix) }

// Load returns the bundle that b stands for. That is b itself, unless b is parked.
func (b *Bundle) Load() (*Bundle, error) {
	p := b.parked
	if p == nil {
		return b, nil
	}
	if last := p.in.last.Load(); last != nil && last.from == p {
		return last.Bundle, nil
	}
	loaded, err := p.read()
	if err != nil { // not wrapped: the index itself is sound
		return nil, fmt.Errorf("read %s, which a restart does not need: %v", p.in.file.Name(), err)
	}
	p.in.last.Store(&loadedBundle{p, loaded})
	return loaded, nil
}

func (p *parkedBundle) read() (*Bundle, error) {
	value := make([]byte, p.size)
	if _, err := p.in.file.ReadAt(value, p.at); err != nil {
		return nil, err
	}
	message, err := unseal(nil, value)
	if err != nil {
		return nil, err
	}
	b := new(Bundle)
	if err := cmp.Or(strict.Decode(message, b.parkedFields), b.check()); err != nil {
		return nil, err
	}
	for i, list := range b.lists {
		b.loose, b.Files[i].Size = true, list.Size()
	}
	return b, nil
}

// withoutSizes returns b in a form that can be encoded. The sizes in a loose bundle are too large for that, and follow
// from the block lists.
func (b *Bundle) withoutSizes() *Bundle {
	if !b.loose {
		return b
	}
	files := slices.Clone(b.Files)
	for i := range files {
		files[i].Size = 0
	}
	return &Bundle{Files: files, disks: b.disks, lists: b.lists}
}

// parkedFields is fields, with the block lists of a loose bundle.
func (b *Bundle) parkedFields(c *wire.Codec) {
	b.fields(c)
	for _, list := range b.lists {
		c.Write(3, list.Append)
	}
	if encoded, read := c.ReadItem(3); read {
		list, err := merkle.DecodeBlockList(encoded)
		b.lists = append(b.lists, list)
		c.Fail(err)
	}
}
