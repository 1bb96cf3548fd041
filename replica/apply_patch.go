package replica

import (
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/state/intent"
	"resonate/transfer"
)

// On a disk without clones, a small edit of a large file is applied as a patch to the spare version in the history
// (folder/patch.go). The displaced file must then replace that spare. So a patched file never waits or goes elsewhere:
// the loop swaps it in at once, or the patch is undone and the version is fetched whole.

// triesPatch reports whether the fetch of a version may use a patch. It may not after a failed one.
func (r *Replica) triesPatch(in *incoming) bool {
	last := in.want.Job()
	return in.theirs.Size >= folder.MinThinned && (last == nil || last.Patch == nil) && r.mayPatch(in)
}

// mayPatch reports whether a version simply replaces the synced file, which then goes to the history.
func (r *Replica) mayPatch(in *incoming) bool {
	p, e, mine := r.at(in.path), in.theirs, r.tree.Get(in.path)
	switch {
	case p.first() != in || in.own || in.inBatch != nil || r.o.Lazy || r.at(dirOf(in.path)).is(noRenames):
	case r.folder.Volume.Positional: // the note of a patch knows its two files by their IDs
	case p.is(unpublished|beingRebased) || r.uncertain() || r.knownAt(in.path) == nil:
	case e.Version.Vector.Compare(mine.Version.Vector) != merkle.After:
	case !e.Link.IsZero() || !mine.Link.IsZero() || e.Mode&folder.Unlocked != folder.Unlocked:
	default:
		info, err := r.root.Lstat(in.path)
		return err == nil && info.Links == 1 && r.checkUnused(in.path, e, r.probe()) == nil && !r.hasUnseenJournal(in)
	}
	return false
}

// patch starts a worker that applies the blocks which j has fetched as a patch.
func (r *Replica) patch(in *incoming, j *transfer.Job) {
	in.phase = phasePatching
	r.loop.Go(func() {
		err := r.folder.MakePatch(r.ctx, j.Patch, j.Temp, j.Entry, func(temp string, disk index.Disk) error {
			i := intent.Put(intent.Change{Path: j.Path, Entry: j.Entry}, temp, disk)
			return r.afterIntent(i, func() error { return r.putPatched(in, j, temp, disk) })
		})
		r.loop.Post(func() {
			if err != nil {
				r.log.Info("a patch did not complete normally", "path", j.Path, "cause", err)
			}
			r.temps.RemoveOrRetry("patch.fetched", j.Temp)
			in.phase = phaseQueued
			r.resume(in.path)
		})
	})
}

// putPatched swaps a patched file in, and ends its version. If that is not the next step, it leaves the file alone.
func (r *Replica) putPatched(in *incoming, j *transfer.Job, temp string, disk index.Disk) error {
	info, err := r.root.Lstat(in.path)
	if err != nil || !r.mayPatch(in) || !j.Patch.Follows(info) || !r.knownAt(in.path).Is(info) {
		return errChangedHere
	}
	in.phase, in.content = phaseFlushed, placer.Written(temp, disk, j.Blocks)
	if err := r.applyPatched(in); err != nil {
		in.phase, in.content = phasePatching, placer.Content{} // until the patch is undone
		return err
	}
	r.log.Debug("patched", "path", in.path)
	r.endIncoming(in)
	return nil
}

// applyPatched applies a version if its next step is a plain put.
func (r *Replica) applyPatched(in *incoming) error {
	now := time.Now()
	f := r.facts(in.path, r.at(in.path), now)
	s, o := r.step(in, &f, now)
	if s.Do != reconcile.DoPut || o.exists() || s.Plan.Copy != nil || !merkle.SameEntry(s.Plan.Entry, in.theirs) {
		return errChangedHere
	}
	return r.applyQueued(in, s.Plan)
}

// spareBlocks returns the blocks of a large file that is about to go to the history, if its record vouches for them.
func (r *Replica) spareBlocks(p *placer.Put) merkle.BlockList {
	path := p.Path
	if p.Expect.Size < folder.MinThinned || p.CopyPath != "" || r.at(path).is(unpublished) || r.uncertain() {
		return nil
	}
	known := r.knownAt(path)
	info, err := r.root.Lstat(path)
	if err != nil || known == nil || !known.Is(info) {
		return nil
	}
	return r.catalog.BlocksOf(path, known.Content)
}
