package control

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	routeLock     = "/v1/locks/lock"
	routeRenew    = "/v1/locks/renew"
	routeUnlock   = "/v1/locks/unlock"
	routeSettle   = "/v1/locks/settle"
	routeForce    = "/v1/locks/force"
	routeWatch    = "/v1/locks/watch"
	routeCached   = "/v1/locks/cached"
	routeLocks    = "/v1/locks"
	routeQuorum   = "/v1/quorum"
	routeTakeOver = "/v1/quorum/take-over"
)

// lockRoutes adds the calls of a Locker.
func (s *server) lockRoutes(l Locker) {
	s.post(routeLock, func(r *http.Request) (any, error) {
		q, err := readLockRequest(r.Form)
		if err != nil {
			return nil, err
		}
		return grant(r.Context(), l, q, r.Form.Get("confirm") == "true")
	})
	s.post(routeTaken, func(r *http.Request) (any, error) {
		if !clientOf(r.Context()).taken() {
			return nil, fmt.Errorf("the connection was lost, and the lock was released: %w", ErrNotHeld)
		}
		return struct{}{}, nil
	})
	s.post(routeRenew, func(r *http.Request) (any, error) {
		ttl, err := formDuration(r.Form, "ttl")
		if err == nil {
			err = checkTTL(ttl, MaxTTL)
		}
		if err != nil {
			return nil, err
		}
		return l.Renew(r.Context(), r.Form.Get("id"), ttl)
	})
	s.post(routeUnlock, acting("id", l.Unlock))
	s.post(routeSettle, func(r *http.Request) (any, error) {
		return struct{}{}, l.Settle(r.Context(), r.Form.Get("id"), r.Form.Get("stays") == "true")
	})
	s.post(routeForce, func(r *http.Request) (any, error) {
		on, err := ParseResource(r.Form.Get("resource"))
		if err != nil {
			return nil, err
		}
		return l.Force(r.Context(), on, r.Form.Get("why"))
	})
	s.post(routeWatch, acting("id", l.Watch))
	s.get(routeLocks, func(r *http.Request) (any, error) {
		var on Resource
		if err := on.UnmarshalText([]byte(r.Form.Get("resource"))); err != nil {
			return nil, err
		}
		return l.Locks(r.Context(), on)
	})
	s.post(routeCached, func(r *http.Request) (any, error) {
		path := r.Form.Get("path")
		if err := (Resource{Path: path}).Check(); err != nil {
			return nil, err
		}
		times, err := strconv.Atoi(r.Form.Get("times"))
		if err != nil || times < 1 || times > MaxCached {
			return nil, fmt.Errorf("times %q: want 1 to %d: %w", r.Form.Get("times"), MaxCached, ErrBadArgument)
		}
		return l.Cached(r.Context(), path, times)
	})
	s.get(routeQuorum, without(l.Quorum))
	s.post(routeTakeOver, without(l.TakeOver))
}

// form encodes a request for readLockRequest.
func (q LockRequest) form() url.Values {
	return url.Values{
		"request": {q.RequestID}, "resource": {q.Resource.String()}, "shared": {strconv.FormatBool(q.Shared)},
		"permits": {strconv.Itoa(q.Permits)}, "ttl": {q.TTL.String()}, "wait": {q.Wait.String()},
		"session": {strconv.FormatBool(q.Session)}, "batch": {strconv.FormatBool(q.Batch)},
		"undo": {strconv.FormatBool(q.Undo)}, "owner": {q.Owner}, "why": {q.Why},
	}
}

func readLockRequest(form url.Values) (LockRequest, error) {
	q := LockRequest{
		RequestID: form.Get("request"), Shared: form.Get("shared") == "true", Session: form.Get("session") == "true", Batch: form.Get("batch") == "true",
		Undo:  form.Get("undo") == "true",
		Owner: form.Get("owner"), Why: form.Get("why"),
	}
	var err error
	if q.Resource, err = ParseResource(form.Get("resource")); err != nil {
		return q, err
	}
	if q.Permits, err = strconv.Atoi(form.Get("permits")); err != nil {
		return q, fmt.Errorf("read permits %q: want a number: %w", form.Get("permits"), ErrBadArgument)
	}
	if q.TTL, err = formDuration(form, "ttl"); err != nil {
		return q, err
	}
	q.Wait, err = formDuration(form, "wait")
	return q, err
}

func formDuration(form url.Values, name string) (time.Duration, error) {
	d, err := time.ParseDuration(form.Get(name))
	if err != nil {
		return 0, fmt.Errorf("read %s %q: want a time: %w", name, form.Get(name), ErrBadArgument)
	}
	return d, nil
}

var _ Locker = (*Client)(nil)

// Lock implements [Locker].
func (c *Client) Lock(ctx context.Context, q LockRequest) (l Lock, err error) {
	return c.LockFor(ctx, q, func(Lock) error { return nil })
}

// Renew implements [Locker].
func (c *Client) Renew(ctx context.Context, id string, ttl time.Duration) (Lock, error) {
	return post[Lock](ctx, c, routeRenew, url.Values{"id": {id}, "ttl": {ttl.String()}})
}

// Unlock implements [Locker].
func (c *Client) Unlock(ctx context.Context, id string) error {
	return c.call(ctx, http.MethodPost, routeUnlock, url.Values{"id": {id}}, nil)
}

// Settle implements [Locker].
func (c *Client) Settle(ctx context.Context, id string, stays bool) error {
	return c.call(ctx, http.MethodPost, routeSettle, url.Values{"id": {id}, "stays": {strconv.FormatBool(stays)}}, nil)
}

// Force implements [Locker].
func (c *Client) Force(ctx context.Context, r Resource, why string) ([]Lock, error) {
	return post[[]Lock](ctx, c, routeForce, url.Values{"resource": {r.String()}, "why": {why}})
}

// Watch implements [Locker].
func (c *Client) Watch(ctx context.Context, id string) error {
	return c.call(ctx, http.MethodPost, routeWatch, url.Values{"id": {id}}, nil)
}

// Locks implements [Locker].
func (c *Client) Locks(ctx context.Context, r Resource) ([]Lock, error) {
	return get[[]Lock](ctx, c, routeLocks, url.Values{"resource": {r.String()}})
}

// LastCheckOuts returns those of Quorum.CheckOuts that overlap the path of r. Call it when Locks has failed.
func (c *Client) LastCheckOuts(ctx context.Context, r Resource) []Lock {
	covers := func(a, b Resource) bool {
		return a.Path == b.Path || a.Below && (a.Path == "" || strings.HasPrefix(b.Path, a.Path+"/"))
	}
	q, _ := c.Quorum(ctx) // the caller has the error of Locks
	return slices.DeleteFunc(q.CheckOuts, func(l Lock) bool { return r != Resource{} && !covers(r, l.Resource) && !covers(l.Resource, r) })
}

// Quorum implements [Locker].
func (c *Client) Quorum(ctx context.Context) (Quorum, error) {
	return get[Quorum](ctx, c, routeQuorum, nil)
}

// TakeOver implements [Locker].
func (c *Client) TakeOver(ctx context.Context) (Quorum, error) {
	return post[Quorum](ctx, c, routeTakeOver, nil)
}

// Cached implements [Locker].
func (c *Client) Cached(ctx context.Context, path string, times int) ([]time.Duration, error) {
	return post[[]time.Duration](ctx, c, routeCached, url.Values{"path": {path}, "times": {strconv.Itoa(times)}})
}
