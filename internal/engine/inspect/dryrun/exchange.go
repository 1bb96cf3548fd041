package dryrun

import (
	"bytes"
	"slices"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/structured"
)

// This file gathers the facts of a path for reconcile.Next, and takes its steps in memory.

// Why a version cannot be applied.
const (
	noContent  = "the other folder does not have the content of its version"
	inTheWay   = "an ignored file is in the way"
	newerKind  = "a newer version of resonate created it"
	heldAbove  = "a change of a directory above it is held"
	notListed  = "a directory above it cannot be read"
	unreadable = "it cannot be read"
)

// exchange lets each side take the other's version of a path. A side that cannot merge two texts asks the other first.
func (p *pass) exchange(r *row) {
	for _, asks := range []bool{true, false} {
		for _, s := range p.sides {
			p.receive(r, s, asks)
		}
	}
	for _, s := range p.sides {
		if me := &r.at[s.index]; me.Entry.Live() && (me.Lacking || me.Held == HeldUndo) {
			p.advance(r, s, p.facts(r, s, reconcile.Incoming{Entry: me.Entry, Own: true}))
		}
	}
}

// receive handles what the peer of s has at a path.
func (p *pass) receive(r *row, s *side, asks bool) {
	mine, theirs, v := r.at[s.index].Entry, r.at[s.peer.index].Entry, s.views
	incoming := reconcile.Incoming{Entry: theirs}
	switch {
	case s.Mode == modeSend, merkle.SameEntry(mine, theirs):
		return
	case theirs != nil:
	case mine.Live() && reconcile.Forgotten(r.path, mine, r.parent != nil && !r.parent.at[s.peer.index].Entry.Live(), v.Seen, v.PeerSeen, v.Horizon):
		incoming = reconcile.Incoming{Entry: mine, Forgotten: true}
	default:
		return
	}
	f := p.facts(r, s, incoming)
	f.LocalState.Conflict.Authors.Due = asks
	if rebasesMetadata(r, s, f) && p.rebase(r, s, f, f.Plan()) {
		return
	}
	if lockOrderDecides(r, f) {
		if asks {
			return // the peer may combine the two
		}
		r.unknown = "one side changed its content and the other its metadata; the order of their locks decides"
	}
	p.advance(r, s, f)
}

// lockOrderDecides reports whether a change of metadata meets another content, and the pass is about to publish one of
// them. Its fencing token may then make it win, and no listing has that token.
func lockOrderDecides(r *row, f reconcile.Facts) bool {
	mine, theirs := f.LocalState.Synced, f.Incoming.Entry
	if !isFile(attributesOf(mine)) || !isFile(attributesOf(theirs)) || f.LocalState.Ignored || f.Held != reconcile.NotHeld {
		return false
	}
	published := r.at[0].Edited && r.at[0].Held == "" || r.at[1].Edited && r.at[1].Held == ""
	return published && reconcile.Concurrent(mine, theirs) && !merkle.SameContent(mine, theirs) && f.Plan().Copy == nil
}

// rebasesMetadata reports whether a local change meets a peer's version under its lock, and one of the two changes only
// metadata. The result then has both changes.
func rebasesMetadata(r *row, s *side, f reconcile.Facts) bool {
	me, theirs, base := &r.at[s.index], f.Incoming.Entry, f.LocalState.Conflict.Base
	if !me.Edited || me.Held != "" || base == nil || !f.LocalState.Merges || f.LocalState.Ignored || !reconcile.Concurrent(me.Entry, theirs) {
		return false
	}
	return reconcile.ChangesOnlyMetadata(base, theirs) || reconcile.ChangesOnlyMetadata(base, me.Entry) && s.canGet(r, theirs)
}

// facts returns the facts of a path with an incoming version. All that takes only time has happened: contents are
// fetched, locks are granted, and directories exist.
func (p *pass) facts(r *row, s *side, incoming reconcile.Incoming) reconcile.Facts {
	me, theirs, v := &r.at[s.index], incoming.Entry, s.views
	mine := me.Entry
	incoming.Fetched = true
	f := reconcile.Facts{
		Path: r.path, Held: me.Held.fact(), Incoming: incoming, Examined: true,
		Node: reconcile.Node{Policy: s.Node.Policy, Locks: reconcile.LocksGranted, Burst: reconcile.Go, Connected: true},
		LocalState: reconcile.LocalState{
			Synced: mine, DirReady: true, Merges: s.isTwoWay(),
			Ignored: s.ignores(r, theirs), Refused: s.refuses(r), Unstorable: me.Refused,
		},
	}
	place := &f.LocalState
	if mine.Live() && !me.Lacking && !me.Refused {
		place.OnDisk = mine.Kind
	}
	place.LocalWork = me.Held == HeldLocal && reconcile.IsLocalWork(r.path, mine, me.Found)
	orphan := r.parent != nil && !r.parent.at[s.index].Entry.Live()
	place.Unwanted = mine.Live() && place.OnDisk == 0 && (orphan || s.ignores(r, mine))
	if !incoming.Own && !incoming.Forgotten {
		place.DeletedEverywhere = reconcile.Obsolete(r.path, mine, theirs, orphan, v.Seen, v.Horizon, slices.Values([]merkle.Vector{v.PeerSeen}))
		place.Forked = me.Unsent && mine.Live() && reconcile.Forked(s.Node.ID, mine, theirs, s.Node.Lost)
		place.GitNeeds = s.gitNeeds(f)
		place.Resolved = !me.Unsent && v.Resolved(r.path, mine, theirs)
	}
	if mine.Live() && len(me.Bases) > 0 {
		place.Conflict.Base = reconcile.Base(append(slices.Clip(me.Bases), mine), theirs)
	}
	return f
}

// advance takes the steps that follow from the facts of a path.
func (p *pass) advance(r *row, s *side, f reconcile.Facts) {
	me, theirs := &r.at[s.index], f.Incoming.Entry
	step := reconcile.Next(f)
	switch step.Do {
	case reconcile.DoRefuse:
		me.blocked = newerKind
	case reconcile.DoUpdateTree:
		p.enter(me, step.Plan.Entry)
	case reconcile.DoSkip:
		p.skip(r, s, step.Plan.LeftToOthers(theirs).Entry)
	case reconcile.DoStoreOffDisk:
		me.Refused, me.Lacking = true, false
		p.enter(me, step.Plan.Entry)
	case reconcile.DoRepublish:
		p.enter(me, reconcile.Keep(me.Entry, theirs, s.author()))
	case reconcile.DoDelete:
		p.deleteForgotten(r, s)
	case reconcile.DoRestore:
		if !f.Incoming.Own && p.put(r, s, me.Entry) {
			p.advance(r, s, p.facts(r, s, f.Incoming))
		}
	case reconcile.DoLockForMerge:
		// A version that only a clone's stamps put in conflict is no concurrent version under the lock.
		competing := reconcile.Merge(r.path, me.Entry, theirs).Copy != nil || reconcile.Combines(f.LocalState.Conflict.Base, me.Entry, theirs)
		if !competing || !p.rebase(r, s, f, step.Plan) {
			f.Incoming.Unmerged = true
			p.advance(r, s, f)
		}
	case reconcile.DoPut:
		p.apply(r, s, theirs, step.Plan)
	}
}

// enter makes e the entry of a place, unless it is nil.
func (p *pass) enter(me *folderPath, e *merkle.Entry) {
	if e == nil || merkle.SameEntry(e, me.Entry) {
		return
	}
	me.Unsent = me.Unsent && merkle.SameContent(e, me.Entry)
	me.Entry, me.blocked, p.moved = e, "", true
}

// skip is enter for an ignored path, which stays on disk as it is.
func (p *pass) skip(r *row, s *side, e *merkle.Entry) {
	if e == nil {
		return
	}
	if s.racesWithRules(r, e) {
		r.unknown = "new ignore rules match it, but it may be synced before they arrive"
	}
	me := &r.at[s.index]
	me.Ignored, me.Held = true, ""
	me.Lacking = e.Live() && (me.Lacking || !sameContent(attributesOf(me.Entry), attributesOf(e)))
	p.enter(me, e)
}

// deleteForgotten deletes a version that the peer has deleted long ago. One that was never sent only seems so.
func (p *pass) deleteForgotten(r *row, s *side) {
	me := &r.at[s.index]
	switch deleted := reconcile.Publish(me.Entry, nil, s.author()); {
	case me.Unsent:
		p.enter(me, reconcile.Keep(me.Entry, me.Entry, s.author()))
	case s.ignores(r, deleted):
		p.skip(r, s, deleted)
	default:
		p.put(r, s, deleted)
	}
}

// apply carries out a plan that changes the disk.
func (p *pass) apply(r *row, s *side, theirs *merkle.Entry, plan reconcile.Plan) {
	me := &r.at[s.index]
	switch {
	case plan.Copy == nil:
		p.put(r, s, plan.Entry)
	case plan.Copy != theirs && me.Held != "": // the loser is not on this disk: a node that has it makes the copy
		p.put(r, s, theirs)
	case plan.Copy != theirs:
		copied := p.put(r, s, plan.Entry)
		r.conflict = r.conflict || copied
	case !s.canGet(r, theirs):
		me.blocked = noContent
	default:
		r.conflict = true
		p.enter(me, plan.Entry)
	}
}

// canGet reports whether s has the content of e, or gets it from its peer.
func (s *side) canGet(r *row, e *merkle.Entry) bool {
	me, other := &r.at[s.index], &r.at[s.peer.index]
	if e.Kind != merkle.File || e.Size == 0 || sameContent(me.Found, &e.Attributes) {
		return true
	}
	if other.Ignored {
		return false
	}
	if other.Refused {
		return merkle.SameContent(other.Entry, e)
	}
	return sameContent(other.Found, &e.Attributes)
}

// put replaces what is on disk at a path by e, and reports whether that is possible.
func (p *pass) put(r *row, s *side, e *merkle.Entry) bool {
	me := &r.at[s.index]
	switch {
	case me.Problem != "" && !(isDir(me.Found) && e.IsDir()):
		me.blocked = unreadable
	case me.Ignored && me.Found != nil && e.Live():
		me.blocked = inTheWay
	case me.Ignored && me.Found != nil: // there is nothing to delete
		p.enter(me, e)
		return true
	case !s.canGet(r, e) && r.at[s.peer.index].Ignored && !r.at[s.peer.index].Lacking: // the peer withholds it
		return false
	case !s.canGet(r, e):
		me.blocked = noContent
	default:
		me.blocked = p.makeWay(r.parent, s, e.Live())
	}
	if me.blocked != "" {
		return false
	}
	if isDir(me.Found) && me.Held == HeldLocal && !me.Entry.IsDir() && !e.IsDir() {
		p.dismissBelow(r, s)
	}
	if !isDir(me.Found) || e.IsDir() { // else finishDirs removes the directory, if it becomes empty
		p.write(r, s, attributesOf(e), r.at[s.peer.index].Rules)
	}
	me.Held, me.Lacking, me.Refused, me.Ignored = "", false, false, false
	p.enter(me, e)
	return true
}

// write changes what is on disk at a path. text is the new content, if that is a file of ignore rules.
func (p *pass) write(r *row, s *side, a *merkle.Attributes, text []byte) {
	me := &r.at[s.index]
	if !sameContent(me.Found, a) {
		me.discarded = me.discarded || isFile(me.Found) && me.Held != ""
		p.setRules(r, s, text, a == nil)
	}
	me.Found = a
}

const notListedText = "changed on both sides, and may be merged instead: the lists do not have both texts"

// rebase resolves a conflict as a node does that has its lock. It returns false if the conflict needs a copy after all.
func (p *pass) rebase(r *row, s *side, f reconcile.Facts, plan reconcile.Plan) (handled bool) {
	me, theirs, base := &r.at[s.index], f.Incoming.Entry, f.LocalState.Conflict.Base
	attrs := me.Entry.Attributes
	f.Change = reconcile.Change{Found: true, Attrs: &attrs, Cause: reconcile.LockedMerge, BurstChecked: true, Lock: reconcile.LockHad}
	f.Concurrent = reconcile.ConcurrentVersion{Entry: theirs, Base: base, Loses: plan.Copy == theirs, Fetched: true}
	step := reconcile.Next(f)
	var text []byte
	if step.Do == reconcile.DoMerge {
		if text, f.Concurrent.Text = s.mergeTexts(r, base); f.Concurrent.Text == reconcile.TextFailed && f.LocalState.Conflict.Authors.Due {
			return true // the peer may have the base
		}
		step = reconcile.Next(f)
	}
	switch step.Outcome {
	case reconcile.OnTop:
	case reconcile.Theirs:
		attrs, text = theirs.Attributes, r.at[s.peer.index].Rules
	case reconcile.MergedMetadata:
		attrs = reconcile.MergeMetadata(&base.Attributes, &attrs, &theirs.Attributes)
	case reconcile.TheirContent:
		attrs = reconcile.MergeMetadata(&base.Attributes, &attrs, &theirs.Attributes)
		attrs.Size, attrs.Content, text = theirs.Size, theirs.Content, r.at[s.peer.index].Rules
	case reconcile.Merged:
		attrs = reconcile.MergeMetadata(&base.Attributes, &attrs, &theirs.Attributes)
		attrs.Size, attrs.Content = int64(len(text)), hashOf(text)
		r.merged = true
	default:
		return false
	}
	if s.isRestored() || s.peer.isRestored() {
		r.unknown = "a node was restored from a backup; if locks are not available yet, both versions are kept instead"
	}
	p.write(r, s, &attrs, text)
	p.enter(me, reconcile.Rebase(me.Entry, theirs, &attrs, s.author()))
	return true
}

// isRestored reports whether the state of a node is older than what its peer knows of it.
func (s *side) isRestored() bool { return !s.views.Seen.Covers(s.views.Reported) }

// mergeTexts merges the two versions of a path, if s has their base.
func (s *side) mergeTexts(r *row, base *merkle.Entry) ([]byte, reconcile.Text) {
	var texts [3][]byte
	me, other := &r.at[s.index], &r.at[s.peer.index]
	for i, of := range []struct {
		at *folderPath
		e  *merkle.Entry
	}{{me, me.Entry}, {other, other.Entry}, {me, base}} {
		if texts[i] = of.at.text(of.e); texts[i] != nil || of.e.Size == 0 {
			continue
		}
		if of.at.Unlisted {
			r.unknown = notListedText
		}
		return nil, reconcile.TextFailed
	}
	r.unknown = ""
	text, err := structured.Merge(r.path, texts[2], texts[0], texts[1])
	if err != nil {
		return nil, reconcile.TextClashes
	}
	return text, reconcile.TextMerged
}

// hashOf returns the content hash of a text.
func hashOf(text []byte) merkle.Hash {
	blocks, _, _ := merkle.Split(bytes.NewReader(text), nil) // reading from memory cannot fail
	return blocks.Root()
}

// publishLate publishes what a node finds or releases only after it has compared its tree with the peer's.
func (p *pass) publishLate(r *row) {
	for _, s := range p.sides {
		me := &r.at[s.index]
		switch {
		case me.Held != "" && s.ignores(r, nil):
			me.Held, me.Ignored = "", true
		case me.Held == HeldOldState && me.Found == nil: // the state may have forgotten that it was left out
			me.Held = HeldOldCopy
		case me.Held == HeldOldState:
			me.Held = ""
			p.enter(me, reconcile.Publish(me.Entry, me.Found, s.author()))
		case me.Ignored && !s.ignores(r, nil):
			p.unignore(r, s)
		}
	}
}
