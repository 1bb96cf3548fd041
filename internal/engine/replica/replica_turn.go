package replica

import (
	"time"

	"resonate/pkg/timers"
	"resonate/syncproto"
)

// turn ends each round of the loop. Its calls follow the way of a change, so that one turn takes it as far as
// possible: local changes are published before peers' versions are applied, and peers are notified after both.
func (r *Replica) turn(now time.Time) {
	r.receiver.collectFetched(now)
	r.scanner.collectReads()
	r.publisher.collectSubtrees()
	r.passOnFindings()
	r.tendFolder(now)
	r.scanner.scanMarked()
	r.passOnFindings()
	r.tendOutgoing(now)
	r.passOnFindings()
	r.tendIncoming(now)
	r.newcomer.Tend()
	r.publisher.publishNotices()
	r.scanner.scanMarked() // before the peers hear what this node has left to do
	r.passOnFindings()
	r.expected.Update()
	r.withdrawer.tend()
	r.tidy(now)
	r.barriers.SendReplies()
	r.planner.inquiries.Answer(func(m *syncproto.MergeQuery) bool { return r.receiver.mayResolve(m, now) })
	r.syncCheck.Tend(now)
	r.copies.Tend(now)
	r.copies.Report(now, r.blockedAt)
	r.sessions.EndTurn(now)
	r.metadata.EndTurn()
	r.copies.TendDelivery(r.ctx, now)
	r.splits.Tend(now)
	r.unpacking.Tend(now)
	r.scanner.readSubtrees(now) // when the peers have been sent the last ones
	r.applier.expireFlushes()
	r.writeModes()
	r.flusher.Start()
	r.catalog.CommitWhenDue(now)
	r.audit.WriteWhenDue(now)
	r.freeMemory(now)
	r.mountLocks.EndPublished(time.Now())
	r.loop.CheckConditions()
	r.passOnFindings()
}

// passOnFindings hands what the scan has recorded to the higher parts. The loop also calls it after each event and each
// posted function, so no caller sees a change that is about to be held.
func (r *Replica) passOnFindings() {
	r.approvals.triageFound()
	if r.paths.count(mustFetch) > 0 {
		r.backlog.fetchMarked()
	}
}

// tendFolder runs the periodic and timed work.
func (r *Replica) tendFolder(now time.Time) {
	if !now.Before(r.nextMarker) {
		r.nextMarker = now.Add(timers.UntilTick(markerInterval))
		r.tendMarker()
		r.scanner.saveRules()
		r.unstorable.ForgetFreed(now)
		if !r.backlog.busy(changing) {
			r.ownWrites.Forget()
			r.metadata.ForgetFormers(now)
		}
		if len(r.members) == 0 { // no member needs the tombstones
			r.sessions.AdvanceHorizon()
		}
		r.sessions.Tend(now)
		r.expected.Tend(now)
		r.scanner.retryBlocked(now)
	}
	r.loop.WakeIn(r.nextMarker.Sub(now))
	r.scanner.rescanWhenDue(now)
	r.scanner.readAgain(now)
	r.scanner.unfinished.tend(now)
	r.applier.returnWritten(now)
	r.pause.Tend(now)
}

// tendOutgoing publishes local changes. It releases locks last, when the changes under them are in the tree.
func (r *Replica) tendOutgoing(now time.Time) {
	r.barriers.Tend(now)
	r.mountLocks.Tend(now)
	r.permits.Tend(now)
	r.sharedMemory.retire(r.ledger) // before the deletion of its directory
	if !r.publisher.flushRests(now) {
		r.publisher.matchRenames()
		r.publisher.tendMoves(now)
		r.publisher.explainOrigins()
		r.publisher.tendReview(now)
		r.publisher.flush(now)
	}
	r.publisher.outbox.Tend()
	r.publisher.moveUnstorable()
	r.publisher.tendRebases()
	r.publisher.flushLateRenames()
	r.permits.ReleaseDone(now)
}

// tendIncoming applies peers' versions, and synced versions that are missing on disk.
func (r *Replica) tendIncoming(now time.Time) {
	// These queue or resume versions.
	r.notes.Tend(now)
	r.applier.retryUnstorable()
	r.receiver.closeStagedDirs(now)
	r.receiver.repairMetadata(now)
	r.tendDemands(now)
	r.sessions.TendSites(now)
	r.cache.Tend(now)

	r.backlog.withheld.inquire()
	r.backlog.unavailable.tend()
	r.backlog.deletionOrder.tend()
	r.receiver.advanceAll(now)
	r.backlog.deletionOrder.tend()
	r.backlog.inbox.Tend()
	if r.paths.count(runnable) > 0 {
		r.loop.WakeIn(0)
	}

	// These wait for versions to be applied.
	r.permits.TendLoans()
	r.publisher.tendPuts()
	r.applier.finishDirs(now)
	r.receiver.scheduleRepairs(now)
}

// tidy does work that depends on nothing else, in any order.
func (r *Replica) tidy(now time.Time) {
	r.approvals.tendBackups(now)
	r.approvals.tendMissingDisk()
	r.approvals.tendSent(now)
	r.deletions.Tend(now)
	r.temps.Tend(now)
	if r.catalog.Scanned() && r.paths.count(inbound) == 0 {
		r.unstorable.Clear()
	}
	r.bases.Tend(now)
	r.git.Tend()
	r.checkpoints.Tend(now)
	r.selection.Tend(now)
	r.backlog.dropOldParts(now)
	r.readOnly.Tend(now)
	r.publisher.takeBackMoves(now)
}
