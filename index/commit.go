package index

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/bbolt"

	"resonate/merkle"
	"resonate/wire"
)

// A Change is what a path is to have in the index from now on.
type Change struct {
	Path       string           // below the folder; the folder itself has no record
	Record     *Record          // nil, or zero: nothing is known of the path any more. What lies below it stays
	Blocks     merkle.BlockList // of the content; nil: none is kept
	KeepBlocks bool             // leave the list as it is stored; Blocks is not looked at
	Bundle     *Bundle          // of files in the directory at Path; a commit stores all bundles first
}

// Commit applies the changes in their order, and sets the meta record unless meta is nil, in one transaction (two
// fsyncs). Of two commits that run at once either may be the last, so Reserved never goes down, except at a clean end,
// after which no other commit comes. After an error the index is as before; where the disk itself failed it may, when
// opened again, be as after. Directories that have no record yet need not be recorded first.
func (x *Index) Commit(changes []Change, meta *Meta) error {
	if len(changes) == 0 && meta == nil {
		return nil
	}
	x.writing.Lock()
	defer x.writing.Unlock()
	return x.commit(changes, meta)
}

// Reserve sets Reserved, which no stamp that is given out may be above, and leaves all else as it is.
func (x *Index) Reserve(node merkle.NodeID, mark merkle.Stamp) error {
	x.writing.Lock()
	defer x.writing.Unlock()
	m := x.Meta() // not what has been seen since: that goes with the records, in one transaction
	m.Node, m.Clean, m.Reserved = node, false, mark
	return x.commit(nil, &m)
}

// commit is Commit, with writing held.
func (x *Index) commit(changes []Change, meta *Meta) error {
	kept := x.Meta()
	if meta != nil {
		kept = *meta
		if !kept.Clean {
			kept.Reserved = max(kept.Reserved, x.Meta().Reserved)
		}
		kept.Format = format
		kept.Members = slices.Clone(kept.Members)
		if _, err := decodeMeta(appendMeta(nil, kept)); err != nil {
			return fmt.Errorf("commit meta to index %s: %w", x.path, err)
		}
	}
	err := x.guard(func() error {
		if err := x.settleHeads(); err != nil {
			return err
		}
		err := x.db.Update(func(tx *bbolt.Tx) error { return write(tx, changes, &kept) })
		if err != nil {
			x.doubtful = true
			_ = x.settleHeads() // at once, while the memory has them; if it fails, the next commit does
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("commit to index %s: %w", x.path, err)
	}
	x.mu.Lock()
	x.meta = kept
	x.mu.Unlock()
	return nil
}

// settleHeads writes the two pages once more that say where all else lies, if the last transaction failed. The disk may
// have neither what it wrote there nor tell so again, while the next would go on from it. All other pages of a
// transaction are on disk before its head is written, or are used by none.
func (x *Index) settleHeads() error {
	if !x.doubtful {
		return nil
	}
	heads := make([]byte, 2*x.db.Info().PageSize)
	if _, err := x.file.ReadAt(heads, 0); err != nil {
		return err
	}
	if _, err := x.file.WriteAt(heads, 0); err != nil {
		return err
	}
	err := x.file.Sync()
	x.doubtful = err != nil
	return err
}

func write(tx *bbolt.Tx, changes []Change, meta *Meta) error {
	t, err := begin(tx)
	if err != nil {
		return err
	}
	if len(changes) >= manyChanges {
		t.records.FillPercent = fullPage
	}
	sorted := inOrder(changes)
	for _, c := range sorted {
		if c.Bundle == nil {
			continue
		}
		if err := t.putBundle(c.Path, c.Bundle); err != nil {
			return fmt.Errorf("record the files in %q: %w", c.Path, err)
		}
	}
	for _, c := range sorted {
		if err := t.apply(*c); err != nil {
			return fmt.Errorf("record %q: %w", c.Path, err)
		}
	}
	return errors.Join(t.closeBundles(), t.writeMeta(meta), t.writeCounters())
}

// bbolt leaves half of each new page free, for records that come in between later. Many changes at once are mostly
// whole directories, so their pages are filled further: the file is smaller, and is written and read sooner.
const (
	manyChanges = 256
	fullPage    = 0.9
)

// inOrder sorts changes by their paths; those of one path keep their order. Within a transaction bbolt does not split
// a page, and moves all that lies behind a new key. Sorted keys come at the end.
func inOrder(changes []Change) []*Change {
	order := make([]int, len(changes))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(strings.Compare(changes[i].Path, changes[j].Path), i-j) })
	sorted := make([]*Change, len(changes))
	for i, at := range order {
		sorted[i] = &changes[at]
	}
	return sorted
}

func (t *table) apply(c Change) error {
	if c.Path == "" || strings.HasPrefix(c.Path, "/") || strings.HasSuffix(c.Path, "/") || strings.Contains(c.Path, "//") {
		return errors.New("path with an empty name")
	}
	if c.Record == nil || c.Record.zero() {
		return t.remove(c.Path)
	}
	dir, name := merkle.SplitPath(c.Path)
	id, err := t.makeDir(dir)
	if err != nil {
		return err
	}
	key := makeKey(id, name)
	stored, p, err := t.get(key)
	if stored == nil && err == nil {
		t.count++
		p.block, err = t.takeBlocks(key)
	}
	if err != nil {
		return err
	}
	if !c.KeepBlocks {
		if p, err = t.setBlocks(key, p, c.Blocks); err != nil {
			return err
		}
	}
	value := appendRecord(unsealed(256), *c.Record, p)
	if err := t.decoder.decode(value[sealSize:]); err != nil { // it would pass for damage at the next start
		return err
	}
	return t.records.Put(key, seal(key, value))
}

// setBlocks stores list where it belongs, and returns p with it.
func (t *table) setBlocks(key []byte, p place, list merkle.BlockList) (place, error) {
	before := p.apart
	p.block, p.apart = nil, 0
	switch {
	case len(list) > 1:
		p.apart = uint64(len(list))
		return p, t.blocks.Put(key, seal(key, list.Append(unsealed(64*len(list)))))
	case len(list) == 1:
		p.block = list
	}
	if before > 0 {
		return p, t.blocks.Delete(key)
	}
	return p, nil
}

// makeDir returns the ID of the directory at path, which is given one if it has none.
func (t *table) makeDir(path string) (uint64, error) {
	if id, err := t.dirID(path); id != 0 || err != nil {
		return id, err
	}
	dir, name := merkle.SplitPath(path)
	above, err := t.makeDir(dir)
	if err != nil {
		return 0, err
	}
	key := makeKey(above, name)
	if err := t.unbundle(key); err != nil {
		return 0, err
	}
	stored, _, err := t.get(key)
	if err != nil {
		return 0, err
	}
	if stored == nil {
		t.count++
	}
	t.last++
	value := append(unsealed(len(stored)+16), stored...)
	value = wire.AppendUint(value, recordDir, t.last) // it has none yet
	t.dirs[path] = t.last
	return t.last, t.records.Put(key, seal(key, value))
}

// remove makes path unknown. Its place stays while something is recorded below it.
func (t *table) remove(path string) error {
	key, err := t.find(path)
	if key == nil || err != nil {
		return err
	}
	stored, p, err := t.get(key)
	if err != nil {
		return err
	}
	if stored == nil {
		return t.removeBundled(path, key)
	}
	if p, err = t.setBlocks(key, p, nil); err != nil {
		return err
	}
	if err := t.records.Put(key, seal(key, appendRecord(unsealed(16), Record{}, p))); err != nil {
		return err
	}
	return t.prune(path)
}

// prune drops the place of path, and those above it, while they hold nothing.
func (t *table) prune(path string) error {
	for ; path != ""; path, _ = merkle.SplitPath(path) {
		key, err := t.find(path)
		if err != nil {
			return err
		}
		_, p, err := t.get(key)
		if err != nil || p.record || p.dir != 0 && t.hasChildren(p.dir) {
			return err
		}
		if err := t.records.Delete(key); err != nil {
			return err
		}
		t.count--
		delete(t.dirs, path)
	}
	return nil
}
