package replica

import (
	"resonate/index"
	"resonate/replica/internal/core/safety/hold"
)

// reportShrunk tells the user of the deletions that were held because the disk has shrunk, once all are found.
func (av *approvals) reportShrunk() {
	if av.heldAsShrunk > 0 && !av.scanner.scanIsDue() {
		av.reportHeld(hold.Hold{Reason: index.HeldShrunk}, av.heldAsShrunk)
		av.heldAsShrunk = 0
	}
}
