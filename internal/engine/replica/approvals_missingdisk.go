package replica

import (
	"resonate/internal/engine/safety/hold"
)

// This file reports the changes that are held because a disk of a pool may have dropped out or returned. Packages
// capacity and ctimecheck detect that, and approvals.go explains holds.

// reportMissingDisk reports the changes that are held back because a disk may have dropped out or returned. It uses one
// message, when no scan is due that could find more of them.
func (av *approvals) reportMissingDisk() {
	if av.scanner.scanIsDue() {
		return
	}
	if av.paths.count(mustScan)+av.paths.count(beingRead)+av.paths.count(changedHere) == 0 {
		av.ctimeCheck.Settled()
	}
	if av.heldForDisk > 0 {
		av.reportHeld(hold.Hold{Reason: av.diskReason}, av.heldForDisk)
		av.heldForDisk = 0
	}
}
