package replica

import (
	"time"

	"resonate/pkg/timers"
	"resonate/syncproto"
)

// runTurn ends each round of the loop. Its calls follow the way of a change, so that one turn takes it as far as
// possible: local changes are published before peers' versions are applied, and peers are notified after both.
func (r *Replica) runTurn(now time.Time) {
	r.receiver.collectFetched(now)
	r.scanner.collectReads()
	r.publisher.collectSubtrees()
	r.passOnFindings()
	r.runTimers(now)
	r.scanner.scanMarked()
	r.passOnFindings()
	r.publishOutgoing(now)
	r.passOnFindings()
	r.applyIncoming(now)
	r.newcomer.Advance()
	r.publisher.publishNotices()
	r.scanner.scanMarked() // before the peers hear what this node has left to do
	r.passOnFindings()
	r.closeToOpen.Update()
	r.withdrawer.withdrawDue()
	r.cleanUp(now)
	r.barriers.SendReplies()
	r.planner.inquiries.Answer(func(m *syncproto.MergeQuery) bool { return r.receiver.mayResolve(m, now) })
	r.syncCheck.DetectSleep(now)
	r.replication.SendDueAnswers(now)
	r.replication.UpdateWaits(now, r.paths.count(inbound) > 0, r.waitsForPeers)
	r.replication.Report(now, r.blockedAt)
	r.sessions.EndTurn(now)
	r.metadata.EndTurn()
	r.replication.CountUndelivered(r.ctx, now)
	r.splits.CheckWhenDue(now)
	r.unpacking.SurveyDue(now)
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

// runTimers runs the periodic and timed work.
func (r *Replica) runTimers(now time.Time) {
	if !now.Before(r.nextMarker) {
		r.nextMarker = now.Add(timers.UntilTick(markerInterval))
		r.checkMarkerIfChanged()
		r.scanner.saveRules()
		r.unstorable.ForgetFreed(now)
		if !r.backlog.busy(changing) {
			r.ownWrites.Forget()
			r.metadata.ForgetReplaced(now)
		}
		if len(r.members) == 0 { // no member needs the tombstones
			r.sessions.AdvanceHorizon()
		}
		r.sessions.CheckMembersAndClocks(now)
		r.closeToOpen.ExpireNotices(now)
		r.scanner.retryBlocked(now)
	}
	r.loop.WakeIn(r.nextMarker.Sub(now))
	r.scanner.rescanWhenDue(now)
	r.scanner.readAgain(now)
	r.scanner.unfinished.rescanClosed(now)
	r.applier.returnWritten(now)
	r.pause.Expire(now)
}

// publishOutgoing publishes local changes. It releases locks last, when the changes under them are in the tree.
func (r *Replica) publishOutgoing(now time.Time) {
	r.barriers.Expire(now)
	r.mountLocks.RecoverLostLocks(now)
	r.publishLocks.AdvanceRequests(now)
	r.sharedMemory.retire(r.ledger) // before the deletion of its directory
	if !r.publisher.throttlesFlush(now) {
		r.publisher.matchRenames()
		r.publisher.publishReadyMoves(now)
		r.publisher.explainOrigins()
		r.publisher.reviewFirstScan(now)
		r.publisher.publishLaterDirs()
		r.publisher.flush(now)
	}
	r.publisher.outbox.ListUnpublished()
	r.publisher.moveUnstorable()
	r.publisher.dropStaleRebases()
	r.publisher.flushLateRenames()
	r.publishLocks.ReleaseDone(now)
}

// applyIncoming applies peers' versions, and synced versions that are missing on disk.
func (r *Replica) applyIncoming(now time.Time) {
	// These queue or resume versions.
	r.notes.ApplyQueued(now)
	r.applier.retryUnstorable()
	r.receiver.closeStagedDirs(now)
	r.receiver.repairMetadata(now)
	r.updateDownloads(now)
	r.sessions.ElectGateway(now)
	r.cache.FetchAndEvict(now)

	r.backlog.withheld.inquire()
	r.backlog.unavailable.retryFound()
	r.backlog.deletionOrder.resumeDue()
	r.receiver.advanceAll(now)
	r.backlog.deletionOrder.resumeDue()
	r.backlog.inbox.Advance()
	if r.paths.count(runnable) > 0 {
		r.loop.WakeIn(0)
	}

	// These wait for versions to be applied.
	r.publishLocks.EndReturnedLoans()
	r.publisher.recoverPuts()
	r.applier.finishDirs(now)
	r.receiver.scheduleRepairs(now)
}

// cleanUp does work that depends on nothing else, in any order.
func (r *Replica) cleanUp(now time.Time) {
	r.approvals.checkForRestoredBackup(now)
	r.approvals.reportMissingDisk()
	r.approvals.judgeShrunkBursts(now)
	r.approvals.expireSentChanges(now)
	r.deletions.EndAfterPause(now)
	r.temps.RetryDue(now)
	if r.catalog.Scanned() && r.paths.count(inbound) == 0 {
		r.unstorable.Clear()
	}
	r.bases.StartNextJob(now)
	r.git.ProcessChanges()
	r.checkpoints.ProcessChanges(now)
	r.selection.StartWhenDue(now)
	r.backlog.dropOldParts(now)
	r.readOnly.UpdateProtections(now)
	r.publisher.takeBackMoves(now)
}
