package index

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// The first bundle of a directory is stored under its ID, and each further one under the key of its first file. A file
// can only be in the bundle with the last key that is not after its own. A file in a bundle has no record of its own.
// The file's first change takes it out of the bundle.

// An openBundle is a bundle that a transaction is modifying.
type openBundle struct {
	*Bundle
	gone []bool // for each file, whether it was taken out
	left int    // number of files that remain
}

// A readBundle is a cached bundle, valid for one snapshot.
type readBundle struct {
	state  snapshotID
	key    string
	bundle *Bundle
}

// bundleKeys yields the keys of the bundles of a directory.
func (t *table) bundleKeys(dir uint64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if t.bundles == nil {
			return
		}
		c, prefix := t.bundles.Cursor(), makeKey(dir, "")
		for key, _ := c.Seek(prefix); bytes.HasPrefix(key, prefix) && yield(key); key, _ = c.Next() {
		}
	}
}

// bundleKey returns the key of the only bundle that can have the file with a key, nil if there is none.
func (t *table) bundleKey(file []byte) []byte {
	if t.bundles == nil {
		return nil
	}
	c := t.bundles.Cursor()
	key, _ := c.Seek(file)
	if key == nil {
		key, _ = c.Last()
	} else if !bytes.Equal(key, file) {
		key, _ = c.Prev()
	}
	if !bytes.HasPrefix(key, file[:8]) {
		return nil
	}
	return key
}

// storedBundle returns the bundle with a key as it is stored, nil if there is none.
func (t *table) storedBundle(key []byte) (*Bundle, error) {
	if key == nil {
		return nil, nil
	}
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

// firstBundle returns the first bundle of a directory. It is empty if there is none, or it cannot be read.
func (t *table) firstBundle(dir string) *Bundle {
	id, _ := t.dirID(dir)
	for key := range t.bundleKeys(id) {
		if b, _ := t.storedBundle(key); b != nil {
			return b
		}
	}
	return new(Bundle)
}

// bundled finds the file with a key in the bundles of its directory; b is nil if it is not there. Callers often ask for
// neighbouring files, so the index caches the last bundle.
func (x *Index) bundled(t *table, key []byte) (b *Bundle, at int, err error) {
	bundleKey := t.bundleKey(key)
	last := x.lastBundle.Load()
	if last == nil || last.state != t.snapshot() || last.key != string(bundleKey) {
		if b, err = t.storedBundle(bundleKey); b == nil {
			return nil, 0, err
		}
		last = &readBundle{t.snapshot(), string(bundleKey), b}
		x.lastBundle.Store(last)
	}
	if at, found := last.bundle.Files.Find(string(key[8:])); found {
		return last.bundle, at, nil
	}
	return nil, 0, nil
}

// openBundle returns the bundle with a key for modification, nil if there is none.
func (t *table) openBundle(key []byte) (*openBundle, error) {
	if o := t.open[string(key)]; o != nil {
		return o, nil
	}
	b, err := t.storedBundle(key)
	if b != nil {
		t.open[string(key)] = &openBundle{b, make([]bool, len(b.Files)), len(b.Files)}
	}
	return t.open[string(key)], err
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
	dir, name := [8]byte(key), string(key[8:])
	if t.taken.bundle != nil && t.taken.dir == dir { // changes are sorted, so this mostly saves the search
		if i, ok := t.taken.bundle.take(name); ok {
			return t.taken.bundle, i, nil
		}
	}
	o, err := t.openBundle(t.bundleKey(key))
	if o == nil {
		return nil, 0, err
	}
	i, ok := o.take(name)
	if !ok {
		return nil, 0, nil
	}
	t.taken = lastTaken{dir, o}
	return o, i, nil
}

// lastTaken is the bundle from which a transaction has last taken a file.
type lastTaken struct {
	dir    [8]byte
	bundle *openBundle
}

// take marks the file with a name as gone, and returns its index. ok is false if the bundle does not have it.
func (o *openBundle) take(name string) (i int, ok bool) {
	if i, ok = o.Files.Find(name); !ok || o.gone[i] {
		return 0, false
	}
	o.gone[i] = true
	o.left--
	return i, true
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
	t.notePruning(dir)
	return nil
}

// putBundle records the files of a bundle in the directory at path. A file that has a record keeps one. All get records
// if their names interleave with those of a stored bundle.
func (t *table) putBundle(path string, b *Bundle) error {
	b, err := b.Load()
	if err != nil {
		return err
	}
	dir, err := t.makeDir(path)
	if err != nil {
		return err
	}
	if b.loose {
		_, err = t.recordApart(path, dir, b, true)
		return err
	}
	first, last := makeKey(dir, b.Files[0].Name), makeKey(dir, b.Files[len(b.Files)-1].Name)
	before := t.bundleKey(last)
	stored, err := t.openBundle(before)
	if err != nil || stored != nil && t.isStored(before, stored, b) {
		return err
	}
	interleaves := stored != nil && stored.Files[len(stored.Files)-1].Name >= b.Files[0].Name
	if next, _ := t.records.Cursor().Seek(first); interleaves || next != nil && bytes.Compare(next, last) <= 0 { // rare
		if b, err = t.recordApart(path, dir, b, interleaves); err != nil || len(b.Files) == 0 {
			return err
		}
	}
	if t.bundles == nil {
		if t.bundles, err = t.tx.CreateBucket(bundlesBucket); err != nil {
			return err
		}
	}
	for range t.bundleKeys(dir) {
		t.format = furtherFormat
		return t.storeBundle(first, b)
	}
	return t.storeBundle(makeKey(dir, ""), b)
}

// isStored reports whether the bundle o with a key is b, as when a commit is repeated.
func (t *table) isStored(key []byte, o *openBundle, b *Bundle) bool {
	return o.left == len(b.Files) && o.left == len(o.Files) && o.Files[0].Name == b.Files[0].Name &&
		bytes.Equal(t.bundles.Get(key), sealedBundle(key, b))
}

func sealedBundle(key []byte, b *Bundle) []byte {
	return seal(key, wire.Append(unsealed(b.size()), b.fields))
}

// recordApart writes records for all files of b, or only for those that have one. It returns a bundle of the others.
func (t *table) recordApart(path string, dir uint64, b *Bundle, all bool) (_ *Bundle, err error) {
	recorded := make([]bool, len(b.Files))
	for i := 0; i < len(b.Files) && err == nil; i++ {
		if recorded[i] = all || t.records.Get(makeKey(dir, b.Files[i].Name)) != nil; recorded[i] {
			err = t.apply(Change{Path: merkle.Join(path, b.Files[i].Name), Record: b.record(i), Blocks: b.Blocks(i)})
		}
	}
	return b.without(recorded), err
}

// storeBundle writes the bundle with a key; one without files is removed.
func (t *table) storeBundle(key []byte, b *Bundle) error {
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
	for _, key := range slices.Sorted(maps.Keys(t.open)) {
		if o := t.open[key]; o.left < len(o.Files) {
			if err := t.storeBundle([]byte(key), o.without(o.gone)); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasBundled reports whether a file of the directory is in a bundle.
func (t *table) hasBundled(dir uint64) bool {
	for key := range t.bundleKeys(dir) {
		if o := t.open[string(key)]; o == nil || o.left > 0 {
			return true
		}
	}
	return false
}
