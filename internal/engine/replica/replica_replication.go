package replica

import (
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// Package replication tracks which machines store each version, and tells the peers what this node lacks. This file
// answers its questions about this node.

// A replicationHost implements replication.Host.
type replicationHost struct{ r *Replica }

func (h replicationHost) Replaced(path string, e *merkle.Entry) bool {
	p, synced := h.r.at(path), &change{attrs: &e.Attributes}
	return p.held != nil && !p.held.sameContentAs(synced) || p.change != nil && !p.change.sameContentAs(synced)
}

func (h replicationHost) MayHaveMissed(path string) bool {
	for range h.r.notes.Notes.FromAbove(path) {
		return true
	}
	return h.r.at(path).is(inbound)
}

func (h replicationHost) Paths() pathview.View { return &h.r.paths }

func (h replicationHost) Joining() bool { return h.r.newcomer.Active() }

func (h replicationHost) LeavesOut(path string, isDir bool) bool {
	return h.r.rules.Ignored(path, isDir) || h.r.catalog.LeavesOut(path, isDir)
}

func (h replicationHost) CannotApply(path string) bool {
	p := h.r.at(path)
	stuck := p.is(troubled) && p.first() != nil && p.first().failed()
	return h.r.waits.Lasts(path) || stuck || p.held.fact() == reconcile.HeldForApproval || h.r.paths.heldAbove(path)
}

func (h replicationHost) Selective() bool {
	return h.r.o.Lazy || h.r.rules.HasOwn() || !h.r.rules.Selection().IsZero() || len(h.r.catalog.Withheld()) > 0
}

func (h replicationHost) NearlyFull() bool { return h.r.reservations.Below(session.RoomForInline) }

func (h replicationHost) InUse() []string { return h.r.waits.Files() }

func (h replicationHost) WasOnlyRead(path string) bool { return h.r.wasOnlyRead(path) }

func (h replicationHost) Verifying() bool { return h.r.uncertain() || h.r.reread.Len(reread.Boot) > 0 }

func (h replicationHost) Download(path string) {
	if h.r.isNotDownloaded(path) {
		h.r.mountView.addDemand(path).guessed = false
	}
}
