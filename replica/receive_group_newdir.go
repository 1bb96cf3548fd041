package replica

import (
	"errors"
	"time"

	"resonate/reconcile"
)

// The group of a new directory gathers all that is announced below it. So no program sees a part of it, and it needs
// one rename and one event. A directory with maxStaged entries or more is created at once; its contents form groups.

// bypassStaged notes that in is applied apart from its group. After a rule file, all other paths are too.
func (r *Replica) bypassStaged(in *incoming) {
	b := r.stagedParent(in)
	if r.catalog.HasRules(in.path) {
		r.dissolveStaged(b)
		return
	}
	b.arrived[in.path] = true
	delete(b.fetch, in.path) // an earlier version may have failed there
	r.noteArrival(b)
}

// fetchForStaged starts to fetch a file for a group. It returns false if the file must be applied alone: the same
// content is on its way to another path, which may wait for this directory.
func (r *Replica) fetchForStaged(in *incoming) (joins bool, err error) {
	if err = r.fetch(in); errors.As(err, new(waitError)) {
		r.bypassStaged(in)
		return false, nil
	}
	r.stagedParent(in).fetch[in.path] = true
	return true, err
}

// gatherInStaged adds a version to the group of its parent.
func (r *Replica) gatherInStaged(in *incoming, plan reconcile.Plan) {
	b := r.stagedParent(in)
	delete(b.fetch, in.path)
	r.joinStaged(b, in, plan)
	r.noteArrival(b)
}

// beginStaged begins to gather the contents of a new directory.
func (r *Replica) beginStaged(in *incoming, plan reconcile.Plan) {
	b := &applyGroup{
		top: in.path, expected: int(in.below) + 1, begun: time.Now(), lastArrival: time.Now(), arrived: make(map[string]bool), fetch: make(map[string]bool),
	}
	r.joinStaged(b, in, plan)
	r.noteArrival(b)
	r.loop.WakeIn(gatherPause)
}

func (r *Replica) joinStaged(b *applyGroup, in *incoming, plan reconcile.Plan) {
	in.phase = phaseStaged
	b.arrived[in.path] = true
	b.add(&groupPath{in: in, mine: r.tree.Get(in.path), entry: plan.Entry, data: in.want.Data, bundle: in.bundle})
	if !plan.Entry.IsDir() {
		return
	}
	r.paths.setStaged(in.path, b)
	r.resume(in.path) // for the versions that wait for this directory
	for _, later := range r.at(in.path).incoming[1:] {
		if later.further && later.bundle != nil && !later.underWay() {
			r.gatherFurther(b, later)
		}
	}
}

// noteBypassed notes that a version below a group was handled alone, perhaps in an ignored directory.
func (r *Replica) noteBypassed(in *incoming) {
	if r.paths.count(beingStaged) == 0 || !in.theirs.Live() {
		return
	}
	for dir := dirOf(in.path); dir != ""; dir = dirOf(dir) {
		if b := r.openStaged(dir); b != nil {
			b.arrived[in.path] = true
			r.noteArrival(b)
			return
		}
	}
}

// noteArrival notes that a path of b has arrived, and closes b if it is complete or large enough.
func (r *Replica) noteArrival(b *applyGroup) {
	b.lastArrival = time.Now()
	if (len(b.arrived)+b.bundled >= b.expected && len(b.fetch) == 0) || b.bytes >= maxStagedBytes {
		r.closeGroup(b)
	}
}

// closeStagedDirs closes the staged directories that have waited long enough, or that a move into them waits for.
func (r *Replica) closeStagedDirs(now time.Time) {
	for _, b := range r.stagedDirs() {
		switch wait := min(gatherPause-now.Sub(b.lastArrival), gatherTime-now.Sub(b.begun)); {
		case b.closed:
		case wait > 0 && !r.notes.Due.HasTargetBelow(b.top):
			r.loop.WakeIn(wait)
		default:
			r.closeGroup(b)
		}
	}
}
