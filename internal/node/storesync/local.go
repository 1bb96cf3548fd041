package storesync

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/pkg/fs/durable"
)

// This file reads and writes what this machine keeps about the store in Options.Dir. docs/formats/store.md lists the
// files.

// The names in Options.Dir.
const (
	recordFile  = "record"   // a record, in JSON
	headFile    = "head"     // this machine's last head, as stored
	looseDir    = "loose"    // a file for each loose pack: its stored size, and its block list
	segmentsDir = "segments" // the segments of all heads, as stored
	packsDir    = "packs"    // the blocks of the packs that a play has read
)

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
	err := os.RemoveAll(l.path(packsDir))
	for _, name := range []string{looseDir, segmentsDir, packsDir} {
		err = errors.Join(err, os.MkdirAll(l.path(name), 0o700))
	}
	if err != nil {
		return nil, fmt.Errorf("prepare the cache of the store: %w", err)
	}
	data, err := os.ReadFile(l.path(recordFile))
	if err == nil {
		err = json.Unmarshal(data, &l.record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w; if it is damaged, delete it", l.path(recordFile), err)
	}
	if l.Numbers == nil {
		l.Numbers = make(map[string]uint64)
	}
	if l.Final == nil {
		l.Final = make(map[string][]byte)
	}
	return l, l.readLoose(self)
}

func (l *local) path(names ...string) string { return filepath.Join(l.dir, filepath.Join(names...)) }

func (l *local) fileOf(dir string, id format.ID) string {
	return l.path(dir, hex.EncodeToString(id[:]))
}

// idOf is the reverse of fileOf, for the name of a file.
func idOf(name string) (id format.ID, ok bool) {
	b, err := hex.DecodeString(name)
	return id, err == nil && len(b) == len(id) && copy(id[:], b) > 0
}

// save stores the record.
func (l *local) save() error {
	data, err := json.Marshal(&l.record)
	if err == nil {
		err = durable.ReplaceFile(l.path(recordFile), data)
	}
	if err != nil {
		return fmt.Errorf("save the record of the store: %w", err)
	}
	return nil
}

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
func (l *local) readLoose(self merkle.NodeID) error {
	files, err := os.ReadDir(l.path(looseDir))
	for _, f := range files {
		path := l.path(looseDir, f.Name())
		id, named := idOf(f.Name())
		data, _ := os.ReadFile(path)
		size, n := binary.Uvarint(data)
		if blocks, _ := merkle.DecodeBlockList(data[max(n, 0):]); named && n > 0 && len(blocks) > 0 {
			l.loose[id] = &pack{format.PackName(self, id), int64(size), blocks}
		} else {
			_ = os.Remove(path) // else the next start tries again
		}
	}
	return err
}

// noteLoose writes the file that describes a loose pack. Any goroutine may call it. The caller adds the pack to
// l.loose.
func (l *local) noteLoose(p *pack) error {
	data := p.blocks.Append(binary.AppendUvarint(nil, uint64(p.size)))
	if err := durable.ReplaceFile(l.fileOf(looseDir, p.name.ID), data); err != nil {
		return fmt.Errorf("note an uploaded pack: %w", err)
	}
	return nil
}

// dropLoose forgets a loose pack. If its file cannot be removed, the next start checks the pack against a listing.
func (l *local) dropLoose(id format.ID) {
	delete(l.loose, id)
	_ = os.Remove(l.fileOf(looseDir, id))
}

// cache stores a copy of an object. Copies are verified when they are read, and the store has the originals. So they
// are not flushed, and a failure costs only a request.
func (l *local) cache(path string, sealed []byte) { _ = os.WriteFile(path, sealed, 0o600) }

// pruneSegments removes the cached segments that are not in use.
func (l *local) pruneSegments(used map[format.ID]bool) {
	files, _ := os.ReadDir(l.path(segmentsDir)) // else the next call tries again
	for _, f := range files {
		if id, _ := idOf(f.Name()); !used[id] {
			_ = os.Remove(l.path(segmentsDir, f.Name()))
		}
	}
}
