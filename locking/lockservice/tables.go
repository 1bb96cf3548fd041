package lockservice

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
	"resonate/pkg/timers"
)

// This file makes all nodes use one lock table. Each node starts with a table of its own, so that it can work alone,
// but locks exclude each other only within one table.
//
// Each node announces its memberState to its peers when they connect, and whenever the state changes. Handling one such
// announcement is a meeting: quorum.Reconcile compares the two states, and this node keeps its table, follows the
// peer's, takes a vote that was handed over, or discards its outdated log. A periodic review repeats the announcements
// and meetings that may have been lost or have failed, and adjusts the voters (voters.go).
//
// Meetings and reviews run one at a time, in manageTables.

// A tableAnnouncement is a member's announcement of its table.
type tableAnnouncement struct {
	id     locking.NodeID
	theirs memberState
}

// statusChanged reloads the state of this node's table and announces it to the members.
func (d *Service) statusChanged() {
	d.reloadStatus()
	d.announceAll()
	d.wake()
}

// reloadStatus copies the quorum's status into the Service, and starts or stops the server.
func (d *Service) reloadStatus() {
	// Two calls must not overlap: the one that read the older status could store it last, and hide that this node
	// leads.
	d.reloading <- struct{}{}
	defer func() { <-d.reloading }()
	s, own := d.quorum.Status(), d.quorum.TableState()
	now := d.now()
	d.mu.Lock()
	before := d.status
	d.status, d.own = s, own
	if s.Table != before.Table || s.Restored && !before.Restored {
		d.holder.DropLease()
		d.lastIndex = 0
	}
	d.shared = d.shared && s.Table == before.Table || s.Shared
	switch {
	case !s.Leading:
		if d.server = nil; s.Leader != before.Leader {
			d.holder.Repeat()
		}
	case d.server == nil || d.term != s.Term:
		d.server, d.term = locking.NewServer(d.table, now), s.Term
		d.holder.Repeat()
	}
	d.reannounce = reannouncements
	d.updateRoute()
	d.mu.Unlock()
	if s.Leading != before.Leading || s.Table != before.Table {
		d.log.Debug("lock table status", "table", s.Table.String(), "generation", s.Generation, "role", string(s.Role), "leads", s.Leading)
	}
}

// announceAll sends this node's state to all members.
func (d *Service) announceAll() {
	d.mu.Lock()
	links := slices.Collect(maps.Values(d.links))
	d.mu.Unlock()
	for _, l := range links {
		d.announceTo(l)
	}
}

// ownState returns the state that this node announces.
func (d *Service) ownState() memberState {
	s := memberState{TableState: d.quorum.TableState(), mobile: d.c.Mobile, witness: d.c.Witness}
	leading := d.quorum.Status().Leading
	if d.c.Abstains != nil && d.c.Abstains(d.c.Node) {
		s.mobile = true // so that even a leader that does not know of the abstention prefers other voters
		if !s.Shared {  // a table that only this node has used must give way to any other
			s.TableState, leading = quorum.TableState{Node: s.Node, Seen: max(s.Seen, s.Generation)}, false
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s.leads, s.leaving, s.Hops = leading && d.server != nil, d.leaving > 0, d.leaderRoute.hops
	if l := d.leader(); !s.Voter && l != nil && l.announced.Table == s.Table {
		s.Index, s.HasLeader = l.announced.Index, true
	}
	if !s.Voter && d.status.Table == s.Table {
		s.HighestIndex = d.lastIndex // lets a sole voter with a shorter log notice that it is an old copy
	}
	return s
}

func (d *Service) announceTo(l *link) {
	s := d.ownState()
	var flags byte
	for bit, set := range s.flags() {
		if *set {
			flags |= 1 << bit
		}
	}
	l.send(frameMemberState, append([]byte{flags}, s.Encode()...))
}

// handleMemberState handles a member's announcement of its state.
func (d *Service) handleMemberState(id locking.NodeID, content []byte) error {
	if len(content) == 0 {
		return fmt.Errorf("standing: %w", locking.ErrFormat)
	}
	s, err := quorum.DecodeTableState(content[1:])
	if err != nil {
		return err
	}
	if s.Node != nameOf(id) {
		return fmt.Errorf("invalid lock table status from another node: %w", locking.ErrFormat)
	}
	theirs := memberState{TableState: s}
	for bit, set := range theirs.flags() {
		*set = content[0]&(1<<bit) != 0
	}
	d.mu.Lock()
	routeChanged := false
	if l := d.links[id]; l != nil {
		routeChanged = l.announced.leads != theirs.leads // others may want to reach the leader through this node
		before := d.towardsLeader()
		if l.announced = theirs; routeChanged || d.towardsLeader() != before {
			d.holder.Repeat()
		}
		routeChanged = d.updateRoute() || routeChanged
	} else {
		d.earlyStates[id] = theirs
	}
	d.mu.Unlock()
	if routeChanged {
		d.announceAll()
	}
	d.wake()
	d.queueMeeting(tableAnnouncement{id, theirs})
	return nil
}

func (d *Service) queueMeeting(m tableAnnouncement) {
	select {
	case d.meetings <- m:
	case <-d.ctx.Done():
	}
}

const (
	// reviewInterval is how often the lock service checks that it has a table, that the members have the same one, and
	// that the right nodes vote.
	reviewInterval = 2 * time.Second
	// restInterval replaces reviewInterval while no change is expected. It is also the idle interval of the loop.
	restInterval = 4 * time.Second
	// reannouncements is the number of periodic reviews after a change that resend this node's state, because an
	// announcement may have been lost or have arrived too early.
	reannouncements = 3
)

// manageTables handles the members' announcements of their tables, and runs the periodic review of the table and its
// voters. They run one at a time, because each may change this node's table.
func (d *Service) manageTables() {
	timer := time.NewTimer(reviewInterval)
	defer timer.Stop()
	away := make(absences)
	d.review(away)
	for {
		select {
		case <-d.ctx.Done():
			return
		case m := <-d.meetings:
			d.handleMeeting(m)
			d.advanceRecovery()
		case <-d.retirements.due:
			d.reviewVoters(away)
		case <-timer.C:
			d.review(away)
			timer.Reset(d.untilReview())
		}
	}
}

// untilReview returns the time until the next periodic review of the table and its voters.
func (d *Service) untilReview() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reannounce > 0 || len(d.peersInOtherTables()) > 0 || d.own.Restored {
		return reviewInterval
	}
	return timers.UntilTick(restInterval)
}

// handleMeeting compares a member's announced table with this node's, and does what quorum.Reconcile decides, such as
// keeping this node's table or switching to the member's.
func (d *Service) handleMeeting(m tableAnnouncement) {
	mine := d.ownState()
	v := quorum.Reconcile(mine.TableState, m.theirs.TableState)
	var err error
	before := d.quorum.TableState()
	switch v.Do {
	case quorum.Found:
		err = d.quorum.Found()
	case quorum.Follow, quorum.Take, quorum.Withdraw:
		if d.cannotFollow {
			return
		}
		err = d.changeLog(v, m.theirs.TableState)
		// A failed attempt restarts this node's own table and announces it. The member would answer at once, and the
		// two would loop.
		d.cannotFollow = err != nil
	case quorum.Stay:
		// If this node is not the leader, the leader learns the generation and raises it.
		if err = d.quorum.Note(m.theirs.TableState); err == nil && mine.leads {
			err = d.raise(v.Raise)
		}
	}
	if err != nil && d.ctx.Err() == nil {
		d.log.Warn("the lock tables of two nodes cannot be merged yet", "peer", m.theirs.Node, "because", v.Why, "cause", err)
	}
	if d.quorum.TableState() != before { // announce only changes, or the two would answer each other forever
		d.statusChanged()
	}
}

// changeLog carries out a decision of quorum.Reconcile that replaces this node's log: it follows a member's table,
// takes a vote that the member has handed over, or discards this node's outdated log.
func (d *Service) changeLog(v quorum.Verdict, theirs quorum.TableState) error {
	switch v.Do {
	case quorum.Take:
		return d.quorum.Take(theirs)
	case quorum.Withdraw:
		d.log.Warn("this node's lock state is an older copy, and is discarded", "because", v.Why)
		return d.quorum.Withdraw(theirs)
	}
	if err := d.quorum.Follow(theirs.Table, theirs.Generation); !errors.Is(err, quorum.ErrRaise) {
		return err
	}
	return nil // the other table's leader raises its generation once it learns of this table, and announces that
}

// raise raises the table's generation, so that its new tokens rank above those of other tables, unless generation is 0.
func (d *Service) raise(generation uint64) error {
	if generation == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(d.ctx, commitTimeout)
	defer cancel()
	return d.quorum.Raise(ctx, generation)
}

// review is the periodic check of the lock table. It tries again to agree on one table with the members that have
// another, repeats what may have been lost, creates a table if there is none, and adjusts the voters.
func (d *Service) review(away absences) {
	d.cannotFollow = false
	d.mu.Lock()
	d.leaderRoute.limit = 0
	again := d.updateRoute() || d.reannounce > 0
	d.reannounce = max(d.reannounce-1, 0)
	ahead, others := d.peersWithLaterTurn(), d.peersInOtherTables()
	d.mu.Unlock()
	for _, m := range append(ahead, others...) {
		d.handleMeeting(m)
	}
	if again || len(others) > 0 {
		d.announceAll()
	}
	d.repeatOffer()
	d.helpRestored()
	d.advanceRecovery()
	s := d.quorum.Status()
	if s.Role == quorum.NoTable && s.Problem == nil {
		if err := d.quorum.Found(); err != nil {
			d.log.Warn("locks are unavailable: the lock table cannot be created", "cause", err)
		}
		d.statusChanged()
		return
	}
	d.reviewVoters(away)
}

// peersInOtherTables returns the connected members that have a different table. The caller holds the mutex.
func (d *Service) peersInOtherTables() (others []tableAnnouncement) {
	for id, l := range d.links {
		if l.announced.Node != "" && l.announced.Table != d.status.Table {
			others = append(others, tableAnnouncement{id, l.announced})
		}
	}
	return others
}

// peersWithLaterTurn returns the members that know of a later hand-over of the table's only vote than this node. The
// caller holds the mutex.
func (d *Service) peersWithLaterTurn() (others []tableAnnouncement) {
	for id, l := range d.links {
		if l.announced.Table == d.own.Table && l.announced.Turn > d.own.Turn {
			others = append(others, tableAnnouncement{id, l.announced})
		}
	}
	return others
}

// yieldsTo reports whether this node will give up its table for a member's. The caller holds the mutex.
func (d *Service) yieldsTo(m tableAnnouncement) bool {
	return quorum.Reconcile(d.own, m.theirs.TableState).Do == quorum.Follow
}

// TakeOver makes this node the only voter. It is a manual step for when the other voters are permanently lost.
func (d *Service) TakeOver() error {
	err := d.quorum.TakeOver()
	d.statusChanged()
	return err
}

// Status returns the state of the lock table on this node.
func (d *Service) Status() Status {
	s := Status{Status: d.quorum.Status()}
	if s.Restored {
		s.Awaited = d.awaited(d.quorum.TableState())
	}
	now, members := d.now(), d.membersIfAnyWasRemoved()
	d.mu.Lock()
	defer d.mu.Unlock()
	s.Guaranteed = d.holder.LeaseValid(now)
	switch l := d.leader(); {
	case d.server != nil:
		s.Leads = d.c.Node
	case l != nil:
		s.Leads = l.id
	default:
		if l = d.relayPeer(); l != nil {
			s.Through = l.id
		}
	}
	for _, v := range s.Voters {
		id := nodeOf(v)
		s.Keepers = append(s.Keepers, VoterState{id, id == d.c.Node || d.links[id] != nil})
	}
	if len(s.Keepers) == 0 {
		s.Keepers = d.announcedVoters(s.Table)
	}
	s.NeedsTakeOver = d.needsTakeOver(s, members)
	return s
}

// announcedVoters returns the voters of a table for a node that has no log, and so knows them only from their
// announcements. The caller holds the mutex.
func (d *Service) announcedVoters(table quorum.TableID) (out []VoterState) {
	for id, l := range d.links {
		if l.announced.Voter && l.announced.Table == table {
			out = append(out, VoterState{id, true})
		}
	}
	for id, of := range d.absentVoters {
		if d.links[id] == nil && of == table && !d.removed[id] {
			out = append(out, VoterState{id, false})
		}
	}
	if recipient := nodeOf(d.own.Recipient); len(out) == 0 && d.own.Recipient != "" && !d.removed[recipient] && d.links[recipient] == nil {
		out = append(out, VoterState{recipient, false})
	}
	slices.SortFunc(out, func(a, b VoterState) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	return out
}

// A VoterState is a voter as this node sees it.
type VoterState struct {
	Node      locking.NodeID
	Connected bool // also true for this node itself
}

// Status is the state of the lock table on one node.
type Status struct {
	Keepers []VoterState // the voters that this node knows of
	quorum.Status
	Leads      locking.NodeID   // the leader; zero if it is not reachable from here
	Through    locking.NodeID   // the member that relays to the leader; zero if none is needed or available
	Awaited    []locking.NodeID // after a restore from a backup: the members yet to be heard from
	Guaranteed bool             // this node's lease is valid
	// NeedsTakeOver means that too many voters were removed from the members for the others to form a majority.
	NeedsTakeOver bool
}
