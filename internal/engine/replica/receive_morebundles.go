package replica

import "slices"

// A directory with more small files than fit into one bundle (backlog_bundle.go) is announced again with each further
// bundle. Each further bundle is attached to a repeat of the directory's version, which waits in the directory's queue.
// Code that waits for incoming files therefore sees these files too.
//
// A further bundle joins the group of its directory, or a later group if the directory is already in place. So a large
// directory grows as its bundles arrive. To make it appear all at once, this node would have to delay the
// acknowledgements and the edits of all its files until the last bundle had been transferred.

// maxFurther is how many bundles of one existing directory are applied at a time. It bounds the work of a turn, in
// which the loop may put all of them in place.
const maxFurther = 4

// mayQueueFurther reports whether the bundle b can wait as a whole in the queue of dir, instead of file by file. It
// must include its contents, and overlap no queued bundle. It also cannot if notices are in use (session/notices.go),
// because a mount has to know of each file that is on its way.
func (rc *receiver) mayQueueFurther(dir string, b *inBundle) bool {
	return b.contents != nil && !rc.sessions.UsesNotices() &&
		!slices.ContainsFunc(rc.at(dir).incoming, func(in *incoming) bool { return in.bundle.overlaps(b) })
}

// enqueueFurther queues the version of a directory, and behind it a repeat of that version, to which it attaches b.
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

// gatherFurther adds the bundle of in to b, in which its directory is being staged. If the bundle cannot be applied as
// a whole, its files are queued one by one.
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

// groupFurther has the next bundles in the queue of an existing directory applied in bulk, and reports whether that of
// first was among them. The caller has found that first needs no work apart from its bundle. The same is then true of
// the later bundles from the same peer, which repeat the directory's version.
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
