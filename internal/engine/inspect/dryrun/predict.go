package dryrun

import (
	"bytes"
	"slices"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/structured"
)

// This file asks reconcile.Next, as the pass does, what each side does with the other's version of one path. It takes
// no second step, and looks at no other path except for obstacles above: unknown.go handles paths that affect others.

// predict fills in what becomes of a path.
func (p *pass) predict(r *row) {
	_ = p.sides[0].resolve(r) || p.sides[1].resolve(r)
	for _, s := range p.sides {
		me, other := &r.at[s.index], &r.at[s.peer.index]
		if f, ok := s.incoming(r); ok {
			s.take(r, f)
		}
		switch {
		case me.Edited && me.Found != nil && me.Held == "" && s.obstacleAbove(r, true) != "": // it may wait for that
			r.markUnknown(belowHeld)
		case me.copies && !other.Entry.Live() && !other.Edited && s.peer.isRestored():
			r.markUnknown(afterRestore) // the peer has renamed it, and the pass does not always keep a copy
		case me.replaced:
		case me.Entry.Live() && (me.Lacking || me.Held == HeldUndo):
			s.take(r, s.facts(r, reconcile.Incoming{Entry: me.Entry, Own: true}))
		case me.Held == HeldOldState && me.Found != nil:
			r.markUnknown(afterRestore)
		case isDir(me.Found) && !me.Entry.IsDir() && me.Held == "" && !me.Ignored:
			me.after = attributesOf(me.Entry) // an earlier pass could not remove it
		}
	}
	if a, b := &r.at[0], &r.at[1]; a.copies && b.replaced && !b.copies || b.copies && a.replaced && !a.copies {
		r.markUnknown(byOrder)
	}
	if a, b := &r.at[0], &r.at[1]; a.mayYieldToUnlisted(b) || b.mayYieldToUnlisted(a) {
		r.markUnknown(byOrder)
	}
}

// incoming returns the facts of the peer's version of a path. ok is false if s is offered none.
func (s *side) incoming(r *row) (f reconcile.Facts, ok bool) {
	mine, theirs, v := r.at[s.index].Entry, r.at[s.peer.index].Entry, s.views
	dirGone := r.parent != nil && !r.parent.at[s.peer.index].Entry.Live()
	switch {
	case s.Mode == modeSend, merkle.SameEntry(mine, theirs):
	case theirs != nil:
		return s.facts(r, reconcile.Incoming{Entry: theirs}), true
	case mine.Live() && reconcile.Forgotten(r.path, mine, dirGone, v.Seen, v.PeerSeen, v.Horizon):
		return s.facts(r, reconcile.Incoming{Entry: mine, Forgotten: true}), true
	}
	return f, false
}

// facts returns the facts of a path with an incoming version. All that takes only time has happened: contents are
// fetched, locks are granted, and directories exist.
func (s *side) facts(r *row, incoming reconcile.Incoming) reconcile.Facts {
	me, theirs, v := &r.at[s.index], incoming.Entry, s.views
	mine := me.Entry
	incoming.Fetched = true
	f := reconcile.Facts{
		Path: r.path, Held: me.Held.fact(), Incoming: incoming, Examined: true,
		Node: reconcile.Node{
			Policy: s.Node.Policy, Locks: reconcile.LocksGranted, Burst: reconcile.Go, Connected: true,
		},
		LocalState: reconcile.LocalState{
			Synced: mine, DirReady: true, Merges: s.Mode != modeReceive,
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
		seen := slices.Values([]merkle.Vector{v.PeerSeen})
		place.DeletedEverywhere = reconcile.Obsolete(r.path, mine, theirs, orphan, v.Seen, v.Horizon, seen)
		place.Forked = me.Unsent && mine.Live() && reconcile.Forked(s.Node.ID, mine, theirs, s.Node.Lost)
		place.Resolved = !me.Unsent && v.Resolved(r.path, mine, theirs)
	}
	if mine.Live() && len(me.Bases) > 0 {
		place.Conflict.Base = reconcile.Base(append(slices.Clip(me.Bases), mine), theirs)
	}
	return f
}

// take notes how the next step of a path changes the disk. A step that is not named here makes the path unknown, so
// that a new rule of the pass cannot make a dry run wrong.
func (s *side) take(r *row, f reconcile.Facts) {
	me, theirs := &r.at[s.index], f.Incoming.Entry
	f.Incoming.Unmerged = true // resolve has tried
	switch step := reconcile.Next(f); {
	case f.LocalState.DeletedEverywhere && theirs.Live() && s.peer.Mode == modeSend:
		r.markUnknown(afterRestore) // what such a node has seen grows during the pass, so its old file may count as new
	case step.Do == reconcile.DoDrop, step.Do == reconcile.DoSkip, step.For == reconcile.ForApproval:
	case step.Do == reconcile.DoRefuse:
		me.blocked = "a newer version of resonate created it"
	case step.Do == reconcile.DoStoreOffDisk:
		me.refused = true
	case step.Do == reconcile.DoDelete && !me.Unsent:
		if !f.LocalState.Ignored {
			s.put(r, theirs, reconcile.Plan{})
		}
	case lockOrderDecides(f), step.Plan.Copy != nil && me.Held != "":
		r.markUnknown(byOrder)
	case step.Do == reconcile.DoUpdateTree:
	case step.Do == reconcile.DoPut:
		s.put(r, theirs, step.Plan)
	default:
		r.markUnknown(byOrder)
	}
}

// lockOrderDecides reports whether two files have changed, and one of the changes may win without a conflict copy. That
// depends on their fencing tokens, which only the pass gets.
func lockOrderDecides(f reconcile.Facts) bool {
	mine, theirs, base := f.LocalState.Synced, f.Incoming.Entry, f.LocalState.Conflict.Base
	a, b := attributesOf(mine), attributesOf(theirs)
	if !isFile(a) || !isFile(b) || alike(a, b) || !reconcile.Concurrent(mine, theirs) {
		return false
	}
	return reconcile.ChangesOnlyMetadata(base, mine) || reconcile.ChangesOnlyMetadata(base, theirs) ||
		!sameContent(a, b) && f.Plan().Copy == nil
}

// put notes the result of a plan for the version theirs, or what keeps it off the disk. The empty plan is a deletion.
func (s *side) put(r *row, theirs *merkle.Entry, plan reconcile.Plan) {
	me, other := &r.at[s.index], &r.at[s.peer.index]
	after := attributesOf(plan.Entry)
	needed := after
	if plan.Copy == theirs {
		needed = attributesOf(theirs)
	}
	has := func(a *merkle.Attributes) bool { return sameContent(a, needed) }
	available := needed == nil || needed.Kind != merkle.File || needed.Size == 0 || has(me.Found) ||
		!other.Ignored && (has(other.Found) || has(other.after) || other.Refused && has(attributesOf(other.Entry)))
	switch {
	case me.Problem != "" && !(isDir(me.Found) && isDir(after)):
		me.blocked = "it cannot be read"
	case me.Ignored && me.Found != nil && after != nil:
		me.blocked = inTheWay
	case me.Ignored && me.Found != nil: // there is nothing to delete
	case !available && me.Held == HeldUndo:
		r.markUnknown(byContent)
	case !available && other.Ignored && !other.Lacking: // the peer withholds it
	case !available:
		me.blocked = "the other folder does not have the content of its version"
	default:
		if me.blocked = s.obstacleAbove(r, after != nil); me.blocked == "" {
			me.after, me.replaced, me.copies, me.refused = after, true, me.copies || plan.Copy != nil, false
		}
	}
}

const inTheWay = "an ignored file is in the way"

// obstacleAbove returns why a directory keeps a path from being deleted or created, or "".
func (s *side) obstacleAbove(r *row, create bool) string {
	for dir := r.parent; dir != nil; dir = dir.parent {
		switch me := &dir.at[s.index]; {
		case me.Problem != "":
			return "a directory above it cannot be read"
		case create && me.Held.fact() == reconcile.HeldForApproval && !(isDir(me.Found) && me.Entry.IsDir()):
			return belowHeld
		case create && me.Ignored && isFile(me.Found):
			return inTheWay
		}
	}
	return ""
}

// resolve reports whether s ends a conflict under a lock, without a copy. It then has a new version for its peer.
func (s *side) resolve(r *row) bool {
	f, ok := s.incoming(r)
	if !ok {
		return false
	}
	me, theirs, base := &r.at[s.index], f.Incoming.Entry, f.LocalState.Conflict.Base
	step := reconcile.Next(f)
	if step.Do != reconcile.DoLockForMerge || !reconcile.Concurrent(me.Entry, theirs) || lockOrderDecides(f) {
		return false
	}
	attrs := me.Entry.Attributes
	f.Change = reconcile.Change{
		Found: true, Attrs: &attrs, Cause: reconcile.LockedMerge, BurstChecked: true, Lock: reconcile.LockHad,
	}
	f.Concurrent = reconcile.ConcurrentVersion{
		Entry: theirs, Base: base, Loses: step.Plan.Copy == theirs, Fetched: true,
	}
	var text []byte
	if reconcile.Next(f).Do == reconcile.DoMerge {
		text, f.Concurrent.Text = s.mergeTexts(r, base)
	}
	switch reconcile.Next(f).Outcome {
	case reconcile.AsFound, reconcile.Beside:
		return false
	case reconcile.OnTop:
	case reconcile.Theirs:
		attrs = theirs.Attributes
	case reconcile.Merged:
		attrs.Size, attrs.Content = int64(len(text)), hashOf(text)
		r.merged = !sameContent(&attrs, me.Found) && !sameContent(&attrs, &theirs.Attributes) // else one has both edits
	default:
		r.markUnknown(byOrder)
	}
	if s.isRestored() || s.peer.isRestored() { // without locks, both versions are kept
		r.markUnknown(afterRestore)
	}
	me.Entry = reconcile.Rebase(me.Entry, theirs, &attrs, reconcile.Author{Node: s.Node.ID, Stamp: s.Node.Stamp + 1})
	me.after = &attrs
	return true
}

// isRestored reports whether the state of a node is older than what its peer knows of it.
func (s *side) isRestored() bool { return !s.views.Seen.Covers(s.views.Reported) }

// mergeTexts merges the two versions of a path, if s has their base.
func (s *side) mergeTexts(r *row, base *merkle.Entry) ([]byte, reconcile.Text) {
	var texts [3][]byte
	me, other := &r.at[s.index], &r.at[s.peer.index]
	for i, e := range []*merkle.Entry{me.Entry, other.Entry, base} {
		owner := []*folderPath{me, other, me}[i]
		if texts[i] = owner.text(e); texts[i] != nil || e.Size == 0 {
			continue
		}
		if owner.Unlisted {
			r.markUnknown("both sides have changed it, and it is too large to try a merge")
		}
		return nil, reconcile.TextFailed
	}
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
