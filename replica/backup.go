package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/control"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/oldcopy"
	"resonate/syncproto"
)

// What the user is told of changes that are held after a backup was restored.
const (
	oldFolderCause = "the folder seems to be an older copy, so this may be an old version rather than your change"
	oldStateCause  = "this node's state is older than its folder: waiting to compare the file with a peer's"
)

// A backupGuard keeps an old copy of the folder, or of the state, from passing for a set of edits. It acts on the
// verdicts of package oldcopy. The loop owns it.
type backupGuard struct {
	r        *Replica
	mismatch index.Mismatch
	synced   int64 // when a peer last had all changes of this node
	lineage  oldcopy.Lineage

	// unsynced is the time of the last group with changes, while the folder's generation does not say that a peer has
	// them; else 0. Whoever writes a group owns it.
	unsynced int64
}

// begin takes over what the last run had not finished.
func (g *backupGuard) begin(r *Replica, meta index.Meta) {
	g.r, g.mismatch, g.synced = r, meta.Mismatch, meta.Synced
}

// detect compares the folder with the recovered records. It commits the result before it overwrites the evidence.
func (g *backupGuard) detect(meta index.Meta) error {
	r := g.r
	g.lineage = oldcopy.Lineage{Self: r.self, Started: r.catalog.Stamps.Last(), Merged: r.folder.NewNode}
	for _, seen := range r.members {
		g.lineage.Sent = max(g.lineage.Sent, seen.Of(r.self))
	}
	found, number := oldcopy.Detect(oldcopy.Start{
		Root: r.root, Meta: meta, Unclean: r.unclean, NewRoot: r.folder.NewRoot, Files: r.tree.Root().Files,
		Recorded: func(yield func(string, index.Disk) bool) {
			for path, rec := range r.catalog.RecordsWhere((*catalog.Record).HoldsSyncedFile) {
				if !yield(path, rec.Disk()) {
					return
				}
			}
		},
	})
	unfinished := g.mismatch.Kind != 0 && !g.mismatch.Scanned
	switch {
	case found.Kind == 0:
	case len(r.members) == 0 && found.Kind != index.Together: // without peers, nobody has anything newer
	case found.Kind == index.OldState && r.o.Mode != Both:
	case unfinished && found.Kind == index.OldFiles: // the last run knew more
	case found.Kind == index.NewDisk, found.Kind == index.Together:
		g.mismatch = cmp.Or(g.mismatch, found)
	case found.Kind == index.OldState:
		g.mismatch = found
		r.log.Warn("the state is older than the folder: was it restored from a backup? Files are compared with a peer's before they are sent")
	default:
		g.mismatch = found
		r.log.Warn("the folder is older than its state: was it restored from a backup? Newer versions are fetched, and unclear differences are held")
	}
	if g.mismatch == meta.Mismatch && number == meta.Generation && number != 0 {
		return nil
	}
	now := r.meta(false)
	now.Generation = max(number, meta.Generation, 1) // so that the earliest backup has one, too
	if err := r.index.Commit(nil, now); err != nil {
		return err
	}
	if number < now.Generation {
		g.write(now.Generation, now)
	}
	return nil
}

// noteSynced records the time if a peer has all changes of this node.
func (g *backupGuard) noteSynced() {
	r := g.r
	sent := func(id merkle.NodeID) bool {
		p := r.peers[id]
		return p.WasEqual && !p.SendOnly && p.Idle()
	}
	if anyKey(r.peers, sent) && r.paths.count(onHold) == 0 && !r.busy(scanning|unsent) {
		g.synced = time.Now().UnixNano()
	}
}

// save adds to meta what the next run has to know.
func (g *backupGuard) save(meta *index.Meta) {
	g.noteSynced()
	meta.Generation, meta.Synced, meta.Mismatch = g.r.index.Meta().Generation, g.synced, g.mismatch
}

// advance gives the folder and meta the next generation before a group is committed, if that has changes, or if a peer
// has got those of earlier groups since. It runs beside the loop.
func (g *backupGuard) advance(meta *index.Meta, changes bool) {
	if changes {
		g.unsynced = meta.Written
	}
	caughtUp := g.unsynced != 0 && meta.Synced >= g.unsynced
	if (changes || caughtUp) && g.write(meta.Generation+1, meta) {
		meta.Generation++
		if caughtUp {
			g.unsynced = 0
		}
	}
}

func (g *backupGuard) write(number uint64, meta *index.Meta) bool {
	err := oldcopy.WriteNow(g.r.root, number, meta.Synced)
	if err != nil {
		g.r.log.Debug("cannot save the folder's generation", "cause", err)
	}
	return err == nil
}

// markPart is Lineage.Mark for a part of a move or of a recursive deletion. A connected peer derives the parts by
// itself, so they are marked only while there is none.
func (g *backupGuard) markPart(e, old *merkle.Entry) *merkle.Entry {
	if len(g.r.peers) > 0 {
		return e
	}
	return g.lineage.Mark(e, old, g.r.catalog.Horizon())
}

// forked reports whether theirs comes from a clone of this node, and was made without mine.
func (g *backupGuard) forked(mine, theirs *merkle.Entry) bool {
	var lost merkle.Stamp
	if c := g.r.crash.Saved(); c != nil {
		lost = c.Reserved
	}
	return g.lineage.Forked(mine, theirs, lost)
}

// isOutdated reports whether mine comes from an old copy of this node, and every member has long had it. What p has at
// the path is then all that is left of it. That does not hold for a peer with -lazy, which passes on the winner of a
// conflict as it is.
func (g *backupGuard) isOutdated(p *peer, path string, mine *merkle.Entry) bool {
	r := g.r
	return mine.Live() && !r.lazy[p.ID] && !g.lineage.Unsent(mine) && reconcile.Forgotten(path, mine, r.catalog.Seen(), p.Seen, r.catalog.Horizon())
}

// resolvedBefore reports whether the conflict between mine and an incoming version was resolved before this node was
// restored. A conflict copy would bring back what a user has deleted since.
func (g *backupGuard) resolvedBefore(mine *merkle.Entry, in *incoming) bool {
	r, theirs := g.r, in.theirs.Version.Vector
	hadTheirs := func(k syncproto.Known) bool {
		return k.Node == r.self && k.Seen.Covers(theirs) && r.catalog.Horizon().Covers(theirs)
	}
	return slices.ContainsFunc(in.from, func(p *peer) bool {
		return g.isOutdated(p, in.path, mine) && (reconcile.Concurrent(mine, in.theirs) || slices.ContainsFunc(p.Known, hadTheirs))
	})
}

// judging reports whether each path that the scan finds has to be judged.
func (g *backupGuard) judging() bool {
	return g.mismatch.Kind != 0 && !(g.mismatch.Scanned && g.r.scanned)
}

// takes judges a change, and reports whether it has dealt with it. Otherwise the change is a user's.
func (g *backupGuard) takes(c *change) bool {
	r := g.r
	verdict := g.judge(c)
	if r.at(c.path).held.awaitsPeer() {
		r.paths.setHeld(c.path, nil)
	}
	if verdict == oldcopy.Edit || verdict == oldcopy.Unclear && r.o.Mode == Receive {
		return false
	}
	r.paths.unmark(c.path, onHoldBefore)
	r.paths.setChange(c.path, nil)
	switch verdict {
	case oldcopy.Refit: // a record that differs from its entry gets the agreed metadata again
		if c.keepBlocks {
			c.blocks = r.catalog.EnsureRecord(c.path).Blocks()
		}
		r.setDisk(c.path, c.disk, c.blocks)
	case oldcopy.Forgotten:
		r.keepBack(c, heldLocal, time.Now()).cause = oldStateCause
	default:
		r.keepBack(c, heldCopy, time.Now())
		r.touch(c.path)
		if verdict == oldcopy.Outdated {
			r.reinstate(c.path)
		}
	}
	r.resume(c.path)
	return true
}

func (g *backupGuard) judge(c *change) oldcopy.Verdict {
	r, m := g.r, g.mismatch
	agreed := r.tree.Get(c.path)
	switch {
	case m.Kind == 0 || !c.scan || c.cause != reconcile.Edited:
		return oldcopy.Edit
	case m.Scanned && !r.at(c.path).is(onHoldBefore):
		return oldcopy.Edit
	case m.Scanned && agreed.Live() && r.catalog.EnsureRecord(c.path).Suspect && (c.attrs == nil || c.disk.MTime < m.Restored):
		return oldcopy.Outdated // the last run had begun to restore it
	case m.Scanned && (c.attrs == nil || !agreed.Live() || r.holdsNew(c)):
		return oldcopy.Unclear
	case m.Scanned:
		return oldcopy.Edit
	}
	complete := *c
	r.completeChange(&complete)
	if reconcile.Publish(agreed, complete.attrs, reconcile.Author{}) == nil {
		return oldcopy.Edit // and changes nothing
	}
	dir, _ := merkle.SplitPath(c.path)
	return oldcopy.Judge(m, oldcopy.Difference{
		Agreed: agreed, Have: c.attrs, Disk: c.disk, Own: agreed != nil && agreed.Version.Author == r.self,
		Newer: g.newer(c.path), InUnclear: r.at(dir).held.ofCopy() && !r.tree.Get(dir).IsDir(),
	})
}

// newer reports whether the agreed version of a path, or of one below it, came after the copy was made.
func (g *backupGuard) newer(path string) bool {
	r := g.r
	postdates := func(path string, e *merkle.Entry) bool {
		return e.Live() && oldcopy.Postdates(g.mismatch, e, r.catalog.CurrentDisk(path))
	}
	for below, e := range r.tree.All(path) {
		if postdates(below, e) {
			return true
		}
	}
	return postdates(path, r.tree.Get(path))
}

// tend ends the judging when the first scan has read all files, and the mismatch when nothing of it is held any more.
func (g *backupGuard) tend() {
	r := g.r
	g.noteSynced()
	switch m := &g.mismatch; {
	case m.Kind == 0 || r.busy(scanning|reconcile.Hashing):
		return
	case m.Kind == index.OldState && r.equalToAny():
		g.publishForgotten()
		*m = index.Mismatch{}
	case m.Kind == index.OldState:
		return
	case !m.Scanned:
		m.Scanned = true
		g.report()
	case g.anyHeld():
		return
	default:
		*m = index.Mismatch{}
	}
	r.catalog.CommitLater()
	r.loop.WakeIn(0)
}

// publishForgotten sends the files of which a peer with the same tree has announced no newer version.
func (g *backupGuard) publishForgotten() {
	for path, h := range g.r.paths.holds() {
		if h.awaitsPeer() {
			g.r.release(path).old = true
		}
	}
}

func (g *backupGuard) anyHeld() bool {
	for _, h := range g.r.paths.holds() {
		if h.ofCopy() {
			return true
		}
	}
	return false
}

// report tells the user how many changes need a decision.
func (g *backupGuard) report() {
	n := 0
	for _, h := range g.r.paths.holds() {
		if h.ofCopy() && !h.reinstated {
			n++
		}
	}
	if n > 0 {
		g.r.journal.Emit(control.Event{Kind: control.EventHeld, Count: uint64(n), Cause: oldFolderCause})
		g.r.log.Warn("some differences may come from an older copy of the folder: held, not sent to any peer", "paths", n,
			"remedy", "review them with resonate held, then run resonate held revert or resonate held approve")
	}
}

// ofCopy reports whether a change is held because the folder is an older copy.
func (h *heldChange) ofCopy() bool { return h != nil && h.kind == heldCopy }

// awaitsPeer reports whether a change is held because the state is older than the folder.
func (h *heldChange) awaitsPeer() bool { return h.rests() && h.cause == oldStateCause }
