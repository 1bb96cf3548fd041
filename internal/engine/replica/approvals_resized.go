package replica

import (
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
)

// reportResized tells the user of the deletions that were held because the disk has changed its size, once all are
// found.
func (av *approvals) reportResized() {
	if av.heldAsResized > 0 && !av.scanner.scanIsDue() {
		av.reportHeld(hold.Hold{Reason: index.HeldResized}, av.heldAsResized)
		av.heldAsResized = 0
	}
}
