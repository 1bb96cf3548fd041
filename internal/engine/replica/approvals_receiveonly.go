package replica

import (
	"errors"
	"fmt"

	"resonate/internal/engine/safety/hold"
	"resonate/internal/network/members"
)

// A receive-only node holds and reports each local change. A held change is not in the tree, so the trees still become
// equal and no node waits for it. The user may revert the change, which moves the local file to the history. A peer's
// newer version replaces it too, because a backup must follow its original. apply_local.go then keeps locally edited
// content as a conflict copy. approvals.go explains holds.

var errOnlyReceives = errors.New("this node is receive-only, and sends no changes: undo them with resonate held revert, or change that with resonate config set mode=both")

var errGuestApproves = fmt.Errorf("%w, so it sends no changes: undo them with resonate held revert, or copy the files elsewhere", members.ErrGuest)

// holdLocal records a local change on a receive-only node as held, so that it is listed but never published.
func (av *approvals) holdLocal(c *change, why hold.Hold) {
	av.clearSuspect(c.path)
	av.completeChange(c)
	switch h := av.at(c.path).held; {
	case h == nil:
		av.holdChange(c, why)
		av.emitHeld(c.path)
		av.log.Debug("local change is held: this node is receive-only", "path", c.path)
	case why.Is(hold.OldCopy) && !h.ofCopy():
		av.holdChange(c, why)
	default:
		h.note(c)
	}
}
