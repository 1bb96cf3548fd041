package replica

import (
	"cmp"

	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/safety/triage"
)

// Only these two functions convert between the state of a path and its stored form, for the index and the intents. What
// they leave out, the next start gets from its scan and from the peers.

// loadPath restores the saved state of a path.
func (r *Replica) loadPath(path string, from index.Record) {
	r.worked++
	r.reportRefused(path, from.Disk)
	if len(from.Before) > 0 {
		if r.bases.Track(path); !from.Entry.Live() {
			r.bases.NoteDeleted(path)
		}
	}
	r.paths.setHeldBefore(path, hold.Stored(from, r.index.Meta))
	if from.Suspect && from.Unwanted.IsZero() && from.Disk.Kind == merkle.File && from.Disk.Inode != 0 {
		r.reread.AfterSync(path)
	}
	if from.Entry != nil {
		r.links.Synced.Add(path, from.Entry)
	}
	r.catalog.Load(path, from)
}

// savePath returns what the index is to hold of a path.
func (r *Replica) savePath(path string) index.Change {
	p := r.at(path)
	c := r.catalog.Stored(path, p.is(onHold|onHoldBefore))
	if c.Record != nil && (p.is(onHold|onHoldBefore) || r.reread.Has(path, reread.FailedSync)) {
		to := new(*c.Record)
		c.Record = to
		cmp.Or(p.held.why(), p.heldBefore).Store(to)
		to.Suspect = to.Suspect || r.reread.Has(path, reread.FailedSync)
		if p.held.fact() == reconcile.Undoing {
			to.Suspect, to.Unwanted = true, triage.Fingerprint(p.held.attrs)
		}
	}
	return c
}

// meta returns the stored state of the replica as a whole.
func (r *Replica) meta(clean bool) *index.Meta {
	boot := r.o.BootID
	if r.unclean { // until the folder is scanned, a kill must not hide the crash
		boot, clean = r.before, false
	}
	m := &index.Meta{
		Node: r.self, Boot: boot, Clean: clean, Reserved: r.catalog.Stamps.Reserved(),
		Seen: r.catalog.Seen(), Horizon: r.catalog.Horizon(), Written: r.catalog.Gathered(),
	}
	r.reread.Save(m)
	r.metadata.Save(m)
	r.lineage.Save(m)
	r.backups.Save(m)
	if clean { // no more stamps are issued, so the next run need not skip a minute ahead
		m.Reserved = r.catalog.Stamps.Last()
	}
	for _, n := range merkle.SortedNodes(r.members) {
		m.Members = append(m.Members, index.Known{Node: n, Seen: r.members[n]})
	}
	return m
}
