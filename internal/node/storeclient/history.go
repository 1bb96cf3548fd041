package storeclient

import (
	"context"
	"path/filepath"

	"resonate/internal/node/storesync"
	"resonate/internal/store/storehistory"
)

// OpenHistory is an storehistory.Opener. It has a connection of its own, and begins no rounds.
func (c *Client) OpenHistory(ctx context.Context) (_ storehistory.Reader, done func(), _ error) {
	u := c.current.Load()
	if u == nil {
		return nil, nil, nil
	}
	if u.access == nil {
		return nil, nil, u.broken
	}
	b, err := c.connect(u.address, u.credentials)
	if err != nil {
		return nil, nil, err
	}
	r, err := storesync.OpenHistory(ctx, storesync.Options{Replica: c.c.Replica, Backend: b, Keys: u.keys, Dir: filepath.Join(c.dir, roundsDir)})
	if err != nil {
		b.Close()
		return nil, nil, err
	}
	return r, func() { b.Close() }, nil
}
