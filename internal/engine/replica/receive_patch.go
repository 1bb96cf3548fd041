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

// On a disk that cannot clone files, a small edit of a large file would cost a whole copy. Instead, the changed blocks
// are written into the spare, a whole earlier version that the history keeps, and the spare is swapped with the file
// (folder/historydir/patch.go).
//
// The file that is swapped out must become the new spare. So a patched file can neither wait nor go anywhere else, such
// as to a conflict copy. Either the loop swaps it in at once, or the patch is undone and the version is fetched whole.

// patch starts a worker that writes the blocks fetched by j into the spare, a whole earlier version of the file that
// the history keeps. Once the intent is durable, the loop swaps the result in (putPatched). If anything fails, the
// version stays queued and is resumed.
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

// putPatched swaps the patched file temp into place, and finishes the version. It returns errChangedHere if the file in
// the folder has changed while the worker ran, or if the next step is no longer a plain replacement.
func (rc *receiver) putPatched(in *incoming, j *transfer.Job, temp string, disk index.Disk) error {
	info, err := rc.root.Lstat(in.path)
	if err != nil || !rc.applier.mayPatch(in) || !j.Patch.Follows(info) || !rc.knownAt(in.path).Is(info) {
		return errChangedHere
	}
	in.phase, in.content = phaseFlushed, placer.Written(temp, disk, j.Blocks)
	now := time.Now()
	f := rc.backlog.facts(in.path, rc.at(in.path), now)
	s, o := rc.planner.step(in, &f, now)
	if s.Do != reconcile.DoPut || o.exists() || s.Plan.Copy != nil || !merkle.SameEntry(s.Plan.Entry, in.theirs) {
		err = errChangedHere
	} else {
		err = rc.applier.applyQueued(in, s.Plan)
	}
	if err != nil {
		// The version stays busy until the worker has undone the patch.
		in.phase, in.content = phasePatching, placer.Content{}
		return err
	}
	rc.log.Debug("patched", "path", in.path)
	rc.endIncoming(in)
	return nil
}
