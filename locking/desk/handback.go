package desk

import (
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
)

// A free lock can be let go through any node. But only its holder's can let out first what was changed under it, and so that one is told to let it go. While it
// does, it says so as often as it is told. Where there is no session with it, as in a star, a member that has one passes on what is said: one hop, no more.

const (
	backPatience = 3 * time.Second       // how long nothing is heard of that until it is not waited for any more
	passPatience = time.Second           // the same, before anything is heard, where others are to pass it on: mostly it is gone
	backStep     = 10 * time.Millisecond // from one word to the next, at first; then twice as long
	maxBackStep  = 500 * time.Millisecond
)

// HandBack has the node that holds c let it go, and returns when that is done. It returns false where that node cannot be told, or does not see to it.
func (d *Desk) HandBack(ctx context.Context, c *locking.Claim) bool {
	defer func() {
		d.mu.Lock()
		delete(d.back, c.Request)
		d.mu.Unlock()
	}()
	heard, patience := time.Now(), backPatience
	for step := backStep; time.Since(heard) < patience; step = min(2*step, maxBackStep) {
		d.mu.Lock()
		last := d.back[c.Request]
		d.back[c.Request] = last
		there, direct := d.sayTo(c.Session.Node, frameHandBack, c.Request[:])
		d.mu.Unlock()
		if !there {
			return false
		}
		if last.After(heard) {
			heard = last
		}
		if patience = backPatience; !direct && last.IsZero() {
			patience = passPatience
		}
		select {
		case <-time.After(step):
		case <-ctx.Done():
			return false
		case <-d.ctx.Done():
			return false
		}
		if now, _, err := d.Claim(ctx, c.Request); err == nil && now == nil {
			return true
		}
	}
	return false
}

// toHandBack has a lock of this node let go, as a member says, and tells that one so.
func (d *Desk) toHandBack(from locking.NodeID, content []byte) error {
	id, err := requestIn(content)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if h, held := d.holder.Holding(id); !held || h.Delegation || d.c.HandBack == nil || d.closed {
		return nil
	}
	if !d.handing[id] {
		d.handing[id] = true
		d.wg.Go(func() {
			d.c.HandBack(d.ctx, id)
			d.mu.Lock()
			defer d.mu.Unlock()
			delete(d.handing, id)
		})
	}
	d.sayTo(from, frameHanding, content)
	return nil
}

// sayTo sends a frame about handing back to a member; where there is no line to it, by way of all to whom there is one. there is false where there is
// nobody. The caller holds the mutex.
func (d *Desk) sayTo(id locking.NodeID, kind byte, content []byte) (there, direct bool) {
	if l := d.lines[id]; l != nil {
		l.send(kind, content)
		return true, true
	}
	for _, l := range d.lines {
		l.send(framePass, slices.Concat(id[:], []byte{kind}, content))
	}
	return len(d.lines) > 0, false
}

// pass passes on what a member has to say to another one.
func (d *Desk) pass(from locking.NodeID, content []byte) error {
	to, frame, err := addressed(content)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if l := d.lines[to]; l != nil {
		l.send(framePassed, append(from[:], frame...))
	}
	return nil
}

// passed takes in what a member has passed on.
func (d *Desk) passed(by locking.NodeID, content []byte) error {
	from, frame, err := addressed(content)
	switch {
	case err != nil:
		return err
	case len(frame) > 0 && frame[0] == frameHandBack:
		return d.toHandBack(from, frame[1:])
	case len(frame) > 0 && frame[0] == frameHanding:
		return d.handedBack(frame[1:])
	case len(frame) > 0 && frame[0] == frameHear:
		return d.wantsNews(from, by, frame[1:])
	case len(frame) > 0 && frame[0] == frameNews:
		return d.newsCame(by, frame[1:])
	}
	return nil
}

// handedBack takes in that a member lets a lock go.
func (d *Desk) handedBack(content []byte) error {
	id, err := requestIn(content)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, waits := d.back[id]; waits {
		d.back[id] = time.Now()
	}
	return nil
}

func requestIn(content []byte) (id locking.RequestID, err error) {
	if len(content) != len(id) {
		return id, fmt.Errorf("request ID of %d bytes: %w", len(content), locking.ErrFormat)
	}
	return locking.RequestID(content), nil
}
