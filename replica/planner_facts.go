package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/fetcher"
)

// This file gathers the expensive facts of an incoming version. It changes nothing.

// examineFor is examine for an incoming version.
func (r *Replica) examineFor(f *reconcile.Facts, in *incoming, now time.Time) {
	p, mine, path := &f.Place, f.Place.Agreed, f.Path
	p.Bygone = r.isObsolete(in, mine)
	p.Unwanted = mine.Live() && p.OnDisk == 0 && (!r.wanted(path) || r.catalog.Skips(path, mine.IsDir()))
	p.Fits = in.own && mine != nil && r.metadata.Matches(r.catalog.CurrentDisk(path), mine) && !r.links.MustLeave(path)
	p.Forked = len(in.from) > 0 && r.lineage.Forked(mine, in.theirs)
	p.FromStore = r.isFromStore(in)
	p.AuthorAway = mine.Live() && (r.isAuthorAway(mine) || r.isAuthorAway(in.theirs))
	p.Superseded = r.notes.Notes.Superseded(path, mine, in.theirs)
	p.Yields = r.mountLocks.Yields(path)
	p.Resolved = r.backups.ResolvedBefore(in.path, mine, in.theirs, in.from)
	plan := f.Plan()
	if plan == (reconcile.Plan{}) {
		return
	}
	if p.Ignored = r.ignoresIncoming(in); p.Ignored {
		return
	}
	p.LostSave = r.lineage.LostSave(path, mine, in.theirs)
	if from, ok := in.sender(); ok {
		p.GitUnread, p.GitNeeds = r.git.Examine(path, in.theirs, from)
	}
	if mine.Live() || in.theirs.Live() {
		p.OldDatabase = r.awaitedInUnit(in)
	}
	p.RulesNeeded = r.needsRuleFile(in)
	dir := dirOf(path)
	p.MayLack, p.Shelved = r.mayLack(path, cmp.Or(plan.Entry, mine)) && !in.opened, r.isShelved(path)
	p.Refused, p.OnShelf = r.isRefused(path, plan.Entry), r.shelf.Has(in.theirs.Content)
	p.StaleLink, p.Content = r.linkIsStale(in, plan), !r.needsContent(in, mine, plan)
	p.Twin = r.awaitedCopy(in, mine)
	p.DirReady = dir == "" || !in.theirs.Live() || !r.at(dir).held.local() && r.catalog.LastDisk(dir).Kind == merkle.Dir
	p.InBuild, p.Vacant, p.Gathers = r.openStaged(dir) != nil, r.vacant(path, plan.Entry), r.mayGather(in)
	p.Replaced = mine != nil && slices.ContainsFunc(r.at(path).incoming[1:], func(later *incoming) bool {
		return later.theirs.Version.Vector.Compare(mine.Version.Vector) == merkle.After
	})
	if !f.Conflicts(plan) {
		return
	}
	p.CopyKnown = plan.Copy != nil && r.tree.Get(plan.CopyPath) != nil
	// A carried folder has no locks. Like a node without the base, it lets the authors merge before it makes a copy.
	onlyAsks := r.folder.Carried && r.o.Policy != reconcile.KeepLatest
	p.Merges = r.o.Mode == Both && (onlyAsks || r.locks != nil && r.sharesLocks())
	if !f.MayMerge(plan) {
		return
	}
	if f.Node.Locks, p.Conflict = r.permits.State(now), r.conflictFacts(in, mine); onlyAsks {
		f.Node.Locks, p.Conflict.Base = reconcile.LocksGranted, nil
	}
}

// isAuthorAway reports whether another node has written a version, and is not connected.
func (r *Replica) isAuthorAway(e *merkle.Entry) bool {
	author := e.Version.Origin().Node
	return author != r.self && r.peers[author] == nil
}

// isFromStore reports whether only the store has announced a version.
func (r *Replica) isFromStore(in *incoming) bool {
	return len(in.from) == 1 && r.sessions.IsStore(in.from[0].ID)
}

// needsContent reports whether the plan wants bytes that are not at the path already.
func (r *Replica) needsContent(in *incoming, mine *merkle.Entry, plan reconcile.Plan) bool {
	e, path := plan.Entry, in.path
	if plan.Copy == in.theirs {
		path = plan.CopyPath
		mine = r.tree.Get(path)
		e = reconcile.Merge(plan.CopyPath, mine, plan.Copy).Entry
	}
	if e == nil || e.Kind != merkle.File {
		return false
	}
	here := mine != nil && r.at(path).held == nil && merkle.SameContent(e, mine) && r.catalog.CurrentDisk(path).Kind == merkle.File &&
		!r.partsFrom(path, e) && !r.needsOwnInode(in)
	return !here && !r.holdsContent(path, e)
}

// wouldCreate reports whether a version would simply be put at its path, if nothing else were going on there.
func (r *Replica) wouldCreate(in *incoming) bool {
	if r.tree.Kind(in.path) != 0 {
		return false
	}
	now := time.Now()
	f := r.facts(in.path, &pathState{path: in.path, incoming: []*incoming{in}, pathExtra: atRest.pathExtra}, now)
	f.Examined, f.Told.Awaits = true, ""
	r.examineFor(&f, in, now)
	f.Place.DirReady, f.Place.InBuild, f.Place.Gathers, f.Place.MayLack, f.Place.Content = true, false, false, false, true
	s := reconcile.Next(f)
	return s.Do == reconcile.DoPut && s.Plan == reconcile.Plan{Entry: in.theirs}
}

// conflictFacts finds out whether this node could merge a peer's version with the synced one.
func (r *Replica) conflictFacts(in *incoming, mine *merkle.Entry) reconcile.Conflict {
	c := reconcile.Conflict{StoreOpen: r.bases.Store.Opened()}
	isAuthor := mine.Version.Author == r.self || in.theirs.Version.Author == r.self // else it cannot know whether it may
	if isAuthor && !in.baseless {
		c.Base = r.bases.Common(in.path, in.theirs)
	}
	c.Binary = c.Base != nil && r.bases.IsBinary(c.Base.Content) || r.looksBinary(in.path)
	if held, _ := r.mountLocks.Covers(in.path); !held { // else no other node gets the lock
		c.Authors = r.inquiries.State(in.question, time.Now())
	}
	return c
}

// looksBinary reports whether the file at a path has a zero byte near its start.
func (r *Replica) looksBinary(path string) bool {
	f, err := r.root.OpenFile(path)
	if err != nil {
		return false
	}
	defer f.Close()
	begin := make([]byte, 8000)
	n, _ := f.Read(begin)
	return slices.Contains(begin[:n], 0)
}

// isObsolete reports whether an incoming version was deleted so long ago that every member knows.
//
// One that the horizon has passed while it was queued was not: its deletion would have been queued behind it. Its
// author has lost it instead, and has gone on with later stamps.
func (r *Replica) isObsolete(in *incoming, mine *merkle.Entry) bool {
	uncounted := func(p *peer) bool { return !reconcile.Counted(in.theirs, r.members[p.ID], r.catalog.Horizon()) }
	if in.theirs.Live() && (in.aboveHorizon || slices.ContainsFunc(in.from, uncounted)) {
		return false
	}
	return reconcile.Obsolete(in.path, mine, in.theirs, r.catalog.Seen(), r.catalog.Horizon(), func(yield func(merkle.Vector) bool) {
		for _, p := range in.from {
			if !yield(p.Seen) {
				return
			}
		}
	})
}

// awaitedInUnit returns the file that an incoming version waits for, because its unit is held or may yet be; or "".
func (r *Replica) awaitedInUnit(in *incoming) string {
	if r.review.MayHoldUnit(in.path) || r.readsRestoredDatabase(in.path) {
		u, _ := unit.Of(in.path, unit.ByName)
		return u.Root
	}
	if r.paths.count(onHold) == 0 {
		return ""
	}
	return r.heldUnits.Awaited(in.path, !in.theirs.Live())
}

// vacant reports whether e can be staged at a path: nothing is or was there, and e is small.
func (r *Replica) vacant(path string, e *merkle.Entry) bool {
	rec := r.catalog.Record(path)
	switch {
	case e == nil || rec != nil && (rec.Kind != 0 || rec.Ignored || rec.Behind):
		return false
	case r.isShelved(path) || r.at(path).is(deletePending|leftBehind|troubled) || r.carrier(path) != nil:
		return false
	case e.IsDir() && !r.catalog.Scanned() && r.folder.DiskAt(path).Kind == merkle.Dir: // it may have the same files
		return false
	}
	return e.Kind != merkle.File || e.Size <= maxStagedFile && e.Link.IsZero()
}

// mayGather reports whether in is a directory that the peer reports as neither empty nor too large.
func (r *Replica) mayGather(in *incoming) bool {
	return in.theirs.IsDir() && in.below > 0 && in.below < maxStaged && r.allows(stageDir, in.path) && !r.tree.HasLive(in.path)
}

// awaitedCopy returns the path that a deletion waits for, or "". That path is about to get the content of the deleted
// file, and can take it from there without a fetch.
func (r *Replica) awaitedCopy(in *incoming, mine *merkle.Entry) string {
	if in.theirs.Live() || !mine.Live() || mine.Kind != merkle.File || time.Since(in.came) > maxArrival || r.isAwaitedAbove(in.path) {
		return ""
	}
	if mine.Size == 0 {
		return r.awaitedEmptyCopy(in, mine)
	}
	for path := range r.fetcher.Paths(mine.Content) {
		if path != in.path {
			return path
		}
	}
	return r.bundledElsewhere(mine.Content)
}

// awaitedEmptyCopy is awaitedCopy for an empty file, which only a mount has to follow. Its mtime identifies it.
func (r *Replica) awaitedEmptyCopy(in *incoming, mine *merkle.Entry) string {
	if !r.isMounted() || r.paths.count(inbound) > fewChanges {
		return ""
	}
	for path, queue := range r.paths.queues() {
		if e := queue[0].theirs; path != in.path && e.Kind == merkle.File && e.Size == 0 && e.MTime == mine.MTime {
			return path
		}
	}
	return ""
}

// maxArrival is how long a deletion waits for the same content to have come under another name.
const maxArrival = fetcher.MaxWait
