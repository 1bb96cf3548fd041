package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/merkle"
	"resonate/reconcile"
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

// needsOwnInode reports whether a version needs a new file although its content is here: a peer has replaced the file,
// or the synced metadata are to be set again on a file that has other names, which keep theirs.
func (r *Replica) needsOwnInode(in *incoming) bool {
	if !in.own {
		return r.replacesInMount(in.path, in.theirs)
	}
	info, err := r.root.Lstat(in.path)
	return err == nil && info.Kind == beneath.File && info.Links > 1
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
