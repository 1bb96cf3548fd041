package replica

import (
	"cmp"

	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file converts between the state in memory and its stored form, which the index and the intents use. For a path,
// only loadPath and savePath do that. Whatever they leave out, such as unpublished changes and incoming versions, the
// next run gets from its scan and from the peers.

// loadPath restores the saved state of a path.
func (ld *ledger) loadPath(path string, from index.Record) {
	ld.worked++
	ld.reportRefused(path, from.Disk)
	if len(from.Before) > 0 {
		if ld.bases.Track(path); !from.Entry.Live() {
			ld.bases.NoteDeleted(path)
		}
	}
	ld.paths.setHeldBefore(path, hold.Stored(from))
	if from.Suspect && from.Unwanted.IsZero() && from.Disk.Kind == merkle.File && from.Disk.Inode != 0 {
		ld.reread.AfterSync(path)
	}
	if from.Entry != nil {
		ld.links.Synced.Add(path, from.Entry)
	}
	ld.catalog.Load(path, from)
}

// savePath returns the stored form of a path: its entry and record, with the reason why its change is held back, if
// any, and whether the file is suspected of damage.
func (ld *ledger) savePath(path string) index.Change {
	p := ld.at(path)
	c := ld.catalog.Stored(path, p.is(onHold|onHoldBefore))
	if c.Record != nil && (p.is(onHold|onHoldBefore) || ld.reread.Has(path, reread.FailedSync)) {
		to := new(*c.Record)
		c.Record = to
		cmp.Or(p.held.why(), p.heldBefore).Store(to)
		to.Suspect = to.Suspect || ld.reread.Has(path, reread.FailedSync)
		if p.held.fact() == reconcile.Undoing {
			to.Suspect, to.Unwanted = true, triage.Fingerprint(p.held.attrs)
		}
	}
	return c
}

// meta returns the stored form of the state that belongs to no path. clean says that the run is ending in good order.
func (ld *ledger) meta(clean bool) *index.Meta {
	boot := ld.o.BootID
	if ld.unclean { // until the folder is scanned, a kill must not hide the crash
		boot, clean = ld.uncleanBoot, false
	}
	m := &index.Meta{
		Node: ld.self, Boot: boot, Clean: clean, Reserved: ld.catalog.Stamps.Reserved(),
		Seen: ld.catalog.Seen(), Horizon: ld.catalog.Horizon(), Written: ld.catalog.Gathered(), Scanned: ld.ctimeCheck.Scanned,
	}
	ld.reread.Save(m)
	ld.metadata.Save(m)
	ld.lostVersions.Save(m)
	ld.backups.Save(m)
	if clean { // no more stamps are issued, so the next run need not skip a minute ahead
		m.Reserved = ld.catalog.Stamps.Last()
	}
	for _, n := range merkle.SortedNodes(ld.members) {
		m.Members = append(m.Members, index.Known{Node: n, Seen: ld.members[n]})
	}
	return m
}
