package desk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/chores"
	"resonate/locking"
	"resonate/locking/quorum"
)

// A meeting is what a member has told of its table.
type meeting struct {
	id     locking.NodeID
	theirs standing
}

// standsOtherwise takes note of what became of this node's table, and tells the members.
func (d *Desk) standsOtherwise() {
	d.takeStatus()
	d.tellAll()
	d.wake()
}

// takeStatus takes in how the table stands on this node.
func (d *Desk) takeStatus() {
	d.taking <- struct{}{} // what was read first is taken in first: else this node would not know that it leads
	defer func() { <-d.taking }()
	s, own := d.quorum.Status(), d.quorum.Standing()
	now := d.now()
	d.mu.Lock()
	before := d.status
	d.status, d.own = s, own
	if s.Table != before.Table || s.Restored && !before.Restored {
		d.holder.Doubt()
		d.lastIndex = 0
	}
	d.shared = d.shared && s.Table == before.Table || s.Shared
	switch {
	case !s.Leading:
		if d.keeper = nil; s.Leader != before.Leader {
			d.holder.Repeat()
		}
	case d.keeper == nil || d.term != s.Term:
		d.keeper, d.term = locking.NewKeeper(d.table, now), s.Term
		d.holder.Repeat()
	}
	d.retell = retellings
	d.mu.Unlock()
	if s.Leading != before.Leading || s.Table != before.Table {
		d.log.Debug("the lock table", "table", s.Table.String(), "generation", s.Generation, "role", string(s.Role), "leads", s.Leading)
	}
}

// tellAll tells all members how this node stands.
func (d *Desk) tellAll() {
	d.mu.Lock()
	lines := slices.Collect(maps.Values(d.lines))
	d.mu.Unlock()
	for _, l := range lines {
		d.tellStanding(l)
	}
}

// ownStanding returns what to tell a member of this node.
func (d *Desk) ownStanding() standing {
	s := standing{Standing: d.quorum.Standing(), mobile: d.c.Mobile, witness: d.c.Witness, inherits: true}
	leading := d.quorum.Status().Leading
	d.mu.Lock()
	defer d.mu.Unlock()
	s.leads, s.leaving = leading && d.keeper != nil, d.leaving > 0
	if l := d.leader(); !s.Voter && l != nil && l.place.Table == s.Table {
		s.Index, s.Led = l.place.Index, true
	}
	if !s.Voter && d.status.Table == s.Table {
		s.Heard = d.lastIndex // an only voter that has less was restored
	}
	return s
}

func (d *Desk) tellStanding(l *line) {
	s := d.ownStanding()
	flags := byte(flagInherits)
	if s.leaving {
		flags |= flagLeaving
	}
	if s.leads {
		flags |= flagLeads
	}
	if s.mobile {
		flags |= flagMobile
	}
	if s.witness {
		flags |= flagWitness
	}
	l.send(frameStanding, append([]byte{flags}, s.Encode()...))
}

// standingOf takes in what a member tells of its table.
func (d *Desk) standingOf(id locking.NodeID, content []byte) error {
	if len(content) == 0 {
		return fmt.Errorf("standing: %w", locking.ErrFormat)
	}
	s, err := quorum.DecodeStanding(content[1:])
	if err != nil {
		return err
	}
	if s.Node != nameOf(id) {
		return fmt.Errorf("standing of another node: %w", locking.ErrFormat)
	}
	flag := func(f byte) bool { return content[0]&f != 0 }
	theirs := standing{s, flag(flagLeads), flag(flagMobile), flag(flagWitness), flag(flagInherits), flag(flagLeaving)}
	d.mu.Lock()
	reached := false
	if l := d.lines[id]; l != nil {
		reached = l.place.leads != theirs.leads // others may want to know whether the leader can be reached through this node
		if l.place = theirs; reached {
			d.holder.Repeat()
		}
	} else {
		d.early[id] = theirs
	}
	d.mu.Unlock()
	if reached {
		d.tellAll()
	}
	d.wake()
	d.toConduct(meeting{id, theirs})
	return nil
}

func (d *Desk) toConduct(m meeting) {
	select {
	case d.meetings <- m:
	case <-d.ctx.Done():
	}
}

const (
	// reviewInterval is how often it is looked whether a table is there at all, the same as the members', and the voters are the right ones.
	reviewInterval = 2 * time.Second
	// restInterval is the same while nothing is expected to follow, and how often the loop turns then.
	restInterval = 4 * time.Second
	// retellings is how many reviews after a change all members are told again: what was told may have got lost, or come before
	// its time.
	retellings = 3
)

// conduct does what follows from meetings: one after the other, for all of it changes this node's table.
func (d *Desk) conduct() {
	timer := time.NewTimer(reviewInterval)
	defer timer.Stop()
	away := make(absences)
	d.review(away)
	for {
		select {
		case <-d.ctx.Done():
			return
		case m := <-d.meetings:
			d.meets(m)
			d.attendRecovery()
		case <-timer.C:
			d.review(away)
			timer.Reset(d.untilReview())
		}
	}
}

// untilReview returns after what time there is to be another review.
func (d *Desk) untilReview() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.retell > 0 || len(d.apart()) > 0 || d.own.Restored {
		return reviewInterval
	}
	return chores.Next(restInterval)
}

// meets does what follows from one meeting.
func (d *Desk) meets(m meeting) {
	mine := d.ownStanding()
	v := quorum.Meet(mine.Standing, m.theirs.Standing)
	var err error
	before := d.quorum.Standing()
	switch v.Do {
	case quorum.Found:
		err = d.quorum.Found()
		if err == nil && m.theirs.Table != (quorum.TableID{}) {
			err = d.quorum.Share() // it takes the place of one that others use, and has to come before that
		}
	case quorum.Follow:
		if d.cannotFollow {
			return
		}
		if err = d.quorum.Follow(m.theirs.Table, m.theirs.Generation); errors.Is(err, quorum.ErrRaise) {
			err = nil // its leader raises it when it hears of this node's (see review), and tells
		}
		// A failed attempt restarts this node's own table. The member would answer that news at once, and so on.
		d.cannotFollow = err != nil
	case quorum.Take, quorum.Withdraw:
		if d.cannotFollow {
			return
		}
		err = d.changeVote(v, m.theirs.Standing)
		d.cannotFollow = err != nil
	case quorum.Stay:
		if err = d.quorum.Note(m.theirs.Standing); err == nil && mine.leads && v.Raise > 0 { // else who leads is told, and raises it
			err = d.raise(v.Raise)
		}
	}
	if err != nil && d.ctx.Err() == nil {
		d.log.Warn("the lock tables of two nodes cannot become one yet", "peer", m.theirs.Node, "because", v.Why, "cause", err)
	}
	if d.quorum.Standing() != before { // else the two would tell each other the same for ever
		d.standsOtherwise()
	}
}

// changeVote takes the vote that a member has given, or gives up what this node has of it.
func (d *Desk) changeVote(v quorum.Verdict, theirs quorum.Standing) error {
	if v.Do == quorum.Take {
		return d.quorum.Take(theirs)
	}
	d.log.Warn("the lock state of this node is an older copy: it does not go on with it", "because", v.Why)
	return d.quorum.Withdraw(theirs)
}

// raiseAbove raises the table above those that this node, which leads, has heard of: it may have heard before it led.
func (d *Desk) raiseAbove() error {
	own := d.quorum.Standing()
	if v := quorum.Meet(own, own); v.Raise > 0 {
		return d.raise(v.Raise)
	}
	return nil
}

func (d *Desk) raise(generation uint64) error {
	ctx, cancel := context.WithTimeout(d.ctx, maxProposing)
	defer cancel()
	return d.quorum.Raise(ctx, generation)
}

// review goes on with meetings that have not made one table of two, founds one where there is none, and, where this node leads, sees to
// the voters.
func (d *Desk) review(away absences) {
	d.cannotFollow = false
	d.mu.Lock()
	again := d.retell > 0
	d.retell = max(d.retell-1, 0)
	ahead, others := d.ahead(), d.apart()
	d.mu.Unlock()
	for _, m := range append(ahead, others...) {
		d.meets(m)
	}
	if again || len(others) > 0 {
		d.tellAll()
	}
	d.repeatOffer()
	d.helpRestored()
	d.attendRecovery()
	s := d.quorum.Status()
	if s.Role == quorum.NoTable && s.Problem == nil {
		if err := d.quorum.Found(); err != nil {
			d.log.Warn("there are no locks: the lock table cannot be made", "cause", err)
		}
		d.standsOtherwise()
		return
	}
	if !s.Leading {
		clear(away)
		d.greetNewLeader(s)
		return
	}
	if err := d.raiseAbove(); err != nil {
		d.log.Debug("the lock table cannot be raised yet", "cause", err)
		return
	}
	d.seeToVoters(s.Voters, away)
}

// apart returns the members that were met and have another table. The mutex is held.
func (d *Desk) apart() (others []meeting) {
	for id, l := range d.lines {
		if l.place.Node != "" && l.place.Table != d.status.Table {
			others = append(others, meeting{id, l.place})
		}
	}
	return others
}

// ahead returns the members that know of a later hand-over of the vote than this node. The mutex is held.
func (d *Desk) ahead() (others []meeting) {
	for id, l := range d.lines {
		if l.place.Table == d.own.Table && l.place.Turn > d.own.Turn {
			others = append(others, meeting{id, l.place})
		}
	}
	return others
}

// yieldsTo tells whether this node's table is given up for that of a member. The mutex is held.
func (d *Desk) yieldsTo(m meeting) bool {
	return quorum.Meet(d.own, m.theirs.Standing).Do == quorum.Follow
}

// Forget has a node vote no more: it is no member any longer.
func (d *Desk) Forget(id locking.NodeID) {
	d.mu.Lock()
	d.gone[id] = true
	d.mu.Unlock()
}

// TakeOver makes this node the only voter, by hand: for when the others are lost for good.
func (d *Desk) TakeOver() error {
	err := d.quorum.TakeOver()
	d.standsOtherwise()
	return err
}

// Status tells how the table stands on this node.
func (d *Desk) Status() Status {
	s := Status{Status: d.quorum.Status()}
	if s.Restored {
		s.Awaited = d.awaited(d.quorum.Standing())
	}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	s.Sure = d.holder.Sure(now)
	switch l := d.leader(); {
	case d.keeper != nil:
		s.Leads = d.c.Node
	case l != nil:
		s.Leads = l.id
	default:
		if l = d.carrier(); l != nil {
			s.Through = l.id
		}
	}
	for _, v := range s.Voters {
		id := nodeOf(v)
		s.Keepers = append(s.Keepers, VoterState{id, id == d.c.Node || d.lines[id] != nil})
	}
	if len(s.Keepers) == 0 {
		s.Keepers = d.votersMet(s.Table)
	}
	return s
}

// votersMet returns who votes on a table, as far as a client knows that: those that told so. The caller holds the mutex.
func (d *Desk) votersMet(table quorum.TableID) (out []VoterState) {
	for id, l := range d.lines {
		if l.place.Voter && l.place.Table == table {
			out = append(out, VoterState{id, true})
		}
	}
	for id, of := range d.missed {
		if d.lines[id] == nil && of == table && !d.gone[id] {
			out = append(out, VoterState{id, false})
		}
	}
	if heir := nodeOf(d.own.Heir); len(out) == 0 && d.own.Heir != "" && !d.gone[heir] && d.lines[heir] == nil {
		out = append(out, VoterState{heir, false})
	}
	slices.SortFunc(out, func(a, b VoterState) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	return out
}

// A VoterState is one of the nodes that keep the table, as another sees it.
type VoterState struct {
	Node      locking.NodeID
	Connected bool // or this node
}

// Status is how the lock table stands on one node.
type Status struct {
	Keepers []VoterState // who votes, as far as this node knows
	quorum.Status
	Leads   locking.NodeID   // who leads the table; zero: it cannot be reached from here
	Through locking.NodeID   // who carries what this node has to say to the leader; zero: nobody has to, or can
	Awaited []locking.NodeID // the members that a restored node has yet to hear from
	Sure    bool             // this node's session may be counted on
}
