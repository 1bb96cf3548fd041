package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/lock/readonly"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// RunAlone opens the index of a folder on which no daemon runs, and checks both. The caller has claimed the folder.
func RunAlone(ctx context.Context, q Request) (err error) {
	if err := readonly.New(q.Folder, nil, nil, nil, q.Log).Load(); err != nil { // so that protected files show their own modes
		return err
	}
	q.Catalog = catalog.New(catalog.Options{Rules: q.Folder.Rules, LeftBehind: func(dir string) bool {
		return q.Catalog.LastDisk(dir).Kind == merkle.Dir && !q.Catalog.Tree.Get(dir).Live()
	}})
	c := &checker{Request: q, ctx: ctx, begun: time.Now()}
	c.left, c.held = make(map[string][]index.Intent), make(map[string]bool)
	c.loop = func(f func()) error { f(); return context.Cause(ctx) }
	readable, err := c.openAlone()
	if c.index != nil {
		defer func() { err = errors.Join(err, c.index.Close()) }()
	}
	if err != nil {
		return err
	}
	if !readable {
		return c.Report(control.CheckReport{Summary: &c.sum})
	}
	if err := c.checkFolder(); err != nil {
		return err
	}
	return c.index.Commit(c.fixes, nil)
}

// openAlone reads the index and the log of swaps. readable reports whether there is anything to compare the folder
// with.
func (c *checker) openAlone() (readable bool, err error) {
	name := c.Folder.IndexPath()
	open := index.OpenReadOnly
	if _, err := os.Stat(name); err == nil && c.Options.Repair {
		open = index.Open
	}
	x, err := open(name)
	if err == nil {
		c.index = x
		err = c.loadAlone()
	}
	switch {
	case errors.Is(err, index.ErrDamaged):
		return false, c.indexLost(name, err)
	case errors.Is(err, fs.ErrNotExist):
		return false, fmt.Errorf("%s has no index: start the daemon on it first: %w", c.Folder.Root.Name(), err)
	case errors.Is(err, index.ErrInUse):
		return false, fmt.Errorf("folder %s is in use by another resonate: %w", c.Folder.Root.Name(), err)
	}
	return err == nil, err
}

// loadAlone loads the records, and reports those that cannot be read.
func (c *checker) loadAlone() error {
	flaws, err := c.index.Verify(func(path string, rec index.Record, _ merkle.BlockList) error {
		if c.Catalog.Load(path, rec); rec.Held {
			c.held[path] = true
		}
		return context.Cause(c.ctx)
	})
	if err != nil {
		return err
	}
	intents, err := index.ReadIntents(filepath.Join(c.Folder.State, "intents"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, i := range intents {
		c.left[i.Path] = append(c.left[i.Path], i)
		if intent.KindOf(i).IsMove() {
			c.moved = append(c.moved, i.From, i.Path)
		}
		if i.Kept != "" {
			c.copies = append(c.copies, i.Kept)
		}
	}
	return c.flaws(flaws)
}

// indexLost reports an index of which nothing can be read, and sets it aside.
func (c *checker) indexLost(name string, cause error) error {
	d := &control.Difference{What: "index", Expected: "a readable index", Found: cause.Error()}
	if c.Options.Repair {
		if c.index != nil {
			c.index.Close()
		}
		if err := catalog.SetAside(name, cause, c.Log); err != nil {
			return err
		}
		d.Repair, d.Repaired = "set aside: the next start rebuilds it by a scan, and merges with the peers; no files are deleted", true
	}
	return c.reportDifference(d)
}
