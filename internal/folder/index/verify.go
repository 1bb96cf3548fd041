package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"resonate/merkle"
)

// A Defect is something in an index that cannot be read, or does not fit the rest.
type Defect struct {
	Path  string // the affected path, or "" if unknown
	Cause error  // wraps ErrDamaged
}

// Verify reads the whole index. It calls each for every valid record and its block list, a directory before its
// contents, and returns the flaws. Unlike Load, it continues after a flaw. An error either comes from each, or means
// that the file cannot be read at all (ErrDamaged). Verify reads a snapshot and may block commits, so each must not
// call the index, or wait for a goroutine that does.
func (x *Index) Verify(each func(path string, r Record, list merkle.BlockList) error) ([]Defect, error) {
	v := verification{each: func(path string, r Record, list merkle.BlockList) error {
		defer markCallbackPanic()
		return each(path, r, list)
	}}
	if err := x.view(v.all); err != nil {
		return nil, fmt.Errorf("verify index %s: %w", x.path, err)
	}
	return v.flaws, nil
}

// Repair removes the flaws that Verify would find, in one transaction, and returns them. Everything that remains can be
// read and written. A scan finds the dropped paths again. If a record is dropped, Meta.Seen is cleared too: a node that
// claims to have seen an entry that it lacks is assumed to have deleted it.
func (x *Index) Repair() ([]Defect, error) {
	x.writing.Lock()
	defer x.writing.Unlock()
	v := verification{each: func(string, Record, merkle.BlockList) error { return nil }}
	meta := x.Meta()
	err := x.guard(func() error {
		return x.db.Update(func(tx *bbolt.Tx) error {
			t, err := begin(tx)
			if err != nil {
				return err
			}
			if err := v.all(t); err != nil {
				return err
			}
			if len(v.bad) > 0 || v.validBundles != v.bundleCount {
				meta.Seen = nil
			}
			return errors.Join(v.drop(), t.writeMeta(&meta))
		})
	})
	if err != nil {
		return nil, fmt.Errorf("repair index %s: %w", x.path, err)
	}
	x.mu.Lock()
	x.meta = meta
	x.mu.Unlock()
	return v.flaws, nil
}

// A verification is one walk through an index.
type verification struct {
	*table
	each  func(path string, r Record, list merkle.BlockList) error
	flaws []Defect

	todo    []directory
	ids     map[uint64]bool // directory IDs seen
	total   uint64          // records
	highest uint64          // directory ID
	bad     [][]byte        // keys of records to be dropped
	lists   [][]byte        // keys of valid records whose block list is to be dropped
	strays  [][]byte        // keys of block lists that no record has

	validBundles uint64   // number of valid bundles
	badBundles   [][]byte // keys of those to be dropped
}

func (v *verification) flaw(path, format string, args ...any) {
	err := fmt.Errorf(format, args...)
	if !errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	v.flaws = append(v.flaws, Defect{path, err})
}

func (v *verification) all(t *table) error {
	v.table, v.ids, v.todo = t, map[uint64]bool{rootID: true}, []directory{{rootID, ""}}
	c := t.records.Cursor()
	for len(v.todo) > 0 {
		last := len(v.todo) - 1
		dir := v.todo[last]
		v.todo = v.todo[:last]
		prefix := makeKey(dir.id, "")
		for key, value := c.Seek(prefix); len(key) >= 8 && string(key[:8]) == string(prefix); key, value = c.Next() {
			if err := v.record(merkle.Join(dir.path, string(key[8:])), key, value); err != nil {
				return err
			}
		}
		for key := range t.bundleKeys(dir.id) {
			if err := v.bundle(dir, key); err != nil {
				return err
			}
		}
	}
	v.unreached()
	v.unreachedBundles()
	v.strayLists()
	if v.total != v.count {
		v.flaw("", "%d records, %d expected", v.total, v.count)
	}
	if v.highest > v.last {
		v.flaw("", "directory ID %d, but the highest assigned is %d", v.highest, v.last)
	}
	return nil
}

// record checks one record, and passes it to each if it is valid.
func (v *verification) record(path string, key, value []byte) error {
	message, err := unseal(key, value)
	var p storageInfo
	var r Record
	if err == nil {
		p, err = decodeStorageInfo(message)
	}
	if err == nil && p.record {
		r, err = decodeRecord(message)
	}
	if err == nil && v.ids[p.dir] {
		err = fmt.Errorf("duplicate directory ID %d", p.dir)
	}
	if err != nil {
		v.flaw(path, "record: %w", err)
		v.bad = append(v.bad, bytes.Clone(key))
		return nil
	}
	if p.dir != 0 {
		v.ids[p.dir] = true
		v.highest = max(v.highest, p.dir)
		v.todo = append(v.todo, directory{p.dir, path})
	}
	list, err := v.listOf(key, p)
	if err != nil {
		v.flaw(path, "%w", err)
		v.lists = append(v.lists, bytes.Clone(key))
		list = nil
	}
	if !p.record {
		return nil
	}
	return v.each(path, r, list)
}

// bundle checks a bundle of a directory, and passes its files to each if it is valid.
func (v *verification) bundle(dir directory, key []byte) error {
	b, err := v.storedBundle(key)
	if err != nil {
		v.flaw(dir.path, "records of the files in it: %w", err)
		v.badBundles = append(v.badBundles, bytes.Clone(key))
	}
	if b == nil {
		return nil
	}
	v.validBundles++
	for i, path := range b.Files.Paths(dir.path) {
		if err := v.each(path, *b.record(i), b.Blocks(i)); err != nil {
			return err
		}
	}
	return nil
}

// unreachedBundles finds the bundles to which no path leads any more, and whether some are missing.
func (v *verification) unreachedBundles() {
	if v.bundles != nil {
		c := v.bundles.Cursor()
		for key, _ := c.First(); key != nil; key, _ = c.Next() {
			if len(key) < 8 || !v.ids[binary.BigEndian.Uint64(key)] {
				v.flaw("", "bundle of records: no directory has its ID")
				v.badBundles = append(v.badBundles, bytes.Clone(key))
			}
		}
	}
	if found := v.validBundles + uint64(len(v.badBundles)); found != v.bundleCount {
		v.flaw("", "%d bundles, %d expected", found, v.bundleCount)
	}
}

// unreached finds the records to which no path leads any more.
func (v *verification) unreached() {
	c := v.records.Cursor()
	for key, _ := c.First(); key != nil; key, _ = c.Next() {
		v.total++
		if len(key) <= 8 || !v.ids[binary.BigEndian.Uint64(key)] {
			v.flaw("", "record of a name %q: no directory has its ID", key[min(len(key), 8):])
			v.bad = append(v.bad, bytes.Clone(key))
		}
	}
}

// strayLists finds the block lists that no valid record refers to.
func (v *verification) strayLists() {
	c := v.blocks.Cursor()
	for key, _ := c.First(); key != nil; key, _ = c.Next() {
		if stored, p, err := v.get(key); err == nil && (stored == nil || p.separateBlocks == 0) {
			v.flaw("", "block list of a name %q without a record", key[min(len(key), 8):])
			v.strays = append(v.strays, bytes.Clone(key))
		}
	}
}

// drop removes what was found to be flawed. Its keys are copies, because the pages change.
func (v *verification) drop() error {
	for _, key := range v.strays {
		if err := v.blocks.Delete(key); err != nil {
			return err
		}
	}
	for _, key := range v.lists {
		if err := v.dropList(key); err != nil {
			return err
		}
	}
	for _, key := range v.bad {
		if err := errors.Join(v.records.Delete(key), v.blocks.Delete(key)); err != nil {
			return err
		}
	}
	for _, key := range v.badBundles {
		if err := v.bundles.Delete(key); err != nil {
			return err
		}
	}
	v.count, v.bundleCount = v.total-uint64(len(v.bad)), v.validBundles
	v.last = max(v.last, v.highest)
	return v.writeCounters()
}

func (v *verification) dropList(key []byte) error {
	message, p, err := v.get(key)
	if err != nil {
		return err
	}
	r, err := decodeRecord(message)
	if err != nil {
		return err
	}
	p.block, p.separateBlocks = nil, 0
	return errors.Join(v.records.Put(key, seal(key, appendRecord(unsealed(256), r, p))), v.blocks.Delete(key))
}
