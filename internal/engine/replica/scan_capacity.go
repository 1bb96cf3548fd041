package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder/index"
)

// While the disk has another size than it had, a file may be missing because a part of the disk is: see package
// capacity. Package triage then holds the deletions that a scan finds, as it does those that lack a witness.

// indirectTrigger returns the trigger of a missing path that no event has named. It was found by an event of its
// directory, or by a peer's version. If a disk may be missing, that proves no more than a scan.
func (sc *scanner) indirectTrigger(path string, trigger changecheck.Trigger) changecheck.Trigger {
	if trigger == changecheck.ByEvent && (sc.capacity.Resized() || sc.ctimeCheck.Lacks(path, index.Disk{})) {
		return changecheck.ByScan
	}
	return trigger
}

// acceptCapacity is called when the findings of a scan of the whole folder have been judged.
func (sc *scanner) acceptCapacity() {
	if sc.paths.any(onHold, func(path string) bool { return sc.at(path).held.Reason == index.HeldResized }) {
		return
	}
	if err := sc.capacity.Accept(); err != nil {
		sc.log.Debug("the next scan tries again", "cause", err) // the index reports a state that cannot be written
	}
}
