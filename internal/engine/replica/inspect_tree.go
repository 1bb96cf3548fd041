package replica

import (
	"context"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file lists the synced tree, page by page, for the tree command and the HTTP API.

// Tree implements control.Daemon. Each page is read in one call on the loop, so it is consistent in itself.
func (ip *inspector) Tree(ctx context.Context, q control.TreeQuery) (page control.TreePage, err error) {
	if err := catalog.CheckPath(q.Path); err != nil {
		return page, err
	}
	if q.Limit <= 0 || q.Limit > control.MaxTreePage {
		q.Limit = control.MaxTreePage
	}
	return loop.Call(ctx, ip.loop, func() (control.TreePage, error) { return ip.treePage(q) })
}

func (ip *inspector) treePage(q control.TreeQuery) (page control.TreePage, err error) {
	if q.After == "" {
		top := ip.tree.Get(q.Path)
		listed := top.Live() || ip.tree.HasLive(q.Path) || (q.Deleted && (top != nil || ip.tree.Below(q.Path) != merkle.Summary{}))
		if q.Path != "" && !listed || ip.isOnlyNotes(q.Path, top) {
			return page, fmt.Errorf("%s: nothing is synced at that path: %w", q.Path, control.ErrNotFound)
		}
		page.Entries = append(page.Entries, ip.catalog.Describe(q.Path, top))
	}
	for path, e := range ip.tree.List(merkle.Listing{Path: q.Path, After: q.After, Depth: q.Depth, Deleted: q.Deleted}) {
		if ip.isOnlyNotes(path, e) {
			continue
		}
		if len(page.Entries) >= q.Limit {
			page.More = true
			break
		}
		page.Entries = append(page.Entries, ip.catalog.Describe(path, e))
	}
	return page, nil
}

// isOnlyNotes reports whether path is a move note, or the directory that holds the notes. Users do not see these. e is
// the path's entry.
func (ip *inspector) isOnlyNotes(path string, e *merkle.Entry) bool {
	return reconcile.IsNotePath(path) && !e.Live() && !ip.tree.HasLive(path)
}
