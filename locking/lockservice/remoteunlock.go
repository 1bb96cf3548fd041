package lockservice

import (
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
	"resonate/pkg/timers"
)

// This file lets a user release a free lock, such as a check-out, through another node than the one that holds it. Only
// the holder's node can first publish the changes made under the lock. So it is asked to hand the lock back.
//
// The requester repeats a frameHandBack until the lock has left the table, and the holder confirms each with a
// frameHanding while it works. The timeout thus measures silence, and not the length of the upload. If the two nodes
// are not connected, other members relay the frames (relay.go).

const (
	backTimeout = 3 * time.Second       // how long to wait for the holder to confirm that it is releasing
	passTimeout = time.Second           // the wait for the first relayed confirmation: the holder may be offline
	backStep    = 10 * time.Millisecond // first interval between requests; it doubles each time
	maxBackStep = 500 * time.Millisecond
)

// HandBack asks the node that holds c to release it, and waits until it has. It returns false if that node is
// unreachable or does not confirm.
func (d *Service) HandBack(ctx context.Context, c *locking.Claim) bool {
	defer func() {
		d.mu.Lock()
		delete(d.handBackConfirmed, c.Request)
		d.mu.Unlock()
	}()
	heard, maxWait := time.Now(), backTimeout
	var step timers.Backoff
	for time.Since(heard) < maxWait {
		d.mu.Lock()
		last := d.handBackConfirmed[c.Request]
		d.handBackConfirmed[c.Request] = last
		sent, direct := d.sendTo(c.Session.Node, frameHandBack, c.Request[:])
		d.mu.Unlock()
		if !sent {
			return false
		}
		if last.After(heard) {
			heard = last
		}
		if maxWait = backTimeout; !direct && last.IsZero() {
			maxWait = passTimeout
		}
		if !d.pause(ctx, step.Next(backStep, maxBackStep)) {
			return false
		}
		if current, _, err := d.Claim(ctx, c.Request); err == nil && current == nil {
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
	if !d.handingBack[id] {
		d.handingBack[id] = true
		d.wg.Go(func() {
			d.c.HandBack(d.ctx, id)
			d.mu.Lock()
			defer d.mu.Unlock()
			delete(d.handingBack, id)
		})
	}
	d.sendTo(from, frameHanding, content)
	return nil
}

// sendTo sends a frame to a member. Without a link to it, all connected members are asked to relay the frame, and sent
// is false if there are none. The caller holds the mutex.
func (d *Service) sendTo(id locking.NodeID, kind byte, content []byte) (sent, direct bool) {
	if l := d.links[id]; l != nil {
		l.send(kind, content)
		return true, true
	}
	for _, l := range d.links {
		l.send(framePass, slices.Concat(id[:], []byte{kind}, content))
	}
	return len(d.links) > 0, false
}

// handlePass relays a frame from one member to another.
func (d *Service) handlePass(from locking.NodeID, content []byte) error {
	to, frame, err := splitNodeID(content)
	if err != nil {
		return err
	}
	d.route(from, maxHops, from, to, frame)
	return nil
}

// handlePassed handles a frame that a member has relayed.
func (d *Service) handlePassed(by locking.NodeID, content []byte) error {
	from, frame, err := splitNodeID(content)
	switch {
	case err != nil:
		return err
	case len(frame) > 0 && frame[0] == frameHandBack:
		return d.handleHandBack(from, frame[1:])
	case len(frame) > 0 && frame[0] == frameHanding:
		return d.handleHanding(from, frame[1:])
	case len(frame) > 0 && frame[0] == frameRetired:
		return d.handleRetired(from, frame[1:])
	case len(frame) > 0 && frame[0] == frameSubscribe:
		return d.handleSubscribe(from, by, frame[1:])
	case len(frame) > 0 && frame[0] == frameNews:
		return d.handleNews(by, frame[1:])
	}
	return nil
}

// handleHanding records a member's confirmation that it is releasing a lock.
func (d *Service) handleHanding(_ locking.NodeID, content []byte) error {
	id, err := requestIn(content)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, waits := d.handBackConfirmed[id]; waits {
		d.handBackConfirmed[id] = time.Now()
	}
	return nil
}

func requestIn(content []byte) (id locking.RequestID, err error) {
	if len(content) != len(id) {
		return id, fmt.Errorf("request ID of %d bytes: %w", len(content), locking.ErrFormat)
	}
	return locking.RequestID(content), nil
}
