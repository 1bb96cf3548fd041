package check

import (
	"errors"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// checkIndex verifies that each value in the index can be read, and matches what the running daemon knows.
func (c *checker) checkIndex() error {
	rootBefore, err := c.rootAtRest()
	if err != nil {
		return err
	}
	var x merkle.Tree
	flaws, err := c.index.Verify(func(path string, rec index.Record, _ merkle.BlockList) error {
		if rec.Entry != nil {
			x.Put(path, rec.Entry)
		}
		return c.ctx.Err()
	})
	if errors.Is(err, index.ErrDamaged) {
		return c.reportDifference(&control.Difference{
			What: "index", Expected: "a readable index", Found: err.Error(),
			Repair: "restart the daemon: it rebuilds the index by a scan; no files are deleted",
		})
	}
	if err == nil {
		err = c.flaws(flaws)
	}
	if err != nil {
		return err
	}
	before := c.sum.Differences
	if err := errors.Join(c.knownNotIndexed(&x), c.indexedNotKnown(&x)); err != nil {
		return err
	}
	rootAfter, err := c.rootAtRest()
	if err != nil || before != c.sum.Differences || len(flaws) > 0 {
		return err
	}
	if got := x.Root().State; rootBefore == rootAfter && !rootBefore.IsZero() && got != rootBefore {
		return c.reportDifference(&control.Difference{
			What: "index", Expected: "records with the root hash " + rootBefore.String(), Found: "root " + got.String(),
			Repair: "restart the daemon, and please report this bug",
		})
	}
	return nil
}

// rootAtRest returns the state root, or zero if a part of the state is not written to the index yet.
func (c *checker) rootAtRest() (root merkle.Hash, err error) {
	err = c.loop(func() {
		if c.Catalog.DirtyCount() == 0 && !c.Catalog.Committing() {
			root = c.Catalog.Tree.Root().State
		}
	})
	return root, err
}

// flaws reports the unreadable parts of the index, and repairs them if asked to.
func (c *checker) flaws(flaws []index.Defect) error {
	if len(flaws) == 0 {
		return nil
	}
	done, repaired := "", false
	if c.Options.Repair {
		if _, err := c.index.Repair(); err != nil {
			return err
		}
		done, repaired = "dropped: the next start scans the path again", true
		if c.daemon != nil {
			done = "rewritten from the daemon's memory"
			if err := c.loop(c.rewriteAll); err != nil {
				return err
			}
		}
	}
	for _, f := range flaws {
		d := &control.Difference{
			Path: f.Path, What: "index", Expected: "an index without damaged values", Found: f.Cause.Error(),
			Repair: done, Repaired: repaired,
		}
		if err := c.reportDifference(d); err != nil {
			return err
		}
	}
	return nil
}

// rewriteAll marks every known path to be written to the index again.
func (c *checker) rewriteAll() {
	for path := range c.Catalog.AllRecords() {
		c.Catalog.RecordChanged(path)
	}
	for path := range c.Catalog.Tree.All("") {
		c.Catalog.RecordChanged(path)
	}
}

// knownNotIndexed finds synced entries that are missing or different in the index.
func (c *checker) knownNotIndexed(x *merkle.Tree) error {
	for part, more := (merkle.Listing{Deleted: true}), true; more; {
		var differ []string
		var err error
		more, err = c.Catalog.ListPage(c.ctx, &part, checkPage, func(path string, e *merkle.Entry) {
			if e != nil && !merkle.SameEntry(e, x.Get(path)) {
				differ = append(differ, path)
			}
		})
		if err == nil {
			err = c.indexDiffers(differ)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// indexedNotKnown finds what the index has and the daemon does not know.
func (c *checker) indexedNotKnown(x *merkle.Tree) error {
	for after, more := "", true; more; {
		var page, differ []string
		more = false
		for path, e := range x.List(merkle.Listing{After: after, Deleted: true}) {
			if len(page) == checkPage {
				more = true
				break
			}
			if after = path; e != nil {
				page = append(page, path)
			}
		}
		if err := c.loop(func() {
			for _, path := range page {
				if c.Catalog.Tree.Get(path) == nil {
					differ = append(differ, path)
				}
			}
		}); err != nil {
			return err
		}
		if err := c.indexDiffers(differ); err != nil {
			return err
		}
	}
	return nil
}

// indexDiffers looks again at paths when no write of them is pending. It reports those on which index and daemon
// disagree.
func (c *checker) indexDiffers(paths []string) error {
	for _, path := range paths {
		var known *merkle.Entry
		rec, _, ok, err := c.written(path, func() { known = c.Catalog.Tree.Get(path) })
		if err != nil {
			return err
		}
		var stored *merkle.Entry
		if rec != nil {
			stored = rec.Entry
		}
		if !ok || merkle.SameEntry(known, stored) {
			continue
		}
		d := &control.Difference{Path: path, What: "index", Expected: describeVersion(known), Found: describeVersion(stored)}
		if c.Options.Repair {
			if err := c.loop(func() { c.Catalog.RecordChanged(path) }); err != nil {
				return err
			}
			d.Repair, d.Repaired = "rewritten from the daemon's memory", true
		}
		if err := c.reportDifference(d); err != nil {
			return err
		}
	}
	return nil
}

func describeVersion(e *merkle.Entry) string {
	if e == nil {
		return "no entry"
	}
	return fmt.Sprintf("%s by %s at stamp %d, entry %s", e.Kind, e.Version.Author.Short(), e.Version.Stamp, e.Hash())
}

// written returns what the index has of path, and calls also in the same turn of the loop. ok is false if the path
// still waits to be written: the index does not matter then. An unreadable value was reported already, and counts as
// absent.
func (c *checker) written(path string, also func()) (rec *index.Record, list merkle.BlockList, ok bool, err error) {
	err = c.until(func() bool {
		unsaved, _ := c.Catalog.UnsavedBundle(path)
		if ok = !c.Catalog.IsDirty(path) && unsaved == nil; !ok {
			return true
		}
		if c.Catalog.Committing() {
			return false
		}
		rec, list, _ = c.index.Read(path)
		also()
		return true
	})
	return rec, list, ok, err
}

// checkList checks a file's stored block list. A missing list is no flaw: it is made on demand.
func (c *checker) checkList(it Item) error {
	_, list, _ := c.index.Read(it.Path)
	sound := func(list merkle.BlockList) bool {
		return len(list) == 0 || (list.Root() == it.Entry.Content && list.Size() == it.Entry.Size)
	}
	if sound(list) {
		return nil
	}
	same := true
	_, list, ok, err := c.written(it.Path, func() { same = merkle.SameEntry(c.Catalog.Tree.Get(it.Path), it.Entry) })
	if err != nil || !ok || !same || sound(list) {
		return err
	}
	return c.found(it, &finding{
		"blocks", fmt.Sprintf("a block list of content %s and %d bytes", it.Entry.Content, it.Entry.Size),
		fmt.Sprintf("content %s, %d bytes", list.Root(), list.Size()),
	})
}
