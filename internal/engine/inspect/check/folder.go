package check

import (
	"cmp"
	"context"
	"slices"

	"resonate/internal/control"
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/merge/gitsync"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// checkPage is how many names of a directory are compared at a time.
const checkPage = 512

// checkFolder compares the whole folder with what is known, and ends with the summary.
func (c *checker) checkFolder() error {
	if err := c.loop(func() { c.total = c.Catalog.Tree.Root() }); err != nil {
		return err
	}
	if err := c.dir(""); err != nil {
		return err
	}
	return c.Report(control.CheckReport{Summary: &c.sum})
}

// dir compares a directory with the tree, name by name, and then its subdirectories.
func (c *checker) dir(dir string) error {
	names, err := c.list(dir)
	if err != nil {
		return c.found(Item{Path: dir, Err: err}, &finding{"unreadable", "a readable directory", err.Error()})
	}
	var dirs []string
	for after, more := "", true; more; {
		var known []string
		last := ""
		if err := c.loop(func() { known, last, more = c.knownIn(dir, after) }); err != nil {
			return err
		}
		n := len(names)
		if more {
			n, _ = slices.BinarySearch(names, last+"\x00")
		}
		page := slices.Compact(slices.Sorted(slices.Values(append(known, names[:n]...))))
		names, after = names[n:], last
		below, err := c.page(dir, page)
		if err != nil {
			return err
		}
		dirs = append(dirs, below...)
	}
	for _, d := range dirs {
		if err := c.dir(d); err != nil {
			return err
		}
	}
	return nil
}

// list returns the sorted names in a directory, or none if it does not exist.
func (c *checker) list(dir string) ([]string, error) {
	entries, err := c.Folder.Root.ReadDir(cmp.Or(dir, "."))
	if folder.Absent(err) && dir != "" {
		return nil, nil
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		if !folder.IsOurs(merkle.Join(dir, e.Name)) {
			names = append(names, e.Name)
		}
	}
	slices.Sort(names)
	return names, err
}

// knownIn returns a page of the names that are known in a directory: those after a name, up to last.
func (c *checker) knownIn(dir, after string) (known []string, last string, more bool) {
	l := merkle.Listing{Path: dir, Depth: 1, Deleted: true}
	if after != "" {
		l.After = merkle.Join(dir, after)
	}
	for path := range c.Catalog.Tree.List(l) {
		if len(known) == checkPage {
			return known, last, true
		}
		_, last = merkle.SplitPath(path)
		known = append(known, last)
	}
	return known, last, false
}

// page compares some names of a directory, and returns the paths of the directories among them.
func (c *checker) page(dir string, names []string) (dirs []string, err error) {
	var differ, files []Item
	for part := range slices.Chunk(names, checkPage) {
		items := make([]Item, 0, len(part))
		if err := c.loop(func() {
			for _, name := range part {
				items = append(items, Recorded(c.Catalog, merkle.Join(dir, name)))
			}
		}); err != nil {
			return nil, err
		}
		for i := range items {
			it := &items[i]
			it.stat(c.Folder.Root)
			if it.Ignored || c.Folder.Rules.Ignored(it.Path, it.Info.Kind == safefs.Dir) {
				continue
			}
			c.count(it)
			if it.Info.Kind == safefs.Dir || it.HasBelow {
				dirs = append(dirs, it.Path)
			}
			switch {
			case c.differs(*it) != nil:
				differ = append(differ, *it)
			case it.Entry.Live() && it.Entry.Kind == merkle.File:
				files = append(files, *it)
			}
		}
	}
	if err := c.settle(differ); err != nil {
		return nil, err
	}
	for _, it := range files {
		if err := c.file(it); err != nil {
			return nil, err
		}
	}
	return dirs, c.progress()
}

func (c *checker) count(it *Item) {
	switch it.Info.Kind {
	case safefs.File:
		c.sum.Files++
	case safefs.Dir:
		c.sum.Directories++
	case safefs.Symlink:
		c.sum.Symlinks++
	}
}

// settle looks again at paths that differ, after the loop has caught up. It reports those that still differ in the same
// way.
func (c *checker) settle(differ []Item) error {
	for round := 0; len(differ) > 0 && round < maxRounds; round++ {
		if err := c.catchUp(); err != nil {
			return err
		}
		var again []Item
		for _, it := range differ {
			now, settled, err := c.lookAgain(it.Path)
			if err != nil {
				return err
			}
			f := c.differs(now)
			switch {
			case !settled || f == nil:
			case now.sameAs(it):
				if err := c.found(now, f); err != nil {
					return err
				}
			default:
				again = append(again, now)
			}
		}
		differ = again
	}
	return nil
}

// catchUp waits until the loop has seen and compared all changes made in the folder so far.
func (c *checker) catchUp() error {
	if c.daemon == nil {
		return nil
	}
	if err := c.Events.Flush(c.ctx); err != nil {
		return err
	}
	return c.until(func() bool { return !c.daemon.Scanning() })
}

// lookAgain looks at one path in the loop. settled reports whether nothing is under way there. A file that is open for
// writing is not settled: a truncation may pause with the new size, the old time and no event yet. lookAgain tests for
// a writer first, so that what it sees afterwards is finished.
func (c *checker) lookAgain(path string) (it Item, settled bool, err error) {
	err = c.loop(func() {
		busy, failed := c.Folder.Root.BusyWriting(path)
		it = Recorded(c.Catalog, path)
		it.stat(c.Folder.Root)
		it.Ignored = it.Ignored || c.Catalog.Ignores(path, it.Info.Kind == safefs.Dir)
		settled = (!busy || failed != nil) && (c.daemon == nil || c.daemon.Settled(path))
	})
	return it, settled, err
}

// file checks the block list of a file that is as recorded and, if asked to, its content.
func (c *checker) file(it Item) error {
	if err := c.checkList(it); err != nil || !c.Options.Read {
		return err
	}
	for range maxRounds {
		if bad, err := c.contentDiffers(&it); !bad {
			return err
		}
		if err := c.catchUp(); err != nil {
			return err
		}
		now, settled, err := c.lookAgain(it.Path)
		if err != nil || c.differs(now) != nil || !now.Entry.Live() || now.Entry.Kind != merkle.File {
			return err // it changed since
		}
		if !settled || !now.sameAs(it) { // perhaps it was only looked at
			it = now
			continue
		}
		if bad, err := c.contentDiffers(&now); !bad {
			return err
		}
		if now.Err != nil {
			return c.found(now, &finding{"unreadable", "a readable file", now.Err.Error()})
		}
		f := &finding{"content", "content " + now.Entry.Content.String(),
			"content " + now.Content.Root().String() + ", although size and modification time are unchanged"}
		if !changecheck.Compare(now.Disk, now.Info, changecheck.Evidence{}).SameContent() { // a program has written to it, and restored its mtime
			f.what = "changed"
		}
		return c.found(now, f)
	}
	return nil
}

// contentDiffers reports whether a file cannot be read, or does not hold the synced content. An error means that the
// check itself failed.
func (c *checker) contentDiffers(it *Item) (bool, error) {
	info, list, err := c.read(it.Path)
	switch {
	case c.broken != nil:
		return false, c.broken
	case c.ctx.Err() != nil:
		return false, context.Cause(c.ctx)
	case folder.Absent(err), err == nil && !folder.SameDisk(it.Disk, info):
		return false, nil // it changed since
	}
	it.Err, it.Content = err, list
	if err != nil || list.Root() == it.Entry.Content {
		return err != nil, nil
	}
	indexes := gitsync.Indexes{Folder: c.Folder}
	return !indexes.IsRefresh(it.Path, it.Entry, &merkle.Attributes{Kind: merkle.File, Content: list.Root()}), nil
}

// read reads a file into blocks.
func (c *checker) read(path string) (info safefs.Info, list merkle.BlockList, err error) {
	f, err := c.Folder.Root.OpenFile(path)
	if err != nil {
		return info, nil, err
	}
	defer f.Close()
	list, c.buf, err = merkle.SplitFile(c.Folder.Reader(c.ctx, f, false).Counting(c.countRead), c.buf)
	if err == nil {
		info, err = c.Folder.Fstat(f)
	}
	return info, list, err
}

// countRead counts the bytes that a check reads. It fails when the check has ended.
func (c *checker) countRead(n int) error {
	c.sum.BytesRead += int64(n)
	c.broken = c.progress()
	return c.broken
}
