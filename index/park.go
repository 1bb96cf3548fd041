package index

import (
	"cmp"
	"fmt"
	"os"
	"sync/atomic"

	"resonate/durable"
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

// Park writes b to a temporary file, and returns a bundle that stands for it until DropParked or Close. Commit and
// Intents.Append take that like any other. Else only its Len, Names, Find and Load may be used. If the file cannot be
// written, Park returns b. It must not run concurrently with itself, DropParked or Close.
func (x *Index) Park(b *Bundle) *Bundle {
	if x.parking == nil {
		f, err := durable.OpenFile(x.path+parkedSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return b
		}
		x.parking = &parkingFile{file: f}
	}
	p, value := x.parking, sealedBundle(nil, b)
	if _, err := p.file.WriteAt(value, p.size); err != nil {
		return b
	}
	parked := &parkedBundle{p, p.size, len(value), b.Names()}
	p.size += int64(len(value))
	return &Bundle{parked: parked}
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
	return b, cmp.Or(strict.Decode(message, b.fields), b.check())
}
