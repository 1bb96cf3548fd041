package replica

import (
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// On a disk without clones, a small edit of a large file is applied as a patch to the spare version in the history
// (folder/historydir/patch.go). The displaced file must then replace that spare. So a patched file never waits or goes
// elsewhere: the loop swaps it in at once, or the patch is undone and the version is fetched whole.

// patch starts a worker that applies the blocks which j has fetched as a patch.
func (rc *receiver) patch(in *incoming, j *transfer.Job) {
	in.phase = phasePatching
	rc.loop.Go(func() {
		err := rc.history.MakePatch(rc.ctx, j.Patch, j.Temp, j.Entry, func(temp string, disk index.Disk) error {
			i := intent.Put(intent.Change{Path: j.Path, Entry: j.Entry}, temp, disk)
			return rc.applier.afterIntent(i, func() error { return rc.putPatched(in, j, temp, disk) })
		})
		rc.loop.Post(func() {
			if err != nil {
				rc.log.Info("a patch did not complete normally", "path", j.Path, "cause", err)
			}
			rc.temps.RemoveOrRetry("patch.fetched", j.Temp)
			in.phase = phaseQueued
			rc.resume(in.path)
		})
	})
}

// putPatched swaps a patched file in, and ends its version. If that is not the next step, it leaves the file alone.
func (rc *receiver) putPatched(in *incoming, j *transfer.Job, temp string, disk index.Disk) error {
	info, err := rc.root.Lstat(in.path)
	if err != nil || !rc.applier.mayPatch(in) || !j.Patch.Follows(info) || !rc.knownAt(in.path).Is(info) {
		return errChangedHere
	}
	in.phase, in.content = phaseFlushed, placer.Written(temp, disk, j.Blocks)
	if err := rc.applyPatched(in); err != nil {
		in.phase, in.content = phasePatching, placer.Content{} // until the patch is undone
		return err
	}
	rc.log.Debug("patched", "path", in.path)
	rc.endIncoming(in)
	return nil
}

// applyPatched applies a version if its next step is a plain put.
func (rc *receiver) applyPatched(in *incoming) error {
	now := time.Now()
	f := rc.backlog.facts(in.path, rc.at(in.path), now)
	s, o := rc.planner.step(in, &f, now)
	if s.Do != reconcile.DoPut || o.exists() || s.Plan.Copy != nil || !merkle.SameEntry(s.Plan.Entry, in.theirs) {
		return errChangedHere
	}
	return rc.applier.applyQueued(in, s.Plan)
}
