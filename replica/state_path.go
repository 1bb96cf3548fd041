package replica

import (
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// Only these two functions convert between the state of a path and its stored form, for the index and the intents. What
// they leave out, the next start gets from its scan and from the peers.

// loadPath restores the saved state of a path.
func (r *Replica) loadPath(path string, from index.Record) {
	r.worked++
	r.reportRefused(path, from.Disk)
	if len(from.Before) > 0 {
		r.bases.Track(path)
	}
	r.paths.note(path, onHoldBefore, from.Held)
	if from.Suspect && from.Unwanted.IsZero() && from.Disk.Kind == merkle.File && from.Disk.Inode != 0 {
		r.paths.mark(path, inDoubt)
	}
	if from.Entry != nil {
		r.links.Synced.Add(path, from.Entry)
	}
	r.catalog.Load(path, from)
}

// savePath returns what the index is to hold of a path.
func (r *Replica) savePath(path string) index.Change {
	p := r.at(path)
	c := r.catalog.Stored(path, p.held.ofCopy() || p.is(onHoldBefore))
	if to := c.Record; to != nil {
		to.Held, to.Suspect = to.Held || p.held.ofBurst(), to.Suspect || p.is(inDoubt)
		if p.held.fact() == reconcile.Undoing {
			to.Suspect, to.Unwanted = true, p.held.fingerprint()
		}
	}
	return c
}
