package lockrun

import (
	"fmt"

	"resonate/cmd/resonate/internal/display"
	"resonate/control"
)

// commitOrUndo lets go of a lock under which a command ran that can be undone: what it did stays if it has ended well, and is
// undone otherwise.
func (g *guard) commitOrUndo(h heldLock, end result, on control.Resource) error {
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
