package lockservice

import (
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
)

// A free lock can be released through any node, but only the holder's node can first publish the changes made under it.
// So that node is asked to release it, and confirms each repeated request while it works. If there is no connection to
// it, as in a star topology, other members relay the frames (relay.go).

const (
	backTimeout = 3 * time.Second       // how long to wait without a confirmation
	passTimeout = time.Second           // the same before the first relayed one; usually the holder is gone
	backStep    = 10 * time.Millisecond // first interval between requests; it doubles each time
	maxBackStep = 500 * time.Millisecond
)

// HandBack asks the node that holds c to release it, and waits until it has. It returns false if that node is
// unreachable or does not confirm.
func (d *Service) HandBack(ctx context.Context, c *locking.Claim) bool {
	defer func() {
		d.mu.Lock()
		delete(d.back, c.Request)
		d.mu.Unlock()
	}()
	heard, maxWait := time.Now(), backTimeout
	for step := backStep; time.Since(heard) < maxWait; step = min(2*step, maxBackStep) {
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
		if maxWait = backTimeout; !direct && last.IsZero() {
			maxWait = passTimeout
		}
		if !d.pause(ctx, step) {
			return false
		}
		if now, _, err := d.Claim(ctx, c.Request); err == nil && now == nil {
			return true
		}
	}
	return false
}

// handleHandBack releases a lock of this node at a member's request, and confirms the request.
func (d *Service) handleHandBack(from locking.NodeID, content []byte) error {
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

// sayTo sends a frame to a member. Without a line to it, the frame is relayed through all connected members; there
// is false if there are none. The caller holds the mutex.
func (d *Service) sayTo(id locking.NodeID, kind byte, content []byte) (there, direct bool) {
	if l := d.links[id]; l != nil {
		l.send(kind, content)
		return true, true
	}
	for _, l := range d.links {
		l.send(framePass, slices.Concat(id[:], []byte{kind}, content))
	}
	return len(d.links) > 0, false
}

// pass relays a frame from one member to another.
func (d *Service) pass(from locking.NodeID, content []byte) error {
	to, frame, err := addressed(content)
	if err != nil {
		return err
	}
	d.route(from, maxHops, from, to, frame)
	return nil
}

// passed handles a frame that a member has relayed.
func (d *Service) passed(by locking.NodeID, content []byte) error {
	from, frame, err := addressed(content)
	switch {
	case err != nil:
		return err
	case len(frame) > 0 && frame[0] == frameHandBack:
		return d.handleHandBack(from, frame[1:])
	case len(frame) > 0 && frame[0] == frameHanding:
		return d.handedBack(from, frame[1:])
	case len(frame) > 0 && frame[0] == frameRetired:
		return d.handleRetired(from, frame[1:])
	case len(frame) > 0 && frame[0] == frameSubscribe:
		return d.wantsNews(from, by, frame[1:])
	case len(frame) > 0 && frame[0] == frameNews:
		return d.handleNews(by, frame[1:])
	}
	return nil
}

// handedBack records a member's confirmation that it is releasing a lock.
func (d *Service) handedBack(_ locking.NodeID, content []byte) error {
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
