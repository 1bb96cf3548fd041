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

// This file gathers the expensive facts of an incoming version: those from the tree, the disk and the rules.
// reconcile.LocalState describes each fact, and planner.go says how they are used.

// examineFor fills in f.LocalState for the incoming version in. It stops as soon as the remaining facts cannot affect
// the step: if the version changes nothing, is ignored, or causes no conflict that could be merged.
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
	p.DirStaged, p.Vacant, p.SmallEnoughToStage = pl.paths.openStaged(dir) != nil, pl.mayStageAt(path, plan.Entry), pl.mayStageDir(in)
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

// staysOffDisk reports whether the synced version mine, which is not on this disk, is to stay off it while in is
// handled. That is so if the path is ignored or unselected. If the peers do not send mine because they ignore it, only
// a retry of mine itself fetches it.
func (pl *planner) staysOffDisk(in *incoming, mine *merkle.Entry) bool {
	if pl.catalog.IsWithheld(in.path) {
		return !in.own
	}
	return pl.catalog.Skips(in.path, mine.IsDir())
}

// isAuthorAway reports whether e was written by another node that is not connected now.
func (pl *planner) isAuthorAway(e *merkle.Entry) bool {
	author := e.Version.Origin().Node
	return author != pl.self && pl.peers[author] == nil
}

// isFromStore reports whether only the store has announced a version.
func (pl *planner) isFromStore(in *incoming) bool {
	return len(in.from) == 1 && pl.sessions.IsStore(in.from[0].ID)
}

// needsContent reports whether carrying out the plan needs file content that is not at its destination already.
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

// conflictFacts gathers what decides whether this node merges in with the synced version mine: their common base,
// whether the file is binary, and what their authors have answered.
func (pl *planner) conflictFacts(in *incoming, mine *merkle.Entry) reconcile.Conflict {
	var c reconcile.Conflict
	// Only the author of one of the versions can know whether it may merge them.
	isAuthor := mine.Version.Author == pl.self || in.theirs.Version.Author == pl.self
	if isAuthor && !in.baseless {
		c.Base = pl.bases.Common(in.path, in.theirs)
	}
	c.Binary = c.Base != nil && pl.bases.IsBinary(c.Base.Content) || pl.looksBinary(in.path)
	if held, _ := pl.mountLocks.Covers(in.path); !held { // while the lock is held here, no other node can merge
		c.Authors = pl.inquiries.State(in.question, time.Now())
	}
	return c
}

// isObsolete reports whether in is a version of a path that was deleted so long ago that its tombstone is dropped.
// Applying it would bring the deleted file back.
//
// A version that was above the horizon (what all members have seen) when it was queued is never obsolete, because its
// deletion would have been queued behind it. If the horizon has passed it since, its author has lost it and has
// continued with later stamps.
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

// awaitedInUnit returns the path that in has to wait for because their repository or database is held, or may still be
// held. It returns "" if there is none.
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

// mayStageAt reports whether e can be created at path as part of a staged group: nothing is recorded or pending there,
// and e is neither a large file nor a hard link.
func (pl *planner) mayStageAt(path string, e *merkle.Entry) bool {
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

// mayStageDir reports whether in is a new directory that can be staged: assembled under a temporary name, and moved
// into place with its contents. The peer must report it as neither empty nor too large.
func (pl *planner) mayStageDir(in *incoming) bool {
	// Below a default ACL, each file needs its rights before it is visible.
	return in.theirs.IsDir() && in.below > 0 && in.below < maxStaged && pl.allows(stageDir, in.path) && !pl.tree.HasLive(in.path) &&
		!pl.metadata.HasDefault(in.path)
}

// awaitedCopy returns the path that the incoming deletion in should wait for, or "". That path is about to get the same
// content as the deleted file, and can copy it from there instead of fetching it.
func (pl *planner) awaitedCopy(in *incoming, mine *merkle.Entry) string {
	if in.theirs.Live() || !mine.Live() || mine.Kind != merkle.File || time.Since(in.receivedAt) > maxArrival || pl.paths.isAwaitedAbove(in.path) {
		return ""
	}
	if mine.Size != 0 {
		for path := range pl.backlog.fetcher.Paths(mine.Content) {
			if path != in.path {
				return path
			}
		}
		return pl.backlog.bundledElsewhere(mine.Content)
	}

	// An empty file needs no fetch, but a mount has to recognize its rename. All empty files have the same content, so
	// the mtime identifies the file.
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

// maxArrival is the longest that a deletion waits for the same content to arrive under another name.
const maxArrival = fetcher.MaxWait
