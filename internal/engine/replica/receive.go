package replica

import (
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file has the two ends of an incoming version's life: a peer's announcement is queued, and a version that has
// been handled is acknowledged. backlog.go describes the steps in between.

// handleAnnouncements queues the versions that p has announced. The notes of moves go to package moves instead. An
// error means that the peer has violated the protocol, and ends the session.
func (rc *receiver) handleAnnouncements(p *peer, m *syncproto.Announcements) error {
	for i := range m.List {
		a := &m.List[i]
		if err := folder.Allowed(a.Path); err != nil {
			return err
		}
		if n := reconcile.ParseNote(a.Path, a.Entry); n != nil {
			if err := rc.notes.Announced(p, a, n); err != nil {
				return err
			}
			continue
		}
		// The peer is about to follow a move that it has been sent, so this path is out of date.
		if rc.notes.WillMove(p, a.Path, a.Entry) {
			p.Ack(a.Seq)
			rc.publisher.postponeBatch(rc.openBatches[p])
			continue
		}
		files, err := bundleOf(p, a)
		if err != nil {
			return err
		}
		in := &incoming{
			path: a.Path, theirs: a.Entry, dirMTime: a.Hint, below: a.Below, edit: a.Edit, database: a.Database,
			want: fetcher.Want{Data: a.Data, Blocks: a.Blocks, Count: a.BlockCount, Difference: a.Difference},
			from: []*peer{p}, acks: []ack{{to: p, seq: a.Seq}}, availability: rc.backlog.supplyOf(p, a),
		}
		if files == nil {
			rc.backlog.enqueueAnnounced(in)
		} else {
			rc.enqueueWithBundle(in, files)
		}
		rc.addToBatch(p, in)
	}
	if m.UploadsEnded {
		rc.backlog.endUploads(p)
	}
	// The mount must know of these versions before any of them reaches the folder.
	rc.closeToOpen.Update()
	return nil
}

// endIncoming finishes a version that was applied or is obsolete. It acknowledges the version, removes it from its
// queue, and resumes the versions that wait for its path or its directory.
func (rc *receiver) endIncoming(in *incoming) {
	rc.backlog.openBundle(in)
	rc.problem(in.path, "", "")
	if in.counted {
		rc.received.Finish(progress.Of(in.theirs))
	}
	if in.content.Ready() && !rc.handOver(in) {
		rc.backlog.discardContent(in)
	}
	rc.backlog.fetcher.Arrived(in.from)
	rc.applier.retryClashing(in)
	rc.replication.Applied(in.path)
	in.acknowledge()
	rc.backlog.drop(in)
	if rc.mountLocks.Yields(in.path) && !rc.lacksSynced(in) {
		rc.mountLocks.Yielded(in.path)
	}
	dir := dirOf(in.path)
	rc.noteBypassed(in)
	rc.resume(in.path)
	rc.resume(dir)
	rc.applier.removeEmptied(dir)
}

// lacksSynced reports whether a finished version has failed to take effect. A deletion has failed if the path is still
// live. Any other version has failed if it is not the synced entry, or if its file should be on disk and is not.
func (rc *receiver) lacksSynced(in *incoming) bool {
	synced := rc.tree.Get(in.path)
	if !in.theirs.Live() {
		return synced.Live()
	}
	return !merkle.SameEntry(synced, in.theirs) ||
		rc.catalog.CurrentDisk(in.path).Kind == 0 && !rc.mayLack(in.path, synced) && !rc.applier.ignoresIncoming(in)
}
