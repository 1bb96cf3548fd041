package replica

import (
	"time"

	"resonate/chores"
	"resonate/syncproto"
)

// turn ends each round of the loop. Its stages follow the way of a change, so that one turn takes it as far as
// possible: local changes are published before peers' versions are applied, and peers are notified after both.
func (r *Replica) turn(now time.Time) {
	r.collectFetched(now)
	r.collectReads()
	r.collectSubtrees()
	r.passOnFindings()
	r.tendFolder(now)
	r.scanMarked()
	r.passOnFindings()
	r.tendOutgoing(now)
	r.passOnFindings()
	r.tendIncoming(now)
	r.publishNotices()
	r.scanMarked() // before the peers hear what this node has left to do
	r.passOnFindings()
	r.expected.Update()
	r.tidy(now)
	r.barriers.SendReplies()
	r.inquiries.Answer(func(m *syncproto.MergeQuery) bool { return r.mayResolve(m, now) })
	r.rollcall.Tend(now)
	r.copies.Tend(now)
	r.copies.Report(now, r.blockedAt)
	r.sessions.EndTurn(now)
	r.copies.TendDelivery(r.ctx, now)
	r.splits.Tend(now)
	r.readSubtrees(now) // when the peers have been sent the last ones
	r.expireFlushes()
	r.writeModes()
	r.flusher.Start()
	r.catalog.CommitWhenDue(now)
	r.audit.WriteWhenDue(now)
	r.freeMemory(now)
	r.mountLocks.EndPublished(time.Now())
	r.loop.CheckConditions()
	r.passOnFindings()
}

// passOnFindings hands what the scan has recorded to the later stages. The loop also calls it after each event and each
// posted function, so no caller sees a change that is about to be held.
func (r *Replica) passOnFindings() {
	r.triageFound()
	if r.paths.count(mustFetch) > 0 {
		r.fetchMarked()
	}
}

// tendFolder runs the periodic and timed work.
func (r *Replica) tendFolder(now time.Time) {
	if !now.Before(r.nextMarker) {
		r.nextMarker = now.Add(chores.Next(markerInterval))
		r.checkMarker()
		r.saveRules()
		r.shelf.ForgetFreed(now)
		if !r.busy(changing) {
			r.ownWrites.Forget()
			r.metadata.ForgetFormers(now)
		}
		if len(r.members) == 0 { // no member needs the tombstones
			r.sessions.AdvanceHorizon()
		}
		r.sessions.Tend(now)
		r.expected.Tend(now)
		r.retryBlocked(now)
	}
	r.loop.WakeIn(r.nextMarker.Sub(now))
	r.rescanWhenDue(now)
	r.readAgain(now)
	r.pause.Tend(now)
}

// tendOutgoing publishes local changes. It releases locks last, when the changes under them are in the tree.
func (r *Replica) tendOutgoing(now time.Time) {
	r.barriers.Tend(now)
	r.mountLocks.Tend(now)
	r.permits.Tend(now)
	if !r.flushRests(now) {
		r.matchRenames()
		r.tendMoves(now)
		r.explainOrigins()
		r.tendReview(now)
		r.flush(now)
	}
	r.outbox.Tend()
	r.moveShelved()
	r.tendRebases()
	r.flushLateRenames()
	r.permits.ReleaseDone(now)
}

// tendIncoming applies peers' versions, and synced versions that are missing on disk.
func (r *Replica) tendIncoming(now time.Time) {
	// These queue or resume versions.
	r.notes.Tend(now)
	r.retryShelved()
	r.closeStagedDirs(now)
	r.repairMetadata(now)
	r.tendDemands(now)
	r.sessions.TendSites(now)
	r.cache.Tend(now)

	r.advanceAll(now)
	r.inbox.Tend()
	if r.paths.count(runnable) > 0 {
		r.loop.WakeIn(0)
	}

	// These wait for versions to be applied.
	r.permits.TendLoans()
	r.tendPuts()
	r.finishDirs(now)
	r.scheduleRepairs(now)
}

// tidy does chores that depend on nothing else, in any order.
func (r *Replica) tidy(now time.Time) {
	r.tendBackups(now)
	r.deletions.Tend(now)
	r.temps.Tend(now)
	if r.catalog.Scanned() && r.paths.count(inbound) == 0 {
		r.shelf.Clear()
	}
	r.bases.Tend(now)
	r.git.Tend()
	r.checkpoints.Tend(now)
	r.selection.Tend(now)
	r.dropOldParts(now)
	r.marks.Tend(now)
	r.takeBackMoves(now)
}
