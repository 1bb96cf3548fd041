package lockrun

import (
	"fmt"

	"resonate/cmd/resonate/internal/display"
	"resonate/control"
)

// commitOrUndo releases the lock of a command that ran with -rollback. Its changes stay if it succeeded, and are undone
// otherwise.
func (g *Guard) commitOrUndo(h heldLock, end result, on control.Resource) error {
	h.commit = end.lost == nil && end.code == 0
	err := g.release(h)
	if isLost(err) && end.lost == nil {
		end.lost, h.commit = err, false
	}
	switch {
	case h.commit && err != nil:
		end.lost = fmt.Errorf("it is not sure that what the command did stays; if not, all of it is undone: %w", err)
	case h.commit:
	case err == nil || isLost(err):
		g.warnf("undone: %s is as it was before; for what the command had written: resonate history %s", display.Name(on.Path), display.ResourceOperand(on))
	default:
		end.lost = fmt.Errorf("undo what the command did: %w", err)
	}
	return end.error(on)
}
