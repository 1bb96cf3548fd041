package main

import (
	"fmt"

	"resonate/control"
)

// settle lets go of a lock under which a command ran that can be undone: what it did stays if it has ended well, and is
// undone otherwise.
func (g *guard) settle(h holding, end ending, on control.Resource) error {
	h.stays = end.lost == nil && end.code == exitDone
	err := g.letGo(h)
	if isLost(err) && end.lost == nil {
		end.lost, h.stays = err, false
	}
	switch {
	case h.stays && err != nil:
		end.lost = fmt.Errorf("it is not sure that what the command did stays; if not, all of it is undone: %w", err)
	case h.stays:
	case err == nil || isLost(err):
		g.tell("undone: %s is as it was before; for what the command had written: resonate history %s", shown(on.Path), resourceOperand(on))
	default:
		end.lost = fmt.Errorf("undo what the command did: %w", err)
	}
	return end.error(on)
}
