package replica

import (
	"iter"
	"slices"
	"time"

	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/syncproto"
)

// A gitHost is a replica as package gitsync needs it.
type gitHost struct{ conflictsHost }

func (h gitHost) Unread(covers func(string) bool) bool {
	return !h.r.catalog.Scanned() || h.r.paths.any(beingRead, covers)
}

func (h gitHost) Unsettled(covers func(string) bool) bool {
	return h.r.busy(scanning|comparing) || h.r.busyAt(flowing, covers) || h.r.sessions.AwaitsVersions(time.Now())
}

func (h gitHost) Deleting(path string) bool {
	return slices.ContainsFunc(h.r.at(path).incoming, func(in *incoming) bool { return !in.theirs.Live() })
}

func (h gitHost) Early(path string) bool {
	queue := h.r.at(path).incoming
	return len(queue) > 0 && queue[0].order.Waits()
}

func (h gitHost) Unsent(e *merkle.Entry) bool { return h.r.lineage.Unsent(e) }

func (h gitHost) Changes() iter.Seq2[string, *merkle.Attributes] {
	return func(yield func(string, *merkle.Attributes) bool) {
		for path, c := range h.r.paths.changes() {
			if !yield(path, c.attrs) {
				return
			}
		}
		for path, held := range h.r.paths.holds() {
			if !yield(path, held.attrs) {
				return
			}
		}
	}
}

func (h gitHost) UndoHeld(deletes func(string) bool) {
	var paths []string
	for path, held := range h.r.paths.holds() {
		if held.ofBurst() && held.attrs == nil && deletes(path) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	for _, path := range paths {
		h.r.reinstate(path)
		h.r.loop.WakeIn(0)
	}
}

// gitJoined tells package gitsync what a peer has at the start of a session. A store shows another head each time.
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

// sender returns the peer that has announced a version first. ok is false if none has.
func (in *incoming) sender() (s reconcile.Sender, ok bool) {
	if len(in.from) == 0 {
		return s, false
	}
	return reconcile.Sender{Author: in.theirs.Version.Author, Peer: in.from[0].ID, Seen: in.from[0].Seen}, true
}

// beforeGitChange protects a git repository from the effects of a step that puts a peer's version in place.
func (r *Replica) beforeGitChange(in *incoming, s reconcile.Step) error {
	if s.Do != reconcile.DoPut && s.Do != reconcile.DoPack {
		return nil
	}
	if r.at(in.path).held.ofCopy() {
		if err := r.git.BeforeRestore(in.path, in.content.Temp(), r.backups.Mismatch.Restored); err != nil {
			return err
		}
	}
	if from, ok := in.sender(); ok {
		return r.git.BeforePut(in.path, in.content.Temp(), in.theirs, from)
	}
	return nil
}

// deletesInGit reports whether op is a recursive deletion in a git directory. Each file then needs its own decision.
func (op *treeOp) deletesInGit() bool {
	u, _ := unit.InRepository(op.from)
	return u.Kind == unit.Git && op.to == ""
}

// movesInGit reports whether op is a move to a file that has to wait for git objects, such as a ref.
func (op *treeOp) movesInGit() bool { return isGitPointer(op.to) }

func isGitPointer(path string) bool {
	_, role := unit.InRepository(path)
	return role == unit.Pointer
}
