// Package recent finds edits in the files that have changed most recently, between the polls of a large folder.
//
// It looks only at edits in place. A missing or replaced file may be one half of a rename, whose other half only a scan
// can find.
package recent

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/merkle"
)

const (
	most     = 1000 // files are checked
	listStep = 4096 // entries are looked at in one turn of the loop
)

// A Checker checks the recent files of one folder.
type Checker struct {
	Folder  *folder.Folder
	Catalog *catalog.Catalog
	Loop    *loop.Loop
	Edited  func(path string) // is called on the loop

	busy atomic.Bool
}

// Check starts a check of the files for which polled is true, unless one is under way. It does not block, and may be
// called from any goroutine.
func (c *Checker) Check(polled func(path string) bool) {
	c.Loop.TryPost(func() {
		if c.Catalog.Scanned() && !c.busy.Swap(true) {
			c.Loop.Go(func() {
				defer c.busy.Store(false)
				c.check(c.Loop.Context(), polled)
			})
		}
	})
}

func (c *Checker) check(ctx context.Context, polled func(string) bool) {
	for _, f := range c.newest(ctx, polled) {
		if ctx.Err() != nil {
			return
		}
		if info, err := c.Folder.Root.Lstat(f.path); err == nil && info.Inode == f.inode && (info.MTime != f.mtime || info.Size != f.size) {
			c.Loop.Post(func() { c.Edited(f.path) })
		}
	}
}

// A file has the facts of its record.
type file struct {
	path        string
	inode       uint64
	mtime, size int64
}

// newest returns the polled files on this disk that have changed last, the newest first.
func (c *Checker) newest(ctx context.Context, polled func(string) bool) (files []file) {
	after, before := int64(0), time.Now().Add(24*time.Hour).UnixNano() // a later time is from a wrong clock
	trim := func() {
		if slices.SortFunc(files, func(a, b file) int { return cmp.Compare(b.mtime, a.mtime) }); len(files) > most {
			files, after = files[:most], files[most-1].mtime
		}
	}
	consider := func(path string, e *merkle.Entry) {
		if e.Kind != merkle.File || e.MTime <= after || e.MTime >= before || !polled(path) {
			return
		}
		if d := c.Catalog.CurrentDisk(path); d.Kind == merkle.File {
			files = append(files, file{path, d.Inode, d.MTime, d.Size})
		}
	}
	for part, more := new(merkle.Listing), true; more; trim() {
		more, _ = c.Catalog.ListPage(ctx, part, listStep, consider) // it fails only when the loop ends
	}
	return files
}
