package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"resonate/merkle"
	"resonate/wire"
)

// A directory has at most one bundle, stored under its ID. A file in the bundle has no record of its own. The file's
// first change takes it out of the bundle.

// An openBundle is a bundle that a transaction is modifying.
type openBundle struct {
	*Bundle
	gone []bool // for each file, whether it was taken out
	left int    // number of files that remain
}

// A readBundle is a cached bundle, valid for one transaction ID.
type readBundle struct {
	state  int // the ID of the transaction
	dir    uint64
	bundle *Bundle
}

// storedBundle returns the bundle of a directory as it is stored, nil if there is none.
func (t *table) storedBundle(dir uint64) (*Bundle, error) {
	if t.bundles == nil {
		return nil, nil
	}
	key := makeKey(dir, "")
	value := t.bundles.Get(key)
	if value == nil {
		return nil, nil
	}
	message, err := unseal(key, value)
	if err != nil {
		return nil, err
	}
	b := new(Bundle)
	if err := cmp.Or(strict.Decode(message, b.fields), b.check()); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return b, nil
}

// bundled finds the file with a key in the bundle of its directory; b is nil if it is not there. Callers often ask for
// neighbouring files, so the index caches the last bundle.
func (x *Index) bundled(t *table, key []byte) (b *Bundle, at int, err error) {
	dir := binary.BigEndian.Uint64(key)
	last := x.lastBundle.Load()
	if last == nil || last.state != t.tx.ID() || last.dir != dir {
		if b, err = t.storedBundle(dir); b == nil {
			return nil, 0, err
		}
		last = &readBundle{t.tx.ID(), dir, b}
		x.lastBundle.Store(last)
	}
	if at, found := last.bundle.Files.Find(string(key[8:])); found {
		return last.bundle, at, nil
	}
	return nil, 0, nil
}

// openBundle returns the bundle of a directory for modification, nil if there is none.
func (t *table) openBundle(dir uint64) (*openBundle, error) {
	if o := t.open[dir]; o != nil {
		return o, nil
	}
	b, err := t.storedBundle(dir)
	if b != nil {
		t.open[dir] = &openBundle{b, make([]bool, len(b.Files)), len(b.Files)}
	}
	return t.open[dir], err
}

// unbundle moves the file with key out of its bundle, if it is in one, into its own record.
func (t *table) unbundle(key []byte) error {
	o, i, err := t.takeOut(key)
	if o == nil {
		return err
	}
	t.count++
	return t.records.Put(key, seal(key, appendRecord(unsealed(256), *o.record(i), storageInfo{block: o.Blocks(i)})))
}

// takeOut removes the file with key from its bundle, and returns the bundle and the file's index, or nil if it was in
// none.
func (t *table) takeOut(key []byte) (*openBundle, int, error) {
	o, err := t.openBundle(binary.BigEndian.Uint64(key))
	if o == nil {
		return nil, 0, err
	}
	i, found := o.Files.Find(string(key[8:]))
	if !found || o.gone[i] {
		return nil, 0, nil
	}
	o.gone[i] = true
	o.left--
	return o, i, nil
}

// takeBlocks takes the path with a key out of its bundle, and returns its block list; nil if it was in none.
func (t *table) takeBlocks(key []byte) (merkle.BlockList, error) {
	o, i, err := t.takeOut(key)
	if o == nil {
		return nil, err
	}
	return o.Blocks(i), nil
}

// removeBundled is remove for a path that has no record of its own.
func (t *table) removeBundled(path string, key []byte) error {
	o, _, err := t.takeOut(key)
	if o == nil || o.left > 0 {
		return err
	}
	dir, _ := merkle.SplitPath(path)
	return t.prune(dir)
}

// putBundle records the files of a bundle in the directory at path.
func (t *table) putBundle(path string, b *Bundle) (err error) {
	dir, err := t.makeDir(path)
	if err != nil {
		return err
	}
	if t.hasChildren(dir) { // rare: the directory is usually new
		if t.hasBundle(dir, b) {
			return nil
		}
		if b, err = t.makeRoom(path, dir, b); err != nil || len(b.Files) == 0 {
			return err
		}
	}
	if t.bundles == nil {
		if t.bundles, err = t.tx.CreateBucket(bundlesBucket); err != nil {
			return err
		}
	}
	delete(t.open, dir)
	return t.storeBundle(dir, b)
}

// hasBundle reports whether b is stored for a directory already, as when a commit is repeated.
func (t *table) hasBundle(dir uint64, b *Bundle) bool {
	key := makeKey(dir, "")
	return t.bundles != nil && t.open[dir] == nil && bytes.Equal(t.bundles.Get(key), sealedBundle(key, b))
}

func sealedBundle(key []byte, b *Bundle) []byte {
	return seal(key, wire.Append(unsealed(b.size()), b.fields))
}

// makeRoom prepares for storing b: it turns all files of the directory's old bundle into records. It updates the
// records that exist for files of b, and returns a bundle of the other files.
func (t *table) makeRoom(path string, dir uint64, b *Bundle) (*Bundle, error) {
	old, err := t.openBundle(dir)
	for i := 0; old != nil && i < len(old.Files) && err == nil; i++ {
		err = t.unbundle(makeKey(dir, old.Files[i].Name))
	}
	recorded := make([]bool, len(b.Files))
	for i := 0; i < len(b.Files) && err == nil; i++ {
		if recorded[i] = t.records.Get(makeKey(dir, b.Files[i].Name)) != nil; recorded[i] {
			err = t.apply(Change{Path: merkle.Join(path, b.Files[i].Name), Record: b.record(i), Blocks: b.Blocks(i)})
		}
	}
	return b.without(recorded), err
}

// storeBundle writes the bundle of a directory; one without files is removed.
func (t *table) storeBundle(dir uint64, b *Bundle) error {
	key := makeKey(dir, "")
	if t.bundles.Get(key) != nil {
		t.bundleCount--
	}
	if len(b.Files) == 0 {
		return t.bundles.Delete(key)
	}
	t.bundleCount++
	t.bundles.FillPercent = fullPage
	return t.bundles.Put(key, sealedBundle(key, b))
}

// closeBundles writes the bundles that have lost files.
func (t *table) closeBundles() error {
	for _, dir := range slices.Sorted(maps.Keys(t.open)) {
		if o := t.open[dir]; o.left < len(o.Files) {
			if err := t.storeBundle(dir, o.without(o.gone)); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasBundled reports whether a file of the directory is in a bundle.
func (t *table) hasBundled(dir uint64) bool {
	if o := t.open[dir]; o != nil {
		return o.left > 0
	}
	return t.bundles != nil && t.bundles.Get(makeKey(dir, "")) != nil
}
