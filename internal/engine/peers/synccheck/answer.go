package synccheck

import (
	"context"
	"errors"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/syncproto"
)

// This file answers a peer that asks whether it has all of this node's changes. synccheck.go describes the whole.

const (
	answerTime   = 2 * time.Second // how long this node works on a question: the asker may have given up
	maxAnswering = 64              // the most questions of one peer that are handled at a time
)

var errBusy = errors.New("it is answering too many other waits")

// Answer handles a peer's question whether it has all of this node's changes at and below m.Path, which is a barrier
// with Confirm set. It replies once the peer has them, or with what is missing after answerTime at the latest.
func (c *Caller) Answer(p *session.Peer, m *syncproto.Barrier) {
	if c.answering[p] == maxAnswering {
		c.reply(p, m.ID, errBusy)
		return
	}
	c.answering[p]++
	c.host.Send(p, &syncproto.Barrier{ID: m.ID, Comes: true}) // so that this node does not count as absent
	c.loop.Go(func() {
		ctx, cancel := context.WithTimeout(c.loop.Context(), answerTime)
		defer cancel()
		missing := c.host.AwaitTaken(ctx, p, m.Path)
		c.loop.Post(func() {
			if c.answering[p]--; c.answering[p] == 0 {
				delete(c.answering, p)
			}
			c.reply(p, m.ID, missing)
		})
	})
}

func (c *Caller) reply(p *session.Peer, id uint64, missing error) {
	if c.sessions.IsOpen(p) {
		c.host.Send(p, &syncproto.Barrier{ID: id, Passed: true, Confirm: true, Obstacle: syncproto.Reason(missing)})
	}
}
