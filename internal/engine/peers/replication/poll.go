package replication

import (
	"context"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/pkg/timers"
)

// This file repeats the question of ask.go with a back-off, for a command that waits until nodes store a path.

// The pause before a node that lacks something is asked again begins with firstDelay, and doubles up to lastDelay.
const (
	firstDelay = 50 * time.Millisecond
	lastDelay  = 2 * time.Second
)

// A Poll asks nodes about one path until they store it. It belongs to the loop.
type Poll struct {
	tracker *Tracker
	ctx     context.Context
	path    string
	nodes   map[*session.Peer]*polled
}

type polled struct {
	lacks  string // why the node does not count as a copy; empty if it does
	asking bool
	rest   timers.Backoff
	next   time.Time // when it may be asked again
}

// Poll returns a Poll for what is synced at and below a path. Its questions end with ctx. Any goroutine may call it.
func (t *Tracker) Poll(ctx context.Context, path string) *Poll {
	return &Poll{tracker: t, ctx: ctx, path: path, nodes: make(map[*session.Peer]*polled)}
}

// Lacks returns why a node does not count as a copy so far, or "" if it does. It asks the node if that is due. p is nil
// for this node; a peer's tree must be known to have the versions.
func (o *Poll) Lacks(p *session.Peer) string {
	n := o.nodes[p]
	if n == nil {
		n = &polled{lacks: "it has not confirmed its copy yet"}
		o.nodes[p] = n
	}
	if n.lacks != "" && !n.asking && !time.Now().Before(n.next) {
		n.asking = true
		o.tracker.loop.Go(func() {
			v := o.tracker.judge(o.ctx, inquiry{peer: p, path: o.path})
			if o.ctx.Err() == nil {
				o.tracker.loop.Post(func() { n.take(v) })
			}
		})
	}
	return n.lacks
}

// take records a node's answer about whether it stores the path, and schedules the next question.
func (n *polled) take(v Verdict) {
	if n.lacks = v.Cause; v.Has == Yes {
		n.lacks = ""
	}
	n.asking, n.next = false, time.Now().Add(n.rest.Next(firstDelay, lastDelay))
}
