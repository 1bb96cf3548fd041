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
		end.lost = fmt.Errorf("cannot confirm that the command's changes were kept; if not, all of them are undone: %w", err)
	case h.commit:
	case err == nil || isLost(err):
		g.warnf("rolled back %s; the command's files are in the history: resonate history %s", display.Name(on.Path), display.ResourceOperand(on))
	default:
		end.lost = fmt.Errorf("roll back the command's changes: %w", err)
	}
	return end.error(on)
}
