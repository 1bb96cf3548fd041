package replica

import (
	"context"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/loop"
)

// This file has the commands that pause and resume syncing. A pause closes the sessions with all peers, and refuses new
// ones until it ends.

// Pause implements control.Daemon.
func (r *Replica) Pause(ctx context.Context, length time.Duration) (out control.Paused, err error) {
	if length < 0 {
		return out, fmt.Errorf("pause for %v: %w", length, control.ErrBadArgument)
	}
	if r.locks != nil {
		defer r.locks.Suspend()()
	}
	return loop.Call(ctx, r.loop, func() (control.Paused, error) {
		if err := r.pause.Begin(length, time.Now()); err != nil {
			return out, err
		}
		for _, b := range r.paths.stagedDirs() {
			b.spoiled = true
		}
		why := r.pause.Refusal()
		for p := range r.sessions.Receivers() {
			p.Close(why)
			r.sessions.Remove(p)
			r.audit.Emit(control.Event{Kind: control.EventPeerDown, Peer: r.audit.NodeName(p.ID), Cause: why.Error()})
		}
		return *r.pause.Status(), nil
	})
}

// IsPaused reports whether the node is paused. It is false if the replica has stopped, or ctx is done.
func (r *Replica) IsPaused(ctx context.Context) bool {
	paused, _ := loop.Call(ctx, r.loop, func() (bool, error) { return r.pause.On(), nil })
	return paused
}

// RetryDownloads tries the downloads again that wait for an unmetered connection.
func (r *Replica) RetryDownloads() { r.loop.Post(r.retryAll) }

// Resume implements control.Daemon.
func (r *Replica) Resume(ctx context.Context) (was bool, err error) {
	return loop.Call(ctx, r.loop, func() (bool, error) {
		if !r.pause.On() {
			return false, nil
		}
		return true, r.pause.End()
	})
}
