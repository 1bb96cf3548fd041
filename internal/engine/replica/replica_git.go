package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/state/pathview"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file connects package gitsync, which keeps synced git repositories consistent, to the replica.

// A gitHost implements gitsync.Host.
type gitHost struct{ conflictsHost }

func (h gitHost) Unread(covers func(string) bool) bool {
	return !h.r.catalog.Scanned() || h.r.paths.any(beingRead, covers)
}

func (h gitHost) Unsettled(covers func(string) bool) bool {
	return h.r.backlog.busy(scanning|comparing) || h.r.backlog.busyAt(flowing|reconcile.Unpacking, covers) || h.r.sessions.AwaitsVersions(time.Now())
}

func (h gitHost) Paths() pathview.View { return &h.r.paths }

func (h gitHost) Early(path string) bool {
	queue := h.r.at(path).incoming
	return len(queue) > 0 && queue[0].order.Waits()
}

func (h gitHost) Unsent(e *merkle.Entry) bool { return h.r.lostVersions.Unsent(e) }

func (h gitHost) UndoHeld(deletes func(string) bool) {
	var paths []string
	for path, held := range h.r.paths.holds() {
		if held.ofBurst() && held.attrs == nil && deletes(path) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	for _, path := range paths {
		h.r.backlog.reinstate(path)
		h.r.loop.WakeIn(0)
	}
}

// gitJoined tells package gitsync what a peer has seen at the start of a session. It skips a store, which presents a
// different machine's snapshot each time.
func (r *Replica) gitJoined(p *peer, hello *syncproto.Hello) {
	if r.sessions.IsStore(p.ID) {
		return
	}
	var seen merkle.Vector
	for _, k := range hello.Members {
		if k.Node == p.ID {
			seen = k.Seen
		}
	}
	r.git.Joined(p.ID, seen, r.members[p.ID], hello.Highest)
}

// GivesUp handles a peer's request for a git index that git has refreshed here, so that the file no longer has the
// synced bytes. It returns true, and has the file read again and published as it is. For any other file it returns
// false.
func (h blocksHost) GivesUp(to *peer, file string) bool {
	if !h.r.git.Withdraws(file) {
		return false
	}
	to.NoteMissed(file)
	h.ReadAgain(file)
	return true
}
