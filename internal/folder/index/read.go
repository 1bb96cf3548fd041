package index

import (
	"bytes"
	"fmt"

	"go.etcd.io/bbolt"

	"resonate/merkle"
)

// Load calls each for every record, a directory before its contents, and stops at the first error from each. It reads a
// snapshot: concurrent commits are not visible, and may be blocked. So each must not call Commit or Close. The record's
// entry is overwritten after each returns; copy it to keep it.
func (x *Index) Load(each func(path string, r Record) error) error {
	var failed error // from each; returned unwrapped
	err := x.view(func(t *table) error {
		return t.load(func(path string, r Record) error {
			defer markCallbackPanic()
			failed = each(path, r)
			return failed
		})
	})
	if err != nil && failed == nil {
		return fmt.Errorf("load index %s: %w", x.path, err)
	}
	return failed
}

// view calls f in a read transaction.
func (x *Index) view(f func(*table) error) error {
	return x.read(func(tx *bbolt.Tx) error {
		t, err := begin(tx)
		if err != nil {
			return err
		}
		defer x.lastDirs.lendTo(t)()
		return f(t)
	})
}

// A listing is a walk through the records, directory by directory.
type listing struct {
	*table
	each    func(path string, r Record) error
	todo    []directory
	visited uint64
	bundled uint64 // how many bundles were visited
	path    []byte // scratch
}

type directory struct {
	id   uint64
	path string
}

func (t *table) load(each func(path string, r Record) error) error {
	l := listing{table: t, each: each, todo: []directory{{rootID, ""}}}
	c := t.records.Cursor()
	for len(l.todo) > 0 {
		last := len(l.todo) - 1
		dir := l.todo[last]
		l.todo = l.todo[:last]
		prefix := makeKey(dir.id, "")
		var before []byte
		for key, value := c.Seek(prefix); bytes.HasPrefix(key, prefix); key, value = c.Next() {
			if bytes.Compare(before, key) >= 0 { // a damaged page points to a valid record in the wrong place
				return fmt.Errorf("%w: key %q is out of order", ErrDamaged, key[:min(len(key), 300)])
			}
			before = key
			if err := l.visit(dir.path, key, value); err != nil {
				return err
			}
		}
		for key := range t.bundleKeys(dir.id) {
			if err := l.visitBundle(dir, key); err != nil {
				return err
			}
		}
	}
	if l.visited != t.count || l.bundled != t.bundleCount {
		return fmt.Errorf("%w: %d records and %d bundles found, %d and %d expected", ErrDamaged, l.visited, l.bundled, t.count, t.bundleCount)
	}
	return nil
}

func (l *listing) visitBundle(dir directory, key []byte) error {
	b, err := l.storedBundle(key)
	if b == nil {
		return err
	}
	l.bundled++
	var e merkle.Entry
	for i, path := range b.Files.Paths(dir.path) {
		e = b.Files[i].Entry()
		if err := l.each(path, Record{Entry: &e, Disk: b.Disk(i)}); err != nil {
			return err
		}
	}
	return nil
}

func (l *listing) visit(dir string, key, value []byte) error {
	if l.visited++; l.visited > l.count { // also stops a cycle of directories
		return fmt.Errorf("%w: more than the %d records expected", ErrDamaged, l.count)
	}
	path := l.join(dir, key[8:])
	message, err := unseal(key, value)
	if err != nil {
		return err
	}
	r, p := &l.decoder.record, &l.decoder.storage
	if err := l.decoder.decode(message); err != nil {
		return fmt.Errorf("%w: record of %q: %w", ErrDamaged, path, err)
	}
	if p.dir != 0 {
		l.todo = append(l.todo, directory{p.dir, path})
	}
	if !p.record {
		return nil
	}
	return l.each(path, *r)
}

// join is merkle.Join for a name in bytes, which allocates nothing but the result.
func (l *listing) join(dir string, name []byte) string {
	l.path = l.path[:0]
	if dir != "" {
		l.path = append(append(l.path, dir...), '/')
	}
	return string(append(l.path, name...))
}

// Read returns the record of path, or nil, and its block list.
func (x *Index) Read(path string) (*Record, merkle.BlockList, error) {
	r, list, err := x.lookUp(path, true)
	if err != nil {
		return nil, nil, fmt.Errorf("read %q from index %s: %w", path, x.path, err)
	}
	return r, list, nil
}

// Blocks returns the block list that is kept for path, nil if there is none (an empty file has none).
func (x *Index) Blocks(path string) (merkle.BlockList, error) {
	_, list, err := x.lookUp(path, false)
	if err != nil {
		return nil, fmt.Errorf("read blocks of %q from index %s: %w", path, x.path, err)
	}
	return list, nil
}

// BlocksOfAll is Blocks for many paths, and much faster if they are neighbours.
func (x *Index) BlocksOfAll(paths []string) ([]merkle.BlockList, error) {
	lists := make([]merkle.BlockList, len(paths))
	return lists, x.view(func(t *table) (err error) {
		var b *Bundle
		var dirOfBundle string
		for i, path := range paths {
			dir, name := merkle.SplitPath(path)
			if i == 0 || dir != dirOfBundle {
				b, dirOfBundle = t.firstBundle(dir), dir
			}
			if at, found := b.Files.Find(name); found {
				lists[i] = b.Blocks(at)
			} else if _, lists[i], err = x.lookUpIn(t, path, false); err != nil {
				return fmt.Errorf("read blocks of %q from index %s: %w", path, x.path, err)
			}
		}
		return nil
	})
}

// lookUp returns the block list of path. It decodes the record only if withRecord is set.
func (x *Index) lookUp(path string, withRecord bool) (r *Record, list merkle.BlockList, err error) {
	err = x.view(func(t *table) (err error) {
		r, list, err = x.lookUpIn(t, path, withRecord)
		return err
	})
	return r, list, err
}

// lookUpIn is lookUp within a transaction.
func (x *Index) lookUpIn(t *table, path string, withRecord bool) (r *Record, list merkle.BlockList, err error) {
	key, err := t.find(path)
	if key == nil || err != nil {
		return nil, nil, err
	}
	message, p, err := t.get(key)
	if message == nil && err == nil {
		b, i, err := x.bundled(t, key)
		if b == nil {
			return nil, nil, err
		}
		if withRecord {
			r = b.record(i)
		}
		return r, b.Blocks(i), nil
	}
	if err != nil || withRecord && !p.record {
		return nil, nil, err
	}
	if withRecord {
		found, err := decodeRecord(message)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: record: %w", ErrDamaged, err)
		}
		r = &found
	}
	list, err = t.listOf(key, p)
	return r, list, err
}

// listOf returns the block list of the record under key, which holds p.
func (t *table) listOf(key []byte, p storageInfo) (merkle.BlockList, error) {
	if p.separateBlocks == 0 {
		return p.block, nil
	}
	message, err := unseal(key, t.blocks.Get(key))
	if err != nil {
		return nil, err
	}
	list, err := merkle.DecodeBlockList(message)
	if err == nil && uint64(len(list)) != p.separateBlocks {
		err = fmt.Errorf("%d blocks, %d expected: %w", len(list), p.separateBlocks, merkle.ErrFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: block list: %w", ErrDamaged, err)
	}
	return list, nil
}
