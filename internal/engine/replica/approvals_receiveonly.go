package replica

import (
	"errors"
	"fmt"

	"resonate/internal/engine/safety/hold"
	"resonate/internal/network/members"
)

// A receive-only node holds and reports each local change. A held change is in no tree, so the trees still become equal
// and no node waits for it. The user may revert it, which moves the local file to the history. A peer's newer
// version replaces it, because a backup follows its original, but not its content: see apply_local.go.

var errOnlyReceives = errors.New("this node is receive-only, and sends no changes: undo them with resonate held revert, or change that with resonate config set mode=both")

var errGuestApproves = fmt.Errorf("%w, so it sends no changes: undo them with resonate held revert, or copy the files elsewhere", members.ErrGuest)

// holdLocal holds a change on a receive-only node.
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
