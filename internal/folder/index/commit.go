package index

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"go.etcd.io/bbolt"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A Change sets what the index stores for a path.
type Change struct {
	Path       string           // below the folder; the folder itself has no record
	Record     *Record          // nil or zero removes the record; records below the path stay
	Blocks     merkle.BlockList // the content's block list, or nil to store none
	KeepBlocks bool             // keep the stored block list, and ignore Blocks
	Bundle     *Bundle          // of files in the directory at Path; a commit stores all bundles first

	// Names, if there are any, are those of paths in the directory at Path. The change is then made to each of them,
	// and not to the directory. No other change of the commit may name them, except in a bundle.
	Names []string
}

// Paths yields the paths whose records c sets.
func (c *Change) Paths() iter.Seq[string] {
	return func(yield func(string) bool) {
		if len(c.Names) == 0 {
			yield(c.Path)
		}
		for _, name := range c.Names {
			if !yield(merkle.Join(c.Path, name)) {
				return
			}
		}
	}
}

// Len returns the number of those paths.
func (c *Change) Len() int { return max(len(c.Names), 1) }

// countPaths returns the sum of the changes' Len.
func countPaths(changes []Change) (n int) {
	for i := range changes {
		n += changes[i].Len()
	}
	return n
}

// Commit applies the changes in order, and stores meta unless it is nil, atomically (two fsyncs). Concurrent commits
// may finish in either order, so Reserved never decreases, except in the final commit of a clean shutdown. After an
// error the index is unchanged, but if the disk itself failed, it may contain the changes, now or when reopened. Parent
// directories need not be recorded first.
func (x *Index) Commit(changes []Change, meta *Meta) error {
	if len(changes) == 0 && meta == nil {
		return nil
	}
	x.writing.Lock()
	defer x.writing.Unlock()
	return x.commit(changes, meta, format)
}

// CommitAsCurrent is Commit, and also raises the format to the one that earlier releases refuse.
func (x *Index) CommitAsCurrent(changes []Change, meta Meta) error {
	x.writing.Lock()
	defer x.writing.Unlock()
	return x.commit(changes, &meta, currentFormat)
}

// Reserve raises Meta.Reserved, the upper limit for issued stamps. It also sets Node and clears Clean, but changes
// nothing else.
func (x *Index) Reserve(node merkle.NodeID, mark merkle.Stamp) error {
	x.writing.Lock()
	defer x.writing.Unlock()
	m := x.Meta() // the committed meta: a newer Seen must be committed together with its records
	m.Node, m.Clean, m.Reserved = node, false, mark
	return x.commit(nil, &m, format)
}

// commit is Commit, with writing held. With meta, it raises the format to leastFormat.
func (x *Index) commit(changes []Change, meta *Meta, leastFormat uint32) error {
	kept := x.Meta()
	if meta != nil {
		kept = *meta
		if !kept.Clean {
			kept.Reserved = max(kept.Reserved, x.Meta().Reserved)
		}
		kept.Format = max(leastFormat, x.Meta().Format)
		kept.Members = slices.Clone(kept.Members)
		if err := kept.check(); err != nil {
			return fmt.Errorf("commit meta to index %s: %w", x.path, err)
		}
	}
	stored := false
	err := x.guard(func() (err error) {
		if err := errors.Join(x.syncName(), x.rewriteMetaPages()); err != nil {
			return err
		}
		if stored, err = x.commitToCopy(changes, &kept); stored || x.brokenBy() != nil {
			return err
		}
		err = x.db.Update(func(tx *bbolt.Tx) error { return write(tx, changes, &kept) })
		if stored = err == nil; !stored {
			x.lastTxFailed = true
			_ = x.rewriteMetaPages() // now, while the pages are in memory; on failure the next commit retries
		}
		return err
	})
	if stored {
		x.mu.Lock()
		x.meta = kept
		x.mu.Unlock()
	}
	if err != nil {
		return fmt.Errorf("commit to index %s: %w", x.path, err)
	}
	return nil
}

// rewriteMetaPages rewrites bbolt's two meta pages if the last transaction failed. The write may not have reached the
// disk, and the kernel may not report that again, but the next transaction would build on it. All other pages of a
// transaction are on disk before its meta page is written, or are unused.
func (x *Index) rewriteMetaPages() error {
	if !x.lastTxFailed {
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
	x.lastTxFailed = err != nil
	return err
}

func write(tx *bbolt.Tx, changes []Change, meta *Meta) error {
	t, err := begin(tx)
	if err != nil {
		return err
	}
	if countPaths(changes) >= manyChanges {
		t.records.FillPercent = fullPage
	}
	sorted, err := t.inKeyOrder(changes)
	if err != nil {
		return err
	}
	return t.write(sorted, sorted, meta)
}

// write stores the bundles of some changes, then the records of some, and then meta.
func (t *table) write(bundles, records []*Change, meta *Meta) error {
	for _, c := range bundles {
		if c.Bundle == nil {
			continue
		}
		if err := t.putBundle(c.Path, c.Bundle); err != nil {
			return fmt.Errorf("record the files in %q: %w", c.Path, err)
		}
	}
	for _, c := range records {
		one := *c
		for one.Path = range c.Paths() {
			if err := t.apply(one); err != nil {
				return fmt.Errorf("record %q: %w", one.Path, err)
			}
		}
	}
	for _, dir := range t.toPrune {
		if err := t.prune(dir); err != nil {
			return fmt.Errorf("remove %q: %w", dir, err)
		}
	}
	return errors.Join(t.closeBundles(), t.writeMeta(meta), t.writeCounters())
}

// bbolt leaves half of each new page free for later insertions. Large commits are mostly whole directories, so their
// pages are filled further, which makes the file smaller and faster to write and read.
const (
	manyChanges = 256
	fullPage    = 0.9
)

// inKeyOrder sorts changes stably by the ID of their directory, and then by path. New directories come last, as their
// IDs will. bbolt does not split pages within a transaction, so each insertion moves all later keys. Sorted keys are
// appended instead.
func (t *table) inKeyOrder(changes []Change) ([]*Change, error) {
	order, ids := make([]int, len(changes)), make([]uint64, len(changes))
	known := make(map[string]uint64)
	for i, c := range changes {
		dir := c.Path
		if len(c.Names) == 0 {
			dir, _ = merkle.SplitPath(c.Path)
		}
		if known[dir] == 0 {
			id, err := t.dirID(dir)
			if err != nil {
				return nil, fmt.Errorf("record %q: %w", c.Path, err)
			}
			known[dir] = cmp.Or(id, math.MaxUint64)
		}
		order[i], ids[i] = i, known[dir]
	}
	slices.SortFunc(order, func(i, j int) int {
		return cmp.Or(cmp.Compare(ids[i], ids[j]), strings.Compare(changes[i].Path, changes[j].Path), i-j)
	})
	sorted := make([]*Change, len(changes))
	for i, at := range order {
		sorted[i] = &changes[at]
	}
	return sorted, nil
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
	t.scratch = appendRecord(append(t.scratch[:0], make([]byte, sealSize)...), *c.Record, p)
	value := bytes.Clone(t.scratch)                                    // it is kept until the transaction ends
	if message := value[sealSize:]; !bytes.Equal(message, t.decoded) { // the tombstones of a directory are all alike
		if err := t.decoder.decode(message); err != nil { // it would look like damage at the next start
			return err
		}
		t.decoded = message
	}
	return t.records.Put(key, seal(key, value))
}

// setBlocks stores list, in the record or in the blocks bucket, and returns the updated p.
func (t *table) setBlocks(key []byte, p storageInfo, list merkle.BlockList) (storageInfo, error) {
	before := p.separateBlocks
	p.block, p.separateBlocks = nil, 0
	switch {
	case len(list) > 1:
		p.separateBlocks = uint64(len(list))
		return p, t.blocks.Put(key, seal(key, list.Append(unsealed(64*len(list)))))
	case len(list) == 1:
		p.block = list
	}
	if before > 0 {
		return p, t.blocks.Delete(key)
	}
	return p, nil
}

// makeDir returns the ID of the directory at path, and assigns one if necessary.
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

// remove deletes the record of path. Its directory ID stays while something is recorded below it.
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
	if p.dir != 0 {
		t.notePruning(path)
		return t.records.Put(key, seal(key, appendRecord(unsealed(16), Record{}, p)))
	}
	dir, _ := merkle.SplitPath(path)
	t.notePruning(dir)
	t.count--
	return t.records.Delete(key)
}

// notePruning has prune called for a directory when all changes are applied.
func (t *table) notePruning(dir string) {
	if n := len(t.toPrune); n == 0 || t.toPrune[n-1] != dir {
		t.toPrune = append(t.toPrune, dir)
	}
}

// prune deletes the keys of path and its ancestors, as long as they have neither a record nor children.
func (t *table) prune(path string) error {
	for ; path != ""; path, _ = merkle.SplitPath(path) {
		key, err := t.find(path)
		if key == nil || err != nil {
			return err
		}
		stored, p, err := t.get(key)
		if err != nil || stored == nil || p.record || p.dir != 0 && t.hasChildren(p.dir) {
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
