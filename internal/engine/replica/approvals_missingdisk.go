package replica

import (
	"resonate/internal/engine/safety/hold"
)

// reportMissingDisk tells the user of the changes that were held because a disk seems to have gone or come, once all
// are found.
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
