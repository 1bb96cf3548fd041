package replica

import (
	"iter"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file publishes the files of a unit in a safe order. A git ref must not reach a peer before its objects, and a
// database and its journal must go together. Package unitorder has the rules, and its Outbox keeps the waits.

// awaitsRepository reports whether c, such as the change of a ref, waits for other changes in its git repository.
func (o *publishPass) awaitsRepository(c *change) bool {
	pb := o.pb
	u, role := appfiles.InRepository(c.path)
	rank := role.Rank(c.attrs == nil)
	if !rank.Follows() || c.ofCommand || c.attrs != nil && c.attrs.Kind == merkle.Dir {
		return false
	}
	if c.attrs == nil && pb.makesOrRemovesDir(u.Root) { // The whole repository is being deleted.
		return false
	}
	waits := pb.outbox.AwaitsWrites(&c.order, u, rank, o.now)
	o.inUnits = o.inUnits || waits
	return waits
}

// pausesWithDatabase reports whether c writes the journal of a database whose events the watcher is delaying. The
// journal then waits too. The two are published together, so each commit's journal would otherwise end the delay.
func (pb *publisher) pausesWithDatabase(c *change) bool {
	u, role := pb.backlog.unitOf(c.path)
	return role == appfiles.Journal && c.attrs != nil && !c.ofCommand && !pb.at(u.Root).is(changedHere|beingRead) &&
		slices.Contains(pb.events.Pausing(), u.Root)
}

// withholdDatabases returns list without the files of each database that has another file which is not ready. It puts
// those changes back into the path table. A database under a lock of the mount is exempt, because there the program's
// own locks and syncs decide when it is published.
func (o *publishPass) withholdDatabases(list []cleared) []cleared {
	pb := o.pb
	paths := sync.OnceValue(func() map[string]bool {
		all := make(map[string]bool, len(list))
		for _, c := range list {
			all[c.path] = true
		}
		return all
	})
	along := func(path string) bool { return paths()[path] }
	waiting := make(map[*change]bool)
	for _, c := range list {
		u, role := pb.backlog.unitOf(c.path)
		if u.Kind != appfiles.SQLite || role == appfiles.Other {
			continue
		}
		if inMount, _ := pb.mountLocks.Covers(c.path); !inMount && pb.outbox.AwaitsDatabase(&c.order, u, along, o.now) {
			pb.paths.setChange(c.path, c.change)
			c.setWait(reconcile.Wait{For: reconcile.ForUnit, Path: c.order.Awaited})
			waiting[c.change], o.inUnits = true, true
		}
	}
	return slices.DeleteFunc(list, func(c cleared) bool { return waiting[c.change] })
}

// unitChanges lets unitorder.Outbox, which orders the files of repositories and databases, query the pending local
// changes.
type unitChanges struct{ pb *publisher }

func (h unitChanges) Find(found func()) {
	pb := h.pb
	inRepository := func(dir string) bool {
		u, _ := appfiles.InRepository(dir + "/")
		return u.Kind == appfiles.Git
	}
	pb.events.Watch() // Git may have written more objects in directories that the scan has passed.
	pb.loop.Go(func() {
		if err := pb.watcher.SyncDirs(pb.ctx, inRepository); err != nil {
			pb.log.Debug("publishing a repository before all events have arrived", "cause", err)
		}
		allFound := func() bool { return pb.catalog.Scanned() && !pb.scanner.eventsMissing() }
		if pb.loop.AwaitEvery(pb.ctx, time.Second, allFound) == nil {
			pb.loop.Post(found)
		}
	})
}

func (h unitChanges) Writes() iter.Seq[string] {
	return func(yield func(string) bool) {
		for path, c := range h.pb.paths.changes() {
			// A file that replaces a directory waits for the deletions below it.
			if c.attrs != nil && !h.pb.makesOrRemovesDir(path) && !yield(path) {
				return
			}
		}
		for path, reading := range h.pb.paths.hashings() {
			if !h.pb.tree.Get(path).IsDir() && !yield(path) {
				return
			}
			for _, f := range reading.unread() {
				if !yield(f.path) {
					return
				}
			}
		}
	}
}

func (h unitChanges) State(path string) unitorder.State {
	switch p := h.pb.at(path); {
	case p.is(beingRead), h.pb.paths.inUnreadDir(path):
		return unitorder.Reading
	case p.change == nil:
		return unitorder.Settled
	case p.change.attrs == nil:
		return unitorder.Deleted
	}
	return unitorder.Written
}

func (h unitChanges) Check(path string) {
	pb := h.pb
	recorded := pb.catalog.CurrentDisk(path)
	info, err := pb.root.Lstat(path)
	differs := err == nil && !folder.SameDisk(recorded, info) || folder.Absent(err) && recorded.Kind != 0
	if differs && !pb.at(path).is(onHold|troubled) {
		pb.scanner.scanPath(path, changecheck.ByEvent)
	}
	if pb.at(path).is(changedHere) {
		pb.loop.WakeIn(0)
	}
}
