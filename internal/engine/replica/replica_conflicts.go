package replica

import (
	"slices"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/merge/conflicts"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file connects package conflicts, which lists and resolves conflicts for the user, to the replica.

// A resolver gives a Replica the methods of control.Resolver.
type resolver = conflicts.Resolver

// A conflictsHost implements conflicts.Host.
type conflictsHost struct{ r *Replica }

func (h conflictsHost) Paths() pathview.View            { return &h.r.paths }
func (h conflictsHost) Replace(temp, path string) error { return h.r.applier.putBack(temp, path) }
func (h conflictsHost) CheckClosed(path string) error {
	return h.r.mountView.probe().CheckForUser(path)
}

// Splits returns the files at and below top that a rename has left under two names. It leaves out a journal that has
// followed its database to a conflict copy, because that is part of the database's conflict.
func (h conflictsHost) Splits(top string) []reconcile.Split {
	return slices.DeleteFunc(h.r.splits.Below(top), func(s reconcile.Split) bool {
		_, isCopy := reconcile.ParseCopy(s.New)
		return isCopy && h.r.backlog.databaseOf(s.New) != ""
	})
}

func (h conflictsHost) KeepBoth(s reconcile.Split) error {
	h.r.splits.Keep(s.Old)
	h.r.publisher.publishNotices()
	if s.New == "" {
		return h.r.catalog.WriteAhead()
	}
	return h.r.notes.KeepBoth(s)
}

func (h conflictsHost) NodeName(short string) string {
	for _, m := range h.r.Members().List() {
		if n := merkle.NodeID(m.ID); n.Short() == short {
			return h.r.sessions.MemberName(n)
		}
	}
	return ""
}

// Decided scans a path that the user's resolution has changed. The change is deliberate, so it counts neither as a
// stale save nor as part of a burst.
func (h conflictsHost) Decided(path string) {
	r := h.r
	r.editors.Chosen(path)
	r.scanner.scanPath(path, changecheck.ByEvent)
	r.approvals.triageFound()
	if c := r.at(path).change; c != nil {
		c.burstChecked = true
	}
	if r.at(path).hashing != nil {
		r.paths.mark(path, approved)
	}
}
