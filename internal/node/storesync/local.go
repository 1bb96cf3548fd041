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
	Retired    []string          `json:"retired,omitempty"` // the removed machines accepted by "store resume"
	Final      map[string][]byte `json:"final,omitempty"`   // by removed machine: its accepted head's hash, or nil
	Collected  time.Time         `json:"collected"`
	Incomplete bool              `json:"incomplete,omitempty"` // this machine's head has files that it has not uploaded
}

// local is what this machine keeps of the store on its own disk.
type local struct {
	dir string
	record
	// loose are this machine's packs that its head does not list: they were just uploaded, or are to be deleted. After
	// a restart the next head lists them, so an upload continues where it was interrupted.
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

// fileOf returns the local state file for the object id. family says which kind of file, such as cached segments.
func fileOf(family *statefile.File, id format.ID) *statefile.File {
	return family.For(hex.EncodeToString(id[:]))
}

// idOf is the reverse of fileOf.
func idOf(f *statefile.File) (id format.ID, ok bool) {
	b, err := hex.DecodeString(filepath.Base(f.Name))
	return id, err == nil && len(b) == len(id) && copy(id[:], b) > 0
}

// save writes what this machine remembers of the store to its state file.
func (l *local) save() error { return statefile.StoreRecord.WriteJSON(l.dir, &l.record) }

// noteIncomplete saves whether this machine's head has files whose contents are not uploaded, if that has changed.
func (l *local) noteIncomplete(incomplete bool) error {
	if l.Incomplete == incomplete {
		return nil
	}
	l.Incomplete = incomplete
	return l.save()
}

// readLoose loads the state files that describe the packs which this machine has uploaded and its head does not list.
// It removes a file that it cannot parse. Garbage collection then deletes its pack.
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

// noteLoose saves the size and the block list of a pack that this machine's head does not list, so that a restart still
// knows the pack. Any goroutine may call it. The caller adds the pack to l.loose.
func (l *local) noteLoose(p *pack) error {
	data := p.blocks.Append(binary.AppendUvarint(nil, uint64(p.size)))
	return fileOf(statefile.LoosePacks, p.name.ID).Write(l.dir, data)
}

// dropLoose removes a pack from the list of uploaded packs that this machine's head does not list. If its state file
// cannot be removed, the next start checks whether the store still has the pack.
func (l *local) dropLoose(id format.ID) {
	delete(l.loose, id)
	_ = fileOf(statefile.LoosePacks, id).Remove(l.dir)
}

// cache stores a local copy of an object. Copies are verified when they are read, and the store has the originals. So
// they are not synced to disk, and a failure costs only a request.
func (l *local) cache(f *statefile.File, sealed []byte) { _ = f.Write(l.dir, sealed) }

// pruneSegments removes the cached segments that are not in use.
func (l *local) pruneSegments(used map[format.ID]bool) {
	for _, f := range statefile.Segments.List(l.dir) {
		if id, _ := idOf(f); !used[id] {
			_ = f.Remove(l.dir) // if this fails, the next call tries again
		}
	}
}
