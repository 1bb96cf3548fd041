package control

import (
	"context"
	"errors"
	"time"
)

// These methods let a Client stand in for a node where a command works with either, as a [Locker] for example. The
// interfaces document them. Other calls need no method.

var _ Locker = (*Client)(nil)

func (c *Client) Status(ctx context.Context) (Status, error)              { return callStatus(ctx, c) }
func (c *Client) Why(ctx context.Context, q WhyQuery) (Why, error)        { return callWhy(ctx, c, q) }
func (c *Client) Tree(ctx context.Context, q TreeQuery) (TreePage, error) { return callTree(ctx, c, q) }
func (c *Client) Ignored(ctx context.Context) ([]Pattern, error)          { return callIgnored(ctx, c) }
func (c *Client) Select(ctx context.Context, s SelectionChange) error     { return callSelect(ctx, c, s) }
func (c *Client) UseRelay(ctx context.Context, at string) error           { return callUseRelay(ctx, c, at) }
func (c *Client) Unlock(ctx context.Context, id string) error             { return callUnlock(ctx, c, id) }
func (c *Client) Watch(ctx context.Context, id string) error              { return callWatch(ctx, c, id) }
func (c *Client) Locks(ctx context.Context, r Resource) ([]Lock, error)   { return callLocks(ctx, c, r) }
func (c *Client) Quorum(ctx context.Context) (Quorum, error)              { return callQuorum(ctx, c) }
func (c *Client) TakeOver(ctx context.Context) (Quorum, error)            { return callTakeOver(ctx, c) }

func (c *Client) Ignore(ctx context.Context, patterns []string) (int, error) {
	return callIgnore(ctx, c, patterns)
}

func (c *Client) Unignore(ctx context.Context, patterns []string) (int, error) {
	return callUnignore(ctx, c, patterns)
}

func (c *Client) Selection(ctx context.Context, dir string) (Selection, error) {
	return callSelection(ctx, c, dir)
}

func (c *Client) CountConflicts(ctx context.Context) (int, error) {
	st, err := c.Status(ctx)
	return st.Conflicts, err
}

func (c *Client) Resolve(ctx context.Context, path string, keep Keep) (Resolved, error) {
	return callResolve(ctx, c, path, keep)
}

func (c *Client) Invite(ctx context.Context, ttl time.Duration) (Invitation, error) {
	return callInvite(ctx, c, lifetime(ttl))
}

func (c *Client) InviteGuest(ctx context.Context, ttl time.Duration) (Invitation, error) {
	return callInviteGuest(ctx, c, lifetime(ttl))
}

func (c *Client) InviteReusable(ctx context.Context, o InviteOptions) (Invitation, error) {
	return callInviteReusable(ctx, c, o)
}

func (c *Client) Lock(ctx context.Context, q LockRequest) (Lock, error) {
	return c.LockFor(ctx, q, func(Lock) error { return nil })
}

func (c *Client) Renew(ctx context.Context, id string, ttl time.Duration) (Lock, error) {
	return callRenew(ctx, c, id, ttl)
}

func (c *Client) Settle(ctx context.Context, id string, stays bool) error {
	_, err := callSettle(ctx, c, id, stays)
	return err
}

func (c *Client) Force(ctx context.Context, r Resource, why string) ([]Lock, error) {
	return callForce(ctx, c, r, why)
}

func (c *Client) Cached(ctx context.Context, path string, times int) ([]time.Duration, error) {
	return callCached(ctx, c, path, times)
}

// waitGrace and syncGrace are how much longer the client waits than the daemon, so that it gets the daemon's report of
// what is missing.
const (
	waitGrace = time.Second
	syncGrace = 5 * time.Second
)

func (c *Client) Wait(ctx context.Context, path string) error         { return c.wait(ctx, path, false) }
func (c *Client) WaitMajority(ctx context.Context, path string) error { return c.wait(ctx, path, true) }

func (c *Client) wait(ctx context.Context, path string, majority bool) error {
	ctx, timeout, cancel := passDeadline(ctx, waitGrace)
	defer cancel()
	return callWait(ctx, c, waitRequest{path, majority, timeout})
}

func (c *Client) Sync(ctx context.Context, addresses []string) ([]PeerSync, error) {
	ctx, timeout, cancel := passDeadline(ctx, syncGrace)
	defer cancel()
	return callSync(ctx, c, addresses, timeout)
}

// passDeadline leaves the deadline of ctx to the daemon. It returns the time until then, or "" if there is none, and a
// context that lasts for grace beyond it, unless ctx is cancelled.
func passDeadline(ctx context.Context, grace time.Duration) (_ context.Context, timeout string, _ context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, "", func() {}
	}
	later, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline.Add(grace))
	stop := context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			cancel()
		}
	})
	return later, time.Until(deadline).String(), func() {
		stop()
		cancel()
	}
}
