package replica

import (
	"errors"
	"slices"
	"time"

	"resonate/internal/reconcile"
)

// The group of a new directory gathers all that is announced below it. So no program sees a part of it, and it needs
// one rename and one event. A directory with maxStaged entries or more is created at once; its contents form groups.

// bypassStaged notes that in is applied apart from its group. After a rule file, all other paths are too.
func (rc *receiver) bypassStaged(in *incoming) {
	b := rc.paths.stagedParent(in)
	if rc.catalog.HasRules(in.path) {
		rc.dissolveStaged(b)
		return
	}
	b.arrived[in.path] = true
	delete(b.fetch, in.path) // an earlier version may have failed there
	rc.noteArrival(b)
}

// fetchForStaged starts to fetch a file for a group. It returns false if the file must be applied alone: the same
// content is on its way to another path, which may wait for this directory.
func (rc *receiver) fetchForStaged(in *incoming) (joins bool, err error) {
	if err = rc.applier.fetch(in); errors.As(err, new(obstacle)) {
		rc.bypassStaged(in)
		return false, nil
	}
	rc.paths.stagedParent(in).fetch[in.path] = true
	return true, err
}

// gatherInStaged adds a version to the group of its parent.
func (rc *receiver) gatherInStaged(in *incoming, plan reconcile.Plan) {
	b := rc.paths.stagedParent(in)
	delete(b.fetch, in.path)
	rc.joinStaged(b, in, plan)
	rc.noteArrival(b)
}

// beginStaged begins to gather the contents of a new directory.
func (rc *receiver) beginStaged(in *incoming, plan reconcile.Plan) {
	b := &applyGroup{
		top: in.path, expected: int(in.below) + 1, begun: time.Now(), lastArrival: time.Now(), arrived: make(map[string]bool), fetch: make(map[string]bool),
	}
	rc.gathering = append(rc.gathering, b)
	rc.joinStaged(b, in, plan)
	rc.noteArrival(b)
	rc.loop.WakeIn(gatherPause)
}

func (rc *receiver) joinStaged(b *applyGroup, in *incoming, plan reconcile.Plan) {
	in.phase = phaseStaged
	b.arrived[in.path] = true
	b.add(&groupPath{in: in, mine: rc.tree.Get(in.path), entry: plan.Entry, data: in.want.Data, bundle: in.bundle})
	if !plan.Entry.IsDir() {
		return
	}
	rc.paths.setStaged(in.path, b)
	rc.resume(in.path) // for the versions that wait for this directory
	for _, later := range rc.at(in.path).incoming[1:] {
		if later.further && later.bundle != nil && !later.inProgress() {
			rc.gatherFurther(b, later)
		}
	}
}

// noteBypassed notes that a version below a group was handled alone, perhaps in an ignored directory.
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

// noteArrival notes that a path of b has arrived, and closes b if it is complete or large enough.
func (rc *receiver) noteArrival(b *applyGroup) {
	b.lastArrival = time.Now()
	if (len(b.arrived)+b.bundled >= b.expected && len(b.fetch) == 0) || b.bytes >= maxStagedBytes {
		rc.closeGroup(b)
	}
}

// closeStagedDirs closes the staged directories that have waited long enough, or that a move into them waits for.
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
