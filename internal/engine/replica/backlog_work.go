package replica

import (
	"iter"
	"time"

	"resonate/internal/reconcile"
)

// This file answers which work is left. It derives that from the next step of each path.

// Kinds of work that belong to no one path.
const (
	scanning    reconcile.Work = (reconcile.AnyWork + 1) << iota // the first scan has not seen the whole folder
	relinking                                                    // names of one file are to be compared when all else is done
	comparing                                                    // the tree is being compared with a peer's
	announcing                                                   // a peer has not acknowledged all announcements
	mergingRefs                                                  // two versions of packed-refs are to be merged when their repository is at rest
)

// Sets of kinds of work.
const (
	// unsent is the local changes that no peer knows.
	unsent = reconcile.Hashing | reconcile.AwaitingReread | reconcile.Publishing | reconcile.Unpacking | reconcile.Withheld | mergingRefs
	// arriving is all that is on its way in.
	arriving = reconcile.Receiving | reconcile.Stalled
	// flowing is the work that proceeds by itself, and ends soon.
	flowing = reconcile.Hashing | reconcile.Publishing | reconcile.Receiving
	// changing is the work that changes the tree or the disk without further input.
	changing = scanning | flowing | reconcile.RepairingMetadata | relinking
	// unsettled adds the directories that are on disk but not in the tree: peers may know more about them.
	unsettled = changing | reconcile.Settling
)

// workIndexes maps kinds of work to the fact by which their paths are found.
var workIndexes = [...]struct {
	work reconcile.Work
	fact pathFlag
}{
	{reconcile.Hashing, mustScan}, {reconcile.Hashing, beingRead}, {reconcile.AwaitingReread, unsteady},
	{arriving | reconcile.Expected, inbound},
	{reconcile.Publishing | reconcile.Unpacking | reconcile.Withheld, changedHere}, {reconcile.Holding, onHold},
	{reconcile.Settling, deletePending}, {reconcile.RepairingMetadata, metadataDiffers},
}

// pending yields the paths that have work of the given kinds left, each with its next step, unexamined. It may yield a
// path once for each kind. If covers is not nil, it selects the paths.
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
				if kinds&x.work == reconcile.Publishing && p.change.awaitsQuiet() { // thousands do, for many turns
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

// busyAt is busy for the covered paths.
func (bl *backlog) busyAt(kinds reconcile.Work, covers func(string) bool) bool {
	for range bl.pending(kinds, covers) {
		return true
	}
	isReverting := kinds&reconcile.Holding != 0 && bl.sent.List.AnyDue(covers)
	return isReverting || bl.notes.Work(covers)&kinds != 0 || kinds&mergingRefs != 0 && bl.git.RepairIsDue(covers)
}
