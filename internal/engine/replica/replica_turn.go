package replica

import (
	"time"

	"resonate/pkg/timers"
	"resonate/syncproto"
)

// This file has the turn: the work that the loop does after it has handled the waiting events, messages and results.
//
// The stages of a turn do not call each other. Each records what it has found in the path table, and a later stage
// picks that up. Within a stage, a part does call the parts below it, as the receiver calls the planner and the
// applier. A stage with nothing to do returns at once, and one that must run again at a certain time calls WakeIn.

// runTurn runs all stages once. They follow the way of a change, so one turn takes a change as far as it can go. These
// orders matter:
//
//   - Local changes are found before they are published, and published before peers' versions are applied. A version
//     that arrives for an edited file then meets the edit as a version, and the two are merged or both kept.
//   - Every stage that can find a local change ends with passOnFindings. The next stage would otherwise publish or
//     report a change that needs approval.
//   - Peers are told after both directions are done. The root and the acknowledgements that they get then describe the
//     state at the end of the turn, and a peer never takes this node to be in sync while it has work left.
//   - The index is committed after the tree has changed, and waiting callers are released last, so they see the result
//     of the whole turn.
func (r *Replica) runTurn(now time.Time) {
	r.collectResults(now)
	r.findLocalChanges(now)
	r.publishOutgoing(now)
	r.applyIncoming(now)
	r.followUpChanges()
	r.cleanUp(now)
	r.tellPeers(now)
	r.startBackgroundWork(now)
	r.saveState(now)
	r.releaseWaiters()
}

// passOnFindings holds the newly found changes that need approval, and queues the synced versions that the scan has
// found missing on disk. The scanner cannot do either, because it is a lower part. The loop also calls passOnFindings
// after each event and each posted function, so no caller sees a change that is about to be held.
func (r *Replica) passOnFindings() {
	r.approvals.triageFound()
	if r.paths.count(mustFetch) > 0 {
		r.backlog.fetchMarked()
	}
}

// collectResults takes what the workers have fetched and hashed since the last turn.
func (r *Replica) collectResults(now time.Time) {
	r.receiver.collectFetched(now)
	r.scanner.collectReads()
	r.publisher.collectSubtrees()
	r.passOnFindings()
}

// findLocalChanges compares with the disk the paths that timers and other parts have marked.
func (r *Replica) findLocalChanges(now time.Time) {
	r.runTimers(now)
	r.scanner.scanMarked()
	r.passOnFindings()
}

// followUpChanges does the work that publishing and applying have caused. Among other things, it continues the joining
// of a folder, scans the paths that those stages have marked, and updates what the mount must wait for.
func (r *Replica) followUpChanges() {
	r.newcomer.Advance()
	r.publisher.publishNotices()
	r.scanner.scanMarked() // Applying may have met a local change, which peers must hear of as work that is left.
	r.passOnFindings()
	r.closeToOpen.Update()
	r.withdrawer.withdrawDue()
}

// tellPeers answers the peers' questions, and sends announcements, acknowledgements and the root hash. EndTurn comes
// last, because a peer relies on having the answers, and the report of what this node lacks, when it gets the
// acknowledgements.
func (r *Replica) tellPeers(now time.Time) {
	r.barriers.SendReplies()
	r.planner.inquiries.Answer(func(m *syncproto.MergeQuery) bool { return r.receiver.mayResolve(m, now) })
	r.syncCheck.DetectSleep(now)
	r.replication.SendDueAnswers(now)
	r.replication.UpdateWaits(now, r.paths.count(inbound) > 0, r.waitsForPeers) // Report sends this list.
	r.replication.Report(now, r.blockedAt)
	r.sessions.EndTurn(now)
}

// startBackgroundWork does what no change of this turn waits for, and therefore comes after tellPeers. The next new
// directories are read only now, so that peers can already fetch the previous ones.
func (r *Replica) startBackgroundWork(now time.Time) {
	r.metadata.EndTurn()
	r.replication.CountUndelivered(r.ctx, now)
	r.splits.CheckWhenDue(now)
	r.unpacking.SurveyDue(now)
	r.scanner.readSubtrees(now)
}

// saveState starts the flushes to disk and the commit of the index that are due, and frees memory if nothing is left to
// do. expireFlushes must come before the commit, which drops the intents of the versions that it restarts.
func (r *Replica) saveState(now time.Time) {
	r.applier.expireFlushes()
	r.writeModes()
	r.flusher.Start()
	r.catalog.CommitWhenDue(now)
	r.audit.WriteWhenDue(now)
	r.freeMemory(now)
}

// releaseWaiters releases the mount's locks whose changes are published, and wakes the callers whose conditions hold.
// Checking a condition can scan a path.
func (r *Replica) releaseWaiters() {
	r.mountLocks.EndPublished(time.Now())
	r.loop.CheckConditions()
	r.passOnFindings()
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
		if len(r.members) == 0 { // Without other members, nobody needs the tombstones.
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
	r.sharedMemory.retire(r.ledger) // An SQLite -shm file must go before its directory's deletion is published.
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
	r.passOnFindings()
}

// applyIncoming applies peers' versions, and synced versions that are missing on disk.
func (r *Replica) applyIncoming(now time.Time) {
	// These steps queue or resume versions, so they come before advanceAll, which applies them.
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

	// These steps wait for versions to be applied, so they come after advanceAll.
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
