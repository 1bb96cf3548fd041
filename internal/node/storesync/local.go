package storesync

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file reads and writes what this machine keeps about the store in Options.Dir. Package statefile declares the
// files.

// packsDir, in Options.Dir, has the blocks of the packs that were downloaded for the replica.
const packsDir = "packs"

// A record is what a machine remembers of the store.
type record struct {
	Numbers    map[string]uint64 `json:"numbers"`           // the highest head of each writer, by node ID
	Retired    []string          `json:"retired,omitempty"` // the removed writers after which the user has resumed
	Final      map[string][]byte `json:"final,omitempty"`   // the hash of each removed writer's final head; nil: none
	Collected  time.Time         `json:"collected"`
	Incomplete bool              `json:"incomplete,omitempty"` // this machine's head has files that it has not uploaded
}

// local is what this machine keeps of the store on its own disk.
type local struct {
	dir string
	record
	// loose are this machine's packs that its head does not offer: they were just uploaded, or are to be deleted. After
	// a restart they are offered, so an upload continues where it was interrupted.
	loose map[format.ID]*pack
}

// openLocal reads the directory of the node self, or creates it.
func openLocal(dir string, self merkle.NodeID) (*local, error) {
	l := &local{dir: dir, Collected: time.Now(), loose: make(map[format.ID]*pack)}
	packs := filepath.Join(dir, packsDir)
	if err := errors.Join(os.RemoveAll(packs), os.MkdirAll(packs, 0o700)); err != nil {
		return nil, fmt.Errorf("prepare the cache of the store: %w", err)
	}
	if err := statefile.StoreRecord.LoadJSON(dir, &l.record); err != nil {
		return nil, err
	}
	if l.Numbers == nil {
		l.Numbers = make(map[string]uint64)
	}
	if l.Final == nil {
		l.Final = make(map[string][]byte)
	}
	l.readLoose(self)
	return l, nil
}

// fileOf returns an object's file in a family.
func fileOf(family *statefile.File, id format.ID) *statefile.File {
	return family.For(hex.EncodeToString(id[:]))
}

// idOf is the reverse of fileOf.
func idOf(f *statefile.File) (id format.ID, ok bool) {
	b, err := hex.DecodeString(filepath.Base(f.Name))
	return id, err == nil && len(b) == len(id) && copy(id[:], b) > 0
}

// save stores the record.
func (l *local) save() error { return statefile.StoreRecord.WriteJSON(l.dir, &l.record) }

// noteIncomplete saves Incomplete, if it has changed.
func (l *local) noteIncomplete(incomplete bool) error {
	if l.Incomplete == incomplete {
		return nil
	}
	l.Incomplete = incomplete
	return l.save()
}

// readLoose loads the files that describe the loose packs. It removes a file that it cannot parse, whose pack a
// collection then deletes as an orphan.
func (l *local) readLoose(self merkle.NodeID) {
	for _, f := range statefile.LoosePacks.List(l.dir) {
		id, named := idOf(f)
		data, _ := f.Read(l.dir)
		size, n := binary.Uvarint(data)
		if blocks, _ := merkle.DecodeBlockList(data[max(n, 0):]); named && n > 0 && len(blocks) > 0 {
			l.loose[id] = &pack{format.PackName(self, id), int64(size), blocks}
		} else {
			_ = f.Remove(l.dir) // if this fails, the next start tries again
		}
	}
}

// noteLoose writes the file that describes a loose pack. Any goroutine may call it. The caller adds the pack to
// l.loose.
func (l *local) noteLoose(p *pack) error {
	data := p.blocks.Append(binary.AppendUvarint(nil, uint64(p.size)))
	return fileOf(statefile.LoosePacks, p.name.ID).Write(l.dir, data)
}

// dropLoose forgets a loose pack. If its file cannot be removed, the next start checks the pack against a listing.
func (l *local) dropLoose(id format.ID) {
	delete(l.loose, id)
	_ = fileOf(statefile.LoosePacks, id).Remove(l.dir)
}

// cache stores a copy of an object. Copies are verified when they are read, and the store has the originals. So they
// are not flushed, and a failure costs only a request.
func (l *local) cache(f *statefile.File, sealed []byte) { _ = f.Write(l.dir, sealed) }

// pruneSegments removes the cached segments that are not in use.
func (l *local) pruneSegments(used map[format.ID]bool) {
	for _, f := range statefile.Segments.List(l.dir) {
		if id, _ := idOf(f); !used[id] {
			_ = f.Remove(l.dir) // if this fails, the next call tries again
		}
	}
}
