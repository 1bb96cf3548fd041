package replica

import "slices"

// A directory with more small files than fit one bundle is announced again with each further bundle. Each of these
// waits in the queue of the directory, behind its version, so that whatever waits for incoming files also sees them.
//
// A further bundle joins the group of its directory, or a later one once that is in place. A large directory therefore
// grows as its bundles arrive. To rename it as a whole, this node would have to hold back the acknowledgements and the
// edits of all its files until the last has crossed the line.

// maxFurther is how many bundles of one directory are staged at a time. The loop may put them in place in one turn.
const maxFurther = 4

// mayQueueFurther reports whether b can wait in the queue of a directory. A mount must be notified of each file on its
// way.
func (rc *receiver) mayQueueFurther(dir string, b *inBundle) bool {
	return b.contents != nil && !rc.sessions.UsesNotices() &&
		!slices.ContainsFunc(rc.at(dir).incoming, func(in *incoming) bool { return in.bundle.overlaps(b) })
}

// enqueueFurther queues the version of a directory, and behind it a copy that has the bundle.
func (rc *receiver) enqueueFurther(in *incoming, b *inBundle) {
	further := &incoming{
		path: in.path, theirs: in.theirs, from: slices.Clone(in.from), acks: slices.Clone(shareAcks(in.acks, 1)), further: true,
	}
	rc.backlog.enqueueAnnounced(in)
	further.receivedAt, further.aboveHorizon = in.receivedAt, in.aboveHorizon
	rc.paths.setIncoming(in.path, append(rc.at(in.path).incoming, further))
	rc.backlog.attach(further, b)
	if staged := rc.paths.openStaged(in.path); staged != nil {
		rc.gatherFurther(staged, further)
		rc.noteArrival(staged)
	}
}

// gatherFurther adds a further bundle to the group that gathers its directory, as a whole or file by file.
func (rc *receiver) gatherFurther(b *applyGroup, in *incoming) {
	if rc.bundleJoins(in, groupAside) {
		b.addFurther(in)
	} else {
		rc.backlog.openBundle(in)
	}
}

func (b *applyGroup) addFurther(in *incoming) {
	in.phase = phaseStaged
	b.add(&groupPath{in: in, entry: in.theirs, bundle: in.bundle})
}

// groupFurther groups the bundles at the head of a directory's queue, and reports whether there were any. The first
// version in the queue has nothing else left to do, so neither have the copies that the same peer has announced.
func (rc *receiver) groupFurther(first *incoming) bool {
	queue := rc.at(first.path).incoming
	for _, in := range queue[:min(len(queue), maxFurther)] {
		waits := in.further && in.bundle != nil && !in.inProgress() && !in.alone
		if !waits || in.from[0] != first.from[0] || !rc.bundleJoinsInPlace(in) {
			break
		}
		rc.groupWithRoom().addFurther(in)
	}
	return first.inProgress()
}
