// Package browse lists and searches the synced files of a folder for people. It keeps no index: each request reads the
// names from the tree, a few directories in each turn of the loop, and matches and sorts them outside it.
package browse

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/text/namesearch"
)

// namesPerTurn is after how many names the next directory waits for another turn of the loop.
const namesPerTurn = 8192

// A Browser lists and searches the files of a folder. It is safe for concurrent use.
type Browser struct {
	Catalog   *catalog.Catalog
	OnLoop    func(context.Context, func()) error // runs a function on the goroutine that owns Catalog
	Selection func() ignore.Selection
}

type item struct {
	dir, name string
	isDir     bool
	key       []byte // of its name
}

func (it item) path() string { return merkle.Join(it.dir, it.name) }

func inOrder(a, b item) int {
	switch {
	case a.isDir && !b.isDir:
		return -1
	case b.isDir && !a.isDir:
		return 1
	case !bytes.Equal(a.key, b.key):
		return bytes.Compare(a.key, b.key)
	}
	return cmp.Or(strings.Compare(a.dir, b.dir), strings.Compare(a.name, b.name))
}

// A ranking keeps the first of many items, without sorting them all.
type ranking struct {
	size  int
	items []item
	full  bool // the first size items are in order
}

// add copies the key of an item that it keeps.
func (r *ranking) add(it item) {
	if r.full && inOrder(it, r.items[r.size-1]) > 0 {
		return
	}
	it.key = slices.Clone(it.key)
	if r.items = append(r.items, it); len(r.items)/2 > r.size {
		r.trim()
	}
}

func (r *ranking) trim() {
	slices.SortFunc(r.items, inOrder)
	if r.full = len(r.items) >= r.size; r.full {
		r.items = r.items[:r.size]
	}
}

// Browse implements control.Daemon.
func (b Browser) Browse(ctx context.Context, q control.BrowseQuery) (page control.BrowsePage, err error) {
	if err := catalog.CheckPath(q.Path); err != nil {
		return page, err
	}
	if q.Limit <= 0 || q.Limit > control.MaxTreePage {
		q.Limit = control.MaxTreePage
	}
	q.Offset = min(max(q.Offset, 0), math.MaxInt-q.Limit)
	found, total, err := b.find(ctx, q)
	if err != nil {
		return page, err
	}
	if page.Total, page.Offset = total, q.Offset; page.Offset >= page.Total {
		page.Offset = max(page.Total-1, 0) / q.Limit * q.Limit
	}
	var rows []control.BrowseRow
	var exists bool
	if err := b.OnLoop(ctx, func() {
		rows, exists = b.describe(found[page.Offset:]), b.exists(q.Path)
	}); err != nil {
		return page, err
	}
	if !exists {
		return page, fmt.Errorf("%s: nothing is synced at that path: %w", q.Path, control.ErrNotFound)
	}
	page.Rows = rows
	return page, nil
}

// find counts all that q asks for, and returns it in order, up to the end of the page.
func (b Browser) find(ctx context.Context, q control.BrowseQuery) (found []item, total int, err error) {
	words, inPaths := namesearch.Parse(q.Search), strings.Contains(q.Search, "/")
	first := ranking{size: q.Offset + q.Limit}
	var some []listing
	var folded namesearch.Folded
	var key []byte
	for dirs := []string{q.Path}; len(dirs) > 0; {
		if err := b.OnLoop(ctx, func() { some, dirs = b.read(dirs) }); err != nil {
			return nil, 0, err
		}
		for it := range itemsOf(some) {
			if it.isDir && q.Search != "" {
				dirs = append(dirs, it.path())
			}
			folded = namesearch.Fold(folded[:0], it.name)
			if inPaths && words.Matches(it.path()) || !inPaths && folded.Contains(words) {
				key = folded.AppendKey(key[:0])
				it.key = key
				first.add(it)
				total++
			}
		}
	}
	first.trim()
	return first.items, total, nil
}

// A listing is the names in a directory.
type listing struct {
	dir         string
	dirs, files []string
}

// read lists the first of some directories, and returns the others.
func (b Browser) read(dirs []string) (some []listing, rest []string) {
	for names := 0; len(dirs) > 0 && names < namesPerTurn; dirs = dirs[1:] {
		l := listing{dir: dirs[0]}
		for name, isDir := range b.Catalog.Tree.LiveNames(l.dir) {
			if names++; isDir {
				l.dirs = append(l.dirs, name)
			} else {
				l.files = append(l.files, name)
			}
		}
		some = append(some, l)
	}
	return some, dirs
}

func itemsOf(some []listing) iter.Seq[item] {
	return func(yield func(item) bool) {
		for _, l := range some {
			for i, name := range slices.Concat(l.dirs, l.files) {
				if !yield(item{dir: l.dir, name: name, isDir: i < len(l.dirs)}) {
					return
				}
			}
		}
	}
}

func (b Browser) exists(path string) bool {
	return path == "" || b.Catalog.Tree.Get(path).Live() || b.Catalog.Tree.HasLive(path)
}

// describe returns the rows of those items that still exist.
func (b Browser) describe(items []item) (rows []control.BrowseRow) {
	selection := b.Selection()
	for _, it := range items {
		path := it.path()
		if !b.exists(path) {
			continue
		}
		state := control.DirSelected
		if selection.LeavesOut(path, it.isDir) {
			state = control.DirUnselected
		} else if selection.Mixed(path) {
			state = control.DirPartly
		}
		rows = append(rows, control.BrowseRow{Entry: b.Catalog.Describe(path, b.Catalog.Tree.Get(path)), Selection: state})
	}
	return rows
}
