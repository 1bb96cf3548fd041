package control

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// LastCheckOuts returns those of Quorum.CheckOuts that overlap the path of r. Call it when Locks has failed.
func (c *Client) LastCheckOuts(ctx context.Context, r Resource) []Lock {
	covers := func(a, b Resource) bool {
		return a.Path == b.Path || a.Below && (a.Path == "" || strings.HasPrefix(b.Path, a.Path+"/"))
	}
	q, _ := c.Quorum(ctx) // the caller has the error of Locks
	return slices.DeleteFunc(q.CheckOuts, func(l Lock) bool { return r != Resource{} && !covers(r, l.Resource) && !covers(l.Resource, r) })
}

func (q *LockRequest) fields(f *form) {
	f.field("request", &q.RequestID)
	f.field("resource", &q.Resource)
	f.field("shared", &q.Shared)
	f.field("permits", &q.Permits)
	f.field("ttl", &q.TTL)
	f.field("wait", &q.Wait)
	f.field("session", &q.Session)
	f.field("batch", &q.Batch)
	f.field("undo", &q.Undo)
	f.field("owner", &q.Owner)
	f.field("why", &q.Why)
}

func (s *server) lock(ctx context.Context, q LockRequest, confirms bool) (Lock, error) {
	return grant(ctx, s.Locker, q, confirms)
}

func (s *server) taken(ctx context.Context) error {
	if !clientOf(ctx).taken() {
		return fmt.Errorf("the connection was lost, and the lock was released: %w", ErrNotHeld)
	}
	return nil
}

func (s *server) renew(ctx context.Context, id string, ttl time.Duration) (Lock, error) {
	if err := checkTTL(ttl, MaxTTL); err != nil {
		return Lock{}, err
	}
	return s.Renew(ctx, id, ttl)
}

func (s *server) settle(ctx context.Context, id string, stays bool) (struct{}, error) {
	return struct{}{}, s.Settle(ctx, id, stays)
}

func (s *server) force(ctx context.Context, r Resource, why string) ([]Lock, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return s.Force(ctx, r, why)
}

func (s *server) cached(ctx context.Context, path string, times int) ([]time.Duration, error) {
	if err := (Resource{Path: path}).Check(); err != nil {
		return nil, err
	}
	if times < 1 || times > MaxCached {
		return nil, fmt.Errorf("times %d: want 1 to %d: %w", times, MaxCached, ErrBadArgument)
	}
	return s.Cached(ctx, path, times)
}
