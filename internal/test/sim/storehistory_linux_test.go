package sim

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"

	"resonate/internal/node/storesync"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// restoreAll has the user of the last node restore each version that the store lists. If objects were spoiled, that
// user first checks the store.
func (b *bucket) restoreAll() {
	c, n := b.c, b.c.nodes[len(b.c.nodes)-1]
	n.takeTurn(false)
	err := n.withStore(func(s *storesync.Store, ctx context.Context) error {
		if b.spoiled {
			if _, err := s.Check(ctx, nil); err != nil {
				return err
			}
			_ = s.Sync(ctx) // its head names the damage
		}
		return nil
	})
	c.must(err)
	d := n.daemon
	d.on(func() { err = n.restoreListed(d) })
	if err != nil {
		c.fail("unrestorable", "%s: %v", n.name, err)
	}
}

func (n *node) restoreListed(d *daemon) error {
	n.c.bucket.frozen = true // no collection drops a version between the list and its restore
	defer func() { n.c.bucket.frozen = false }()
	listed, err := d.replica.AllHistory(d.ctx, "")
	if err != nil {
		return err
	}
	reader, _, err := d.storeHistory(d.ctx)
	if err != nil {
		return err
	}
	records, _ := reader.Versions()
	for _, v := range listed.Versions {
		if v.Peer != "the store" {
			continue
		}
		n.c.note("    %s restores %s of %v", n.name, v.Path, v.Time)
		n.clearWayTo(v.Path)
		restored, err := d.replica.Restore(d.ctx, v.Path, v.Time)
		if err != nil {
			return fmt.Errorf("restore %s of %v: %w", v.Path, v.Time, err)
		}
		isRestored := func(r storehistory.Version) bool {
			return r.Path == v.Path && r.Until.Equal(v.Time) && n.hasEntry(v.Path, r.Entry)
		}
		if !slices.ContainsFunc(records, isRestored) {
			return fmt.Errorf("the restore of %+v has brought another version: %+v", v.HistoryVersion, restored)
		}
	}
	return nil
}

// clearWayTo removes a directory at a path, and whatever above it is no directory.
func (n *node) clearWayTo(file string) {
	var way []string
	for p := file; p != "."; p = path.Dir(p) {
		way = append(way, p)
	}
	for _, p := range slices.Backward(way) {
		if info, err := os.Lstat(n.abs(p)); err == nil && info.IsDir() == (p == file) {
			n.c.must(os.RemoveAll(n.abs(p)))
		}
	}
}

func (n *node) hasEntry(file string, e *merkle.Entry) bool {
	if e.Kind == merkle.Symlink {
		target, _ := os.Readlink(n.abs(file))
		return target == e.Target
	}
	data, err := os.ReadFile(n.abs(file))
	return err == nil && merkle.BlocksIn(data).Root() == e.Content
}
