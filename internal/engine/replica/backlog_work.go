package replica

import (
	"iter"
	"time"

	"resonate/internal/reconcile"
)

// This file answers whether work of some kinds is left, for example to decide whether the node is in sync. No counter
// tracks that. The answer is derived from the next step of each path that has a flag in the path table.

// Kinds of work that belong to no one path.
const (
	scanning    reconcile.Work = (reconcile.AnyWork + 1) << iota // the first scan has not seen the whole folder
	relinking                                                    // hard links await their final check
	comparing                                                    // the tree is being compared with a peer's
	announcing                                                   // a peer has not acknowledged all announcements
	mergingRefs                                                  // a merge of packed-refs waits for an idle repository
)

// Sets of kinds of work.
const (
	// unsent is the work on local changes that no peer knows of yet.
	unsent = reconcile.Hashing | reconcile.AwaitingReread | reconcile.Publishing | reconcile.Unpacking | reconcile.Withheld | mergingRefs
	// arriving is the work on incoming versions, including the stalled ones.
	arriving = reconcile.Receiving | reconcile.Stalled
	// flowing is the work that proceeds by itself, and ends soon.
	flowing = reconcile.Hashing | reconcile.Publishing | reconcile.Receiving
	// changing is the work that changes the tree or the disk without further input.
	changing = scanning | flowing | reconcile.RepairingMetadata | relinking
	// unsettled is all work that changes the tree or the disk, and also the deleted directories that are still on disk,
	// whose fate may depend on further versions.
	unsettled = changing | reconcile.Settling
)

// workIndexes says, for each kind of work, which flag of the path table marks the paths that may have it.
var workIndexes = [...]struct {
	work reconcile.Work
	fact pathFlag
}{
	{reconcile.Hashing, mustScan}, {reconcile.Hashing, beingRead}, {reconcile.AwaitingReread, unsteady},
	{arriving | reconcile.Expected, inbound},
	{reconcile.Publishing | reconcile.Unpacking | reconcile.Withheld, changedHere}, {reconcile.Holding, onHold},
	{reconcile.Settling, deletePending}, {reconcile.RepairingMetadata, metadataDiffers},
}

// pending yields the paths that have work of the given kinds left, each with its next step. The step is based only on
// the facts that are in memory, so it may be DoExamine. A path may be yielded once for each of its flags. If covers is
// not nil, it selects the paths.
func (bl *backlog) pending(kinds reconcile.Work, covers func(string) bool) iter.Seq2[*pathState, reconcile.Step] {
	return func(yield func(*pathState, reconcile.Step) bool) {
		now := time.Now()
		for _, x := range workIndexes {
			if kinds&x.work == 0 || bl.paths.count(x.fact) == 0 {
				continue
			}
			for path, p := range bl.paths.with(x.fact) {
				if covers != nil && !p.coveredBy(covers) {
					continue
				}
				// This skips gathering the facts. Thousands of changes may wait for a new directory, for many turns.
				if kinds&x.work == reconcile.Publishing && p.change.awaitsQuiet() {
					continue
				}
				if s := reconcile.Next(bl.facts(path, p, now)); s.Left&kinds&x.work != 0 && !yield(p, s) {
					return
				}
			}
		}
	}
}

// busy reports whether work of the given kinds is left.
func (bl *backlog) busy(kinds reconcile.Work) bool {
	if kinds&scanning != 0 && !bl.catalog.Scanned() || kinds&relinking != 0 && len(bl.relinked) > 0 {
		return true
	}
	if kinds&(comparing|announcing) != 0 {
		for _, p := range bl.peers {
			if p.Comparing() || kinds&announcing != 0 && !p.Idle() {
				return true
			}
		}
	}
	return bl.busyAt(kinds, nil)
}

// busyAt reports whether work of the given kinds is left at the covered paths, or at any path if covers is nil. Unlike
// busy, it ignores the first scan, relinking and the sessions.
func (bl *backlog) busyAt(kinds reconcile.Work, covers func(string) bool) bool {
	for range bl.pending(kinds, covers) {
		return true
	}
	isReverting := kinds&reconcile.Holding != 0 && bl.sent.List.AnyDue(covers)
	return isReverting || bl.notes.Work(covers)&kinds != 0 || kinds&mergingRefs != 0 && bl.git.RepairIsDue(covers)
}
