package replica

import (
	"errors"
	"slices"
	"time"

	"resonate/internal/reconcile"
)

// This file gathers the group of a new directory (see receive_group.go). The group collects all versions that are
// announced below the directory, so that no program sees a part of it, and it needs only one rename.
//
// The directory's announcement says how many entries it has. The group is closed when all have arrived, when it reaches
// maxStagedBytes, or after a timeout. A version that cannot be staged bypasses the group: it counts as arrived, and is
// applied alone afterwards. A directory with maxStaged entries or more is created at once, and its contents form their
// own groups.

// bypassStaged records that the version in, which is below a staged directory, is applied alone. If it is a rule file,
// the staging is given up, because the rules may change what happens to the other paths.
func (rc *receiver) bypassStaged(in *incoming) {
	b := rc.paths.stagedParent(in)
	if rc.catalog.HasRules(in.path) {
		rc.dissolveStaged(b)
		return
	}
	b.arrived[in.path] = true
	delete(b.fetch, in.path) // The fetch of an earlier version of this path may have failed.
	rc.noteArrival(b)
}

// fetchForStaged starts to fetch a file that belongs into a staged directory. joins is false if the file must be
// applied alone. That is so if the same content is being fetched for another path, which may in turn wait for this
// directory.
func (rc *receiver) fetchForStaged(in *incoming) (joins bool, err error) {
	if err = rc.applier.fetch(in); errors.As(err, new(obstacle)) {
		rc.bypassStaged(in)
		return false, nil
	}
	rc.paths.stagedParent(in).fetch[in.path] = true
	return true, err
}

// gatherInStaged adds a version to those that are collected for the staged directory above it.
func (rc *receiver) gatherInStaged(in *incoming, plan reconcile.Plan) {
	b := rc.paths.stagedParent(in)
	delete(b.fetch, in.path)
	rc.joinStaged(b, in, plan)
	rc.noteArrival(b)
}

// beginStaged is called with the version of a new directory. It starts to collect the versions below that directory, so
// that all can be assembled under a temporary name and renamed into place at once.
func (rc *receiver) beginStaged(in *incoming, plan reconcile.Plan) {
	b := &applyGroup{
		top: in.path, expected: int(in.below) + 1, begun: time.Now(), lastArrival: time.Now(), arrived: make(map[string]bool), fetch: make(map[string]bool),
	}
	rc.gathering = append(rc.gathering, b)
	rc.joinStaged(b, in, plan)
	rc.noteArrival(b)
	rc.loop.WakeIn(gatherPause)
}

// joinStaged adds a version to b. A directory is marked as staged, so that the versions below it join b too.
func (rc *receiver) joinStaged(b *applyGroup, in *incoming, plan reconcile.Plan) {
	in.phase = phaseStaged
	b.arrived[in.path] = true
	b.add(&groupPath{in: in, mine: rc.tree.Get(in.path), entry: plan.Entry, data: in.want.Data, bundle: in.bundle})
	if !plan.Entry.IsDir() {
		return
	}
	rc.paths.setStaged(in.path, b)
	rc.resume(in.path) // The versions that wait for this directory can join now.
	for _, later := range rc.at(in.path).incoming[1:] {
		if later.further && later.bundle != nil && !later.inProgress() {
			rc.gatherFurther(b, later)
		}
	}
}

// noteBypassed counts a version that was handled alone, for example in an ignored directory, as arrived in the staged
// directory above it. That directory would otherwise wait for it until its timeout.
func (rc *receiver) noteBypassed(in *incoming) {
	if rc.paths.count(beingStaged) == 0 || !in.theirs.Live() {
		return
	}
	for dir := dirOf(in.path); dir != ""; dir = dirOf(dir) {
		if b := rc.paths.openStaged(dir); b != nil {
			b.arrived[in.path] = true
			rc.noteArrival(b)
			return
		}
	}
}

// noteArrival is called when a path of the staged directory b has arrived. It restarts the timeout for the next one,
// and has the directory written if it is complete or large enough.
func (rc *receiver) noteArrival(b *applyGroup) {
	b.lastArrival = time.Now()
	if (len(b.arrived)+b.bundled >= b.expected && len(b.fetch) == 0) || b.bytes >= maxStagedBytes {
		rc.closeGroup(b)
	}
}

// closeStagedDirs starts to write each staged directory whose wait for more contents has timed out. It does so at once
// if a queued move has its target in that directory, and so waits for it.
func (rc *receiver) closeStagedDirs(now time.Time) {
	rc.gathering = slices.DeleteFunc(rc.gathering, func(b *applyGroup) bool { return b.closed })
	for _, b := range rc.gathering {
		switch wait := min(gatherPause-now.Sub(b.lastArrival), gatherTime-now.Sub(b.begun)); {
		case b.closed:
		case wait > 0 && !rc.notes.Due.HasTargetBelow(b.top):
			rc.loop.WakeIn(wait)
		default:
			rc.closeGroup(b)
		}
	}
}
