package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file gathers the expensive facts of an incoming version. It changes nothing.

// examineFor is examine for an incoming version.
func (pl *planner) examineFor(f *reconcile.Facts, in *incoming, now time.Time) {
	p, mine, path := &f.LocalState, f.LocalState.Synced, f.Path
	p.DeletedEverywhere = pl.isObsolete(in, mine)
	p.Unwanted = mine.Live() && p.OnDisk == 0 && (!pl.wanted(path) || pl.staysOffDisk(in, mine))
	p.Fits = in.own && mine != nil && pl.metadata.Matches(pl.catalog.CurrentDisk(path), mine) && !pl.links.MustLeave(path)
	p.Forked = len(in.from) > 0 && pl.lostVersions.Forked(mine, in.theirs) && !pl.checkpoints.ClaimsOwnLog(path, mine, in.theirs)
	p.FromStore, p.LocalWork = pl.isFromStore(in), pl.applier.keepsWork(path)
	p.AuthorAway = mine.Live() && (pl.isAuthorAway(mine) || pl.isAuthorAway(in.theirs))
	p.Superseded = pl.notes.Notes.Superseded(path, mine, in.theirs)
	p.Yields, p.FromJoiningNode = pl.mountLocks.Yields(path) || pl.backlog.withheld.yieldsTo(in), pl.newcomer.Yields(path)
	p.Yields = p.Yields || pl.newcomer.IsOutdated(path, in.theirs)
	p.Resolved = pl.backups.ResolvedBefore(in.path, mine, in.theirs, in.from)
	if slices.ContainsFunc(in.from, func(from *peer) bool { return pl.sessions.Replaces(from, path, in.theirs) }) {
		p.Yields, p.Superseded = true, nil
	}
	plan := f.Plan()
	if plan == (reconcile.Plan{}) {
		return
	}
	if p.Ignored = in.withheld || pl.applier.ignoresIncoming(in); p.Ignored {
		return
	}
	p.LostSave = pl.lostVersions.LostSave(path, mine, in.theirs)
	if from, ok := in.sender(); ok {
		p.GitUnread, p.GitNeeds = pl.git.Examine(path, in.theirs, from)
		p.GitNeeds = p.GitNeeds || pl.backlog.withheld.needsData(in)
	}
	if mine.Live() || in.theirs.Live() {
		p.OldDatabase = pl.awaitedInUnit(in)
	}
	p.RulesNeeded = pl.applier.needsRuleFile(in)
	dir := dirOf(path)
	p.MayLack, p.Unstorable = pl.mayLack(path, cmp.Or(plan.Entry, mine)) && !in.opened, pl.isUnstorable(path)
	p.Refused, p.ContentSetAside = pl.applier.isRefused(path, plan.Entry), pl.unstorable.Has(in.theirs.Content)
	p.StaleLink, p.Content = pl.applier.linkIsStale(in, plan), !pl.needsContent(in, mine, plan)
	p.ContentMovesTo = pl.awaitedCopy(in, mine)
	p.DirReady = dir == "" || !in.theirs.Live() || !pl.at(dir).held.local() && pl.catalog.LastDisk(dir).Kind == merkle.Dir
	p.DirStaged, p.Vacant, p.SmallEnoughToStage = pl.paths.openStaged(dir) != nil, pl.vacant(path, plan.Entry), pl.mayGather(in)
	p.Replaced = mine != nil && slices.ContainsFunc(pl.at(path).incoming[1:], func(later *incoming) bool {
		return later.theirs.Version.Vector.Compare(mine.Version.Vector) == merkle.After
	})
	if !f.Conflicts(plan) {
		return
	}
	p.CopyKnown = plan.Copy != nil && pl.tree.Get(plan.CopyPath) != nil
	// A carried folder has no locks. Like a node without the base, it lets the authors merge before it makes a copy.
	onlyAsks := pl.folder.Portable && pl.o.Policy != reconcile.KeepLatest
	p.Merges = pl.o.Mode == Both && (onlyAsks || pl.locks != nil && pl.sharesLocks())
	if !f.MayMerge(plan) {
		return
	}
	if f.Node.Locks, p.Conflict = pl.publishLocks.State(now), pl.conflictFacts(in, mine); onlyAsks {
		f.Node.Locks, p.Conflict.Base = reconcile.LocksGranted, nil
	}
}

// staysOffDisk reports whether mine, the synced version, is not fetched for in. A withheld one is only by a retry.
func (pl *planner) staysOffDisk(in *incoming, mine *merkle.Entry) bool {
	if pl.catalog.IsWithheld(in.path) {
		return !in.own
	}
	return pl.catalog.Skips(in.path, mine.IsDir())
}

// isAuthorAway reports whether another node has written a version, and is not connected.
func (pl *planner) isAuthorAway(e *merkle.Entry) bool {
	author := e.Version.Origin().Node
	return author != pl.self && pl.peers[author] == nil
}

// isFromStore reports whether only the store has announced a version.
func (pl *planner) isFromStore(in *incoming) bool {
	return len(in.from) == 1 && pl.sessions.IsStore(in.from[0].ID)
}

// needsContent reports whether the plan wants bytes that are not at the path already.
func (pl *planner) needsContent(in *incoming, mine *merkle.Entry, plan reconcile.Plan) bool {
	e, path := plan.Entry, in.path
	if plan.Copy == in.theirs {
		path = plan.CopyPath
		mine = pl.tree.Get(path)
		e = reconcile.Merge(plan.CopyPath, mine, plan.CopyEntry()).Entry
	}
	if e == nil || e.Kind != merkle.File {
		return false
	}
	here := mine != nil && pl.at(path).held == nil && merkle.SameContent(e, mine) && pl.catalog.CurrentDisk(path).Kind == merkle.File &&
		!pl.applier.partsFrom(path, e) && !pl.applier.needsOwnInode(in)
	return !here && !pl.applier.holdsContent(path, e)
}

// wouldCreate reports whether a version would simply be put at its path, if nothing else were going on there.
func (pl *planner) wouldCreate(in *incoming) bool {
	if pl.tree.Kind(in.path) != 0 {
		return false
	}
	now := time.Now()
	f := pl.backlog.facts(in.path, &pathState{path: in.path, incoming: []*incoming{in}, pathExtra: idlePath.pathExtra}, now)
	f.Examined, f.Incoming.Awaits = true, ""
	pl.examineFor(&f, in, now)
	f.LocalState.DirReady, f.LocalState.DirStaged, f.LocalState.SmallEnoughToStage, f.LocalState.MayLack, f.LocalState.Content = true, false, false, false, true
	s := reconcile.Next(f)
	return s.Do == reconcile.DoPut && s.Plan == reconcile.Plan{Entry: in.theirs}
}

// conflictFacts finds out whether this node could merge a peer's version with the synced one.
func (pl *planner) conflictFacts(in *incoming, mine *merkle.Entry) reconcile.Conflict {
	var c reconcile.Conflict
	isAuthor := mine.Version.Author == pl.self || in.theirs.Version.Author == pl.self // else it cannot know whether it may
	if isAuthor && !in.baseless {
		c.Base = pl.bases.Common(in.path, in.theirs)
	}
	c.Binary = c.Base != nil && pl.bases.IsBinary(c.Base.Content) || pl.looksBinary(in.path)
	if held, _ := pl.mountLocks.Covers(in.path); !held { // else no other node gets the lock
		c.Authors = pl.inquiries.State(in.question, time.Now())
	}
	return c
}

// isObsolete reports whether an incoming version was deleted so long ago that every member knows.
//
// One that the horizon has passed while it was queued was not: its deletion would have been queued behind it. Its
// author has lost it instead, and has gone on with later stamps.
func (pl *planner) isObsolete(in *incoming, mine *merkle.Entry) bool {
	uncounted := func(p *peer) bool {
		return !reconcile.Counted(in.theirs, pl.members[p.ID], pl.catalog.Horizon()) && !pl.Members().Inherited(members.ID(p.ID), in.theirs.Version.Vector)
	}
	if pl.o.guest && (in.theirs.Live() || mine != nil) || in.theirs.Live() && (in.aboveHorizon || slices.ContainsFunc(in.from, uncounted)) {
		return false
	}
	dirGone := dirOf(in.path) != "" && !pl.tree.Get(dirOf(in.path)).IsDir()
	return reconcile.Obsolete(in.path, mine, in.theirs, dirGone, pl.catalog.Seen(), pl.catalog.Horizon(), func(yield func(merkle.Vector) bool) {
		for _, p := range in.from {
			if !yield(p.Seen) {
				return
			}
		}
	})
}

// awaitedInUnit returns the file that an incoming version waits for, because its unit is held or may yet be; or "".
func (pl *planner) awaitedInUnit(in *incoming) string {
	if pl.review.MayHoldUnit(in.path) || pl.backlog.readsRestoredDatabase(in.path) {
		u, _ := appfiles.Of(in.path, appfiles.ByName)
		return u.Root
	}
	if pl.paths.count(onHold) == 0 {
		return ""
	}
	return pl.heldUnits.Awaited(in.path, !in.theirs.Live())
}

// vacant reports whether e can be staged at a path: nothing is or was there, and e is small.
func (pl *planner) vacant(path string, e *merkle.Entry) bool {
	rec := pl.catalog.Record(path)
	switch {
	case e == nil || rec != nil && (rec.Kind != 0 || rec.Ignored || rec.Behind):
		return false
	case pl.isUnstorable(path) || pl.at(path).is(deletePending|keptNonEmpty|troubled) || pl.paths.carrier(path) != nil:
		return false
	case e.IsDir() && !pl.catalog.Scanned() && pl.folder.DiskAt(path).Kind == merkle.Dir: // it may have the same files
		return false
	}
	return e.Kind != merkle.File || e.Size <= maxStagedFile && e.Link.IsZero()
}

// mayGather reports whether in is a directory that the peer reports as neither empty nor too large.
func (pl *planner) mayGather(in *incoming) bool {
	// Below a default ACL, each file needs its rights before it is visible.
	return in.theirs.IsDir() && in.below > 0 && in.below < maxStaged && pl.allows(stageDir, in.path) && !pl.tree.HasLive(in.path) &&
		!pl.metadata.HasDefault(in.path)
}

// awaitedCopy returns the path that a deletion waits for, or "". That path is about to get the content of the deleted
// file, and can take it from there without a fetch.
func (pl *planner) awaitedCopy(in *incoming, mine *merkle.Entry) string {
	if in.theirs.Live() || !mine.Live() || mine.Kind != merkle.File || time.Since(in.receivedAt) > maxArrival || pl.paths.isAwaitedAbove(in.path) {
		return ""
	}
	if mine.Size == 0 {
		return pl.awaitedEmptyCopy(in, mine)
	}
	for path := range pl.backlog.fetcher.Paths(mine.Content) {
		if path != in.path {
			return path
		}
	}
	return pl.backlog.bundledElsewhere(mine.Content)
}

// awaitedEmptyCopy is awaitedCopy for an empty file, which only a mount has to follow. Its mtime identifies it.
func (pl *planner) awaitedEmptyCopy(in *incoming, mine *merkle.Entry) string {
	if !pl.mountView.isMounted() || pl.paths.count(inbound) > fewChanges {
		return ""
	}
	for path, queue := range pl.paths.queues() {
		if e := queue[0].theirs; path != in.path && e.Kind == merkle.File && e.Size == 0 && e.MTime == mine.MTime {
			return path
		}
	}
	return ""
}

// maxArrival is how long a deletion waits for the same content to have come under another name.
const maxArrival = fetcher.MaxWait
