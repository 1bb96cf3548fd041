package lockservice

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// If the only voter stops or sleeps, no other node can get a lock. So it first hands its vote to another node, the
// recipient. It does the same when a node that is always on becomes available. quorum/vote.go has the steps, and says
// why they are safe. This file chooses the recipient, and has the frames and the timeouts.

const (
	// handOverStep bounds each of the two waits when the only voter hands its vote to another node: until that node has
	// stored the table, and until it leads.
	handOverStep = time.Second
	// catchUpTime is how long the only voter waits for the node that is to get its vote to receive its file changes.
	catchUpTime = 500 * time.Millisecond
	// offerPause is the minimum time between two attempts to hand the only vote to the same node while this node keeps
	// running. Each attempt interrupts the lock service.
	offerPause = time.Minute
)

var (
	errBehind    = errors.New("it may be missing a file that a script uploaded here")
	errNotPassed = errors.New("it is not ready for a hand-over of the vote")
)

// Suspend prepares for a pause or a sleep. This node releases its delegations, and transfers the leadership if it
// leads. Its other locks last as long as its session. It announces that it must not be handed the vote, until the
// caller calls paused: after the node's connections have closed, or the sleep is over.
func (d *Service) Suspend() (paused func()) {
	d.setLeaving(+1)
	d.mu.Lock()
	reachesLeader := d.server != nil && len(d.links) > 0 || d.towardsLeader() != nil
	d.mu.Unlock()
	if reachesLeader {
		ctx, cancel := context.WithTimeout(d.ctx, releaseAllTimeout)
		defer cancel()
		d.returnDelegations(ctx)
		d.resign(ctx)
	}
	return func() { d.setLeaving(-1) }
}

// setLeaving adds n to the number of stops and pauses in progress, and announces the new state.
func (d *Service) setLeaving(n int) {
	d.mu.Lock()
	d.leaving += n
	d.mu.Unlock()
	d.announceAll()
}

// returnDelegations releases this node's delegations as if they were recalled: each as soon as it is out of use.
func (d *Service) returnDelegations(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, useEndTimeout)
	defer cancel()
	now := d.now()
	d.mu.Lock()
	held := slices.DeleteFunc(d.holder.Held(), func(h locking.Holding) bool {
		return !h.Delegation || h.Why == locking.WhyProgram
	})
	for _, h := range held {
		d.holder.Receive(now, &locking.Recall{Request: h.Request, Token: h.Token, Needed: h.Scopes})
	}
	d.mu.Unlock()
	d.waitUntil(ctx, func() bool {
		return d.holder.Settled() && !slices.ContainsFunc(held, func(h locking.Holding) bool {
			_, still := d.holder.Holding(h.Request)
			return still
		})
	})
}

// resign transfers the leadership to another node, if this one leads. ctx limits a transfer among several voters.
func (d *Service) resign(ctx context.Context) {
	if d.votesBesideServer() {
		_ = d.Retire(ctx, d.c.Node) // if time runs out, this node remains one of the voters
	}
	s := d.quorum.Status()
	if !s.Leading || len(s.Voters) != 1 {
		if err := d.quorum.HandOver(ctx); err != nil {
			d.log.Debug("cannot notify the other nodes that this node is no longer the leader", "cause", err)
		}
		return
	}
	recipient := d.chooseRecipient()
	if recipient == nil && s.Shared {
		d.log.Debug("this node keeps the vote on locks: no other eligible node is connected")
	}
	if recipient == nil || !d.handOver(recipient) {
		return
	}
	ctx, cancel := context.WithTimeout(d.ctx, handOverStep)
	defer cancel()
	d.waitUntil(ctx, func() bool { return recipient.announced.leads || d.links[recipient.id] != recipient })
}

// votesBesideServer reports whether this node is a laptop that is one of several voters, while a node that is always on
// is connected. The leader would move the laptop's vote at its next periodic check of the voters. That must happen
// before the laptop leaves, because the remaining voters may be no majority.
func (d *Service) votesBesideServer() bool {
	s := d.quorum.Status()
	if !d.c.Mobile || d.c.Witness || len(s.Voters) < 2 || !slices.Contains(s.Voters, nameOf(d.c.Node)) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.links {
		if p := l.announced; p.Table == s.Table && !p.leaving && (!p.mobile || p.witness) {
			return true
		}
	}
	return false
}

// chooseRecipient returns the link to the node that should replace this one as the only voter, or nil. It prefers nodes
// that are always on.
func (d *Service) chooseRecipient() (recipient *link) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.links {
		switch p := l.announced; {
		case p.leaving || p.witness || p.Restored || p.Table != d.status.Table || d.mayNotVote(now, l.id):
		case recipient == nil, recipient.announced.mobile && !p.mobile:
			recipient = l
		case recipient.announced.mobile == p.mobile && bytes.Compare(l.id[:], recipient.id[:]) < 0:
			recipient = l
		}
	}
	return recipient
}

// recipientLink returns the link to a node that can be handed the vote. It returns nil if the node is a witness, or has
// not announced its state. The vote then has to move through Raft.
func (d *Service) recipientLink(id locking.NodeID) *link {
	d.mu.Lock()
	defer d.mu.Unlock()
	if l := d.links[id]; l != nil && l.announced.Node != "" && !l.announced.witness {
		return l
	}
	return nil
}

// passVote hands the only vote to a better suited node while this node keeps running, and reports whether it has. It
// tries each node at most once per offerPause, unless this node is being removed.
func (d *Service) passVote(recipient *link) bool {
	now := d.now()
	d.mu.Lock()
	due := !recipient.announced.leaving && !recipient.announced.Restored && (now >= recipient.nextOffer || d.isBeingRemoved(now, d.c.Node))
	d.mu.Unlock()
	if !due || !d.caughtUp(d.ctx, recipient.id) {
		return false
	}
	d.mu.Lock()
	recipient.nextOffer = now + offerPause
	d.mu.Unlock()
	if d.handOver(recipient) {
		return true
	}
	ctx, cancel := context.WithTimeout(d.ctx, handOverStep)
	defer cancel()
	// The log restarts after a failed offer, and only then can another node be tried.
	d.waitUntil(ctx, func() bool { return d.server != nil })
	return false
}

// handOver makes the node at the other end of a link the only voter in place of this one, and reports whether that has
// succeeded.
func (d *Service) handOver(recipient *link) bool {
	err := d.offerVote(recipient)
	d.statusChanged() // the announcement lets the recipient take the vote
	if err != nil {
		d.log.Warn("the vote on locks was not handed over: this node remains the voter", "peer", nameOf(recipient.id), "cause", err)
		return false
	}
	d.log.Debug("the vote on locks was handed over", "peer", nameOf(recipient.id))
	return true
}

// offerVote stops the Raft log, and sends the table to the node that is to replace this one as the only voter. It gives
// up the vote if the recipient has stored the table and has this node's changes in time. Otherwise the log restarts.
func (d *Service) offerVote(recipient *link) error {
	offer, err := d.quorum.Seal()
	if err != nil {
		return err
	}
	defer d.quorum.Unseal()
	d.reloadStatus()
	ctx, cancel := context.WithTimeout(d.ctx, handOverStep)
	defer cancel()
	recipient.send(frameCopy, offer.Encode())
	caughtUp := d.caughtUp(ctx, recipient.id)
	d.waitUntil(ctx, func() bool { return recipient.stored == offer.Offer || d.links[recipient.id] != recipient })
	d.mu.Lock()
	stored := recipient.stored == offer.Offer && d.links[recipient.id] == recipient
	d.mu.Unlock()
	switch {
	case !stored:
		return fmt.Errorf("it has not stored the lock table within %v", handOverStep)
	case !caughtUp:
		return errBehind
	}
	return d.quorum.Give(nameOf(recipient.id), offer)
}

// caughtUp waits briefly until a node has this node's file changes, and reports whether it has all that it needs to
// become the only voter.
func (d *Service) caughtUp(ctx context.Context, id locking.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	return d.c.CatchUp == nil || d.c.CatchUp(ctx, id)
}

// offered stores and confirms the copy of the table that the only voter has sent in order to hand its vote to this
// node. If that node has already announced that it has given the vote, this node goes on to take it.
func (d *Service) offered(id locking.NodeID, offer quorum.Copy) {
	if err := d.quorum.Keep(offer); err != nil {
		d.log.Warn("this node cannot take over the vote on locks", "peer", nameOf(id), "cause", err)
	}
	l := d.linkTo(id)
	if l == nil || d.quorum.Kept().Offer != offer.Offer {
		return
	}
	l.send(frameStored, offer.Offer[:])
	d.mu.Lock()
	theirs := l.announced
	d.mu.Unlock()
	if theirs.Offer == offer.Offer {
		d.queueMeeting(tableAnnouncement{id, theirs})
	}
}

// offerStored records that a node has stored the copy of the table with which this node offers it the only vote.
func (d *Service) offerStored(id locking.NodeID, content []byte) error {
	if len(content) != len(quorum.LogID{}) {
		return fmt.Errorf("ID of an offer of %d bytes: %w", len(content), locking.ErrFormat)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if l := d.links[id]; l != nil {
		l.stored = quorum.LogID(content)
	}
	d.wake()
	return nil
}

// repeatOffer sends the table again to the node that was given this node's vote and has not taken it yet, in case that
// node has lost its copy.
func (d *Service) repeatOffer() {
	own := d.quorum.TableState()
	recipient := d.linkTo(nodeOf(own.Recipient))
	if own.Offer == (quorum.LogID{}) || recipient == nil {
		return
	}
	if c := d.quorum.Kept(); c.Offer == own.Offer {
		recipient.send(frameCopy, c.Encode())
	}
}
