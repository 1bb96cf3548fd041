package storeclient

import (
	"context"
	"errors"
	"fmt"
	"net"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
)

// probe checks that a new store would work at the target, and leaves nothing there.
func (c *Client) probe(ctx context.Context, t *target) error {
	if t.address.Kind == backend.Directory && c.c.CheckDisk != nil {
		if err := c.c.CheckDisk(t.address.Path); err != nil {
			return err
		}
	}
	if err := format.Vacant(ctx, t); err != nil {
		return explain(t.address, err)
	}
	return c.findBucket(t, func(b backend.Backend) error { return backend.Probe(ctx, b) })
}

// checkListing checks that the store at the target can be listed.
func (c *Client) checkListing(ctx context.Context, t *target) error {
	return c.findBucket(t, func(b backend.Backend) error {
		if heads, _ := b.List(ctx, format.HeadsDir); len(heads) > 0 { // that saves a long listing
			return nil
		}
		return backend.CheckListed(ctx, b, backend.KeyName)
	})
}

// findBucket runs a test of the target. If only the listing of a bucket fails, the host may stand for that bucket. The
// target then gets the address that says so, provided that the test passes with it.
func (c *Client) findBucket(t *target, test func(backend.Backend) error) error {
	failure := test(t.Backend)
	if !errors.Is(failure, backend.ErrNotListed) || t.address.Bucket == "" {
		return failure
	}
	address := t.address.WithBucketInHost()
	b, err := c.connect(address, t.credentials)
	if err != nil {
		return err
	}
	if test(b) != nil {
		b.Close()
		return failure
	}
	t.close()
	t.Backend, t.address = b, address
	return nil
}

// explain adapts the error of the first request to the kind of address that the user has entered.
func explain(a backend.Address, err error) error {
	mayBeBucket := a.Kind == backend.S3 && a.Port == "" && net.ParseIP(a.Host) == nil
	switch {
	case errors.Is(err, backend.ErrNoStore) && a.Kind != backend.Directory:
		return kindError{"there is no store at this address: check its path", err}
	case errors.Is(err, backend.ErrAway) && mayBeBucket:
		return fmt.Errorf("%w; if %s is the name of the bucket, %s", err, a.Host, backend.S3Form)
	}
	return err
}
