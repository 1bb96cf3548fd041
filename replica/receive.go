package replica

import (
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/fetcher"
	"resonate/replica/internal/core/peers/progress"
	"resonate/syncproto"
)

func (r *Replica) handleAnnouncements(p *peer, m *syncproto.Announcements) error {
	for i := range m.List {
		a := &m.List[i]
		if err := folder.Allowed(a.Path); err != nil {
			return err
		}
		if n := reconcile.ParseNote(a.Path, a.Entry); n != nil {
			if err := r.notes.Announced(p, a, n); err != nil {
				return err
			}
			continue
		}
		if r.sessions.WillMove(p, a.Path, a.Entry) {
			p.Ack(a.Seq)
			r.postponeBatch(r.openBatches[p])
			continue
		}
		files, err := bundleOf(p, a)
		if err != nil {
			return err
		}
		in := &incoming{
			path: a.Path, theirs: a.Entry, dirMTime: a.Hint, below: a.Below, edit: a.Edit, database: a.Database,
			want: fetcher.Want{Data: a.Data, Blocks: a.Blocks, Count: a.BlockCount, Difference: a.Difference},
			from: []*peer{p}, acks: []ack{{to: p, seq: a.Seq}}, supply: r.supplyOf(p, a),
		}
		if files == nil {
			r.enqueueAnnounced(in)
		} else {
			r.enqueueWithBundle(in, files)
		}
		r.addToBatch(p, in)
	}
	if m.UploadsEnded {
		r.endUploads(p)
	}
	r.expected.Update() // before any of them is in the folder
	return nil
}

// endIncoming acknowledges a version that has been handled, and removes it from its queue.
func (r *Replica) endIncoming(in *incoming) {
	r.openBundle(in)
	r.problem(in.path, "", "")
	if in.counted {
		r.received.Finish(progress.Of(in.theirs))
	}
	if in.content.Ready() && !r.handOver(in) {
		r.discardContent(in)
	}
	r.fetcher.Arrived(in.from)
	r.retryClashing(in)
	r.copies.Applied(in.path)
	in.acknowledge()
	r.drop(in)
	if r.mountLocks.Yields(in.path) && !r.lacksSynced(in) {
		r.mountLocks.Yielded(in.path)
	}
	dir := dirOf(in.path)
	r.noteBypassed(in)
	r.resume(in.path)
	r.resume(dir)
	r.removeEmptied(dir)
}

// lacksSynced reports whether a version has ended without being in the tree and in place.
func (r *Replica) lacksSynced(in *incoming) bool {
	synced := r.tree.Get(in.path)
	if !in.theirs.Live() {
		return synced.Live()
	}
	return !merkle.SameEntry(synced, in.theirs) || r.catalog.CurrentDisk(in.path).Kind == 0 && !r.mayLack(in.path, synced) && !r.ignoresIncoming(in)
}
