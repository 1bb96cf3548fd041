package copies

import (
	"context"

	"resonate/replica/internal/session"
)

// An Inventory is the result of StoresAll.
type Inventory bool

// Inventory is the former name of StoresAll.
func (t *Tracker) Inventory(ctx context.Context, p *session.Peer, dir string, _ []string) (Inventory, error) {
	return Inventory(t.StoresAll(ctx, p, dir)), nil
}

// Complete reports whether the peer stores everything in the directory.
func (inv Inventory) Complete() bool { return bool(inv) }
