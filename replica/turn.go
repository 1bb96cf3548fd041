package replica

import (
	"errors"
	"fmt"
	"time"

	"resonate/chores"
	"resonate/folder"
	"resonate/reconcile"
	"resonate/syncproto"
)

// turn ends each round of the loop. Its stages follow the way of a change, so that one turn takes a change as far as it
// can go: what was found here is published before a peer's version meets it, and peers are told when both are in the
// tree.
func (r *Replica) turn(now time.Time) {
	r.tendFolder(now)
	r.tendOutgoing(now)
	r.tendIncoming(now)
	r.tidy(now)
	r.barriers.SendReplies()
	r.inquiries.Answer(func(m *syncproto.MergeQuery) bool { return mayResolve(r, m, now) })
	r.sessions.EndTurn(now)
	r.readSubtrees(now) // when the peers have been sent the last ones
	r.expireFlushes()
	r.flusher.Start()
	r.catalog.CommitWhenDue(now)
	r.journal.WriteWhenDue(now)
	r.freeMemory(now)
	r.mountLocks.EndPublished(time.Now())
	r.loop.CheckConditions()
}

// tendFolder does what time alone makes due.
func (r *Replica) tendFolder(now time.Time) {
	if !now.Before(r.nextMarker) {
		r.nextMarker = now.Add(chores.Next(markerInterval))
		r.checkMarker()
		if !r.busy(changing) {
			r.ownWrites.Forget()
		}
		if len(r.members) == 0 { // nobody is to hear of deletions any more
			r.sessions.AdvanceHorizon()
		}
		r.sessions.Tend(now)
		retryBlocked(r, now)
	}
	r.loop.WakeIn(r.nextMarker.Sub(now))
	if r.scanned && now.Sub(r.lastScan) >= rescanInterval && r.scans == 0 {
		r.startScan("", false)
	}
	if r.scanned && r.unclean && !r.busy(reconcile.Hashing) {
		r.unclean = false
		r.catalog.CommitAt(now)
	}
	r.readUnsteady(now)
	if r.scanned {
		r.reread.Tend(now)
	}
	r.pause.Tend(now)
}

// tendOutgoing publishes what was changed here. It lets go of locks last, when the changes under them are in the tree.
func (r *Replica) tendOutgoing(now time.Time) {
	r.barriers.Tend(now)
	r.mountLocks.Tend(now)
	r.permits.Tend(now)
	r.permits.PublishMoves() // before flush, which would publish their parts one by one
	r.flush(now)
	r.tendRebases()
	r.permits.ReleaseDone(now)
}

// tendIncoming puts in place what peers have told, and what is agreed and not on disk.
func (r *Replica) tendIncoming(now time.Time) {
	// These queue or resume versions.
	r.retryShelved()
	r.closeStagedDirs(now)
	r.repairMetadata(now)
	r.tendDemands(now)
	r.sessions.TendSites(now)
	r.cache.Tend(now)
	if r.renames.Len() > 0 && r.cache.KeeperHasAll() {
		r.renames.Clear()
	}

	r.advanceAll(now)

	// These have waited for versions to be in.
	r.permits.TendLoans()
	r.tendPuts()
	r.finishDirs(now)
	r.scheduleRepairs(now)
}

// tidy does chores that depend on nothing else, in any order.
func (r *Replica) tidy(now time.Time) {
	r.backups.tend()
	r.temps.Tend(now)
	if r.scanned && r.paths.count(inbound) == 0 {
		r.shelf.Clear()
	}
	r.bases.Tend(now)
	r.dropOldParts(now)
	r.marks.Tend(now)
}

// markerInterval is how often the loop checks that the folder is still there. It also checks whenever that matters, and
// after an event on the marker.
const markerInterval = 4 * time.Second

// checkMarker stops the replica when the folder has been unmounted, replaced or emptied of its marker: what is missing
// then was not deleted. It stops, too, when the folder is another node's by now.
func (r *Replica) checkMarker() bool {
	err := r.root.InPlace()
	if err == nil {
		err = r.folder.StillOurs()
	}
	switch {
	case err == nil:
		_ = r.root.Pin(folder.TmpDir) // on failure it is looked up each time, or its user reports the error
		return true
	case r.ctx.Err() != nil:
	case errors.Is(err, folder.ErrOthersFolder):
		r.stop(&stopError{fmt.Sprintf("folder %s was reset with -fresh while this daemon was running, and now belongs to another node. Restart the daemon", r.root.Name()), err})
	default:
		r.stop(&stopError{fmt.Sprintf("folder %s: its marker is gone (%v): was a disk unmounted, or the folder "+
			"emptied or replaced? No deletions were sent. Restore the folder, and restart the daemon", r.root.Name(), err), err})
	}
	return false
}
