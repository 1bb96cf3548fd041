package lockservice

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// This file keeps the set of voters up to date. At each review (tables.go), the leader lists the members, lets
// quorum.Voters choose among them, and carries out the change.

// Voters returns the reachable voters, including this node if it votes, and the total number of voters, or 0 if that is
// unknown.
func (d *Service) Voters() (reached []locking.NodeID, all int) {
	s := d.Status()
	d.mu.Lock()
	defer d.mu.Unlock()
	all = len(s.Voters)
	for _, v := range s.Keepers {
		if !v.Connected {
			continue
		}
		reached = append(reached, v.Node)
		// A node that does not vote learns the number of voters from their announcements.
		if l := d.links[v.Node]; l != nil && len(s.Voters) == 0 {
			all = max(all, int(min(l.announced.Voters, maxVoters)))
		}
	}
	return reached, all
}

// maxVoters caps the number of voters that a member may claim. No real cluster reaches it.
const maxVoters = 1 << 10

// absences is the leader's record of when each unreachable voter went missing.
type absences map[quorum.NodeID]time.Time

// reviewVoters adds and removes voters until the set is the one that quorum.Voters chooses, and tells those who wait to
// remove a member when it no longer votes. Only the leader can change the set. Another node checks instead whether it
// is still a voter, and whether a removal waits for a leader.
func (d *Service) reviewVoters(away absences) {
	s := d.quorum.Status()
	if !s.Leading {
		clear(away)
		d.greetNewLeader(s)
		d.restoreLeaderForRemoval(s)
		return
	}
	own := d.quorum.TableState() // it may have seen other tables before it became the leader
	if err := d.raise(quorum.Reconcile(own, own).Raise); err != nil {
		d.log.Debug("cannot start a new generation of the lock table yet", "cause", err)
		return
	}
	d.confirmRetirements()
	d.adjustVoters(s.Voters, away)
	d.confirmRetirements()
}

// adjustVoters changes the set of voters to the desired one. A node that seems connected may be asleep, so it chooses
// again without each one that does not answer. Only the leader calls it.
func (d *Service) adjustVoters(now []quorum.NodeID, away absences) {
	members := d.members(now, away)
	for {
		want := quorum.Voters(nameOf(d.c.Node), now, members, 0)
		if slices.Equal(want, now) {
			return
		}
		err := d.setVoters(now, want)
		if err == nil {
			d.log.Debug("voters of the lock table changed", "voters", want)
			return
		}
		var silent *quorum.Unreachable
		if !errors.As(err, &silent) || !markDown(members, silent.Node) {
			if d.ctx.Err() == nil {
				d.log.Debug("cannot change the voters of the lock table yet", "cause", err)
			}
			return
		}
		d.log.Debug("a node cannot become a voter now", "cause", err)
	}
}

// markDown marks a member as not connected. It returns false if that changes nothing.
func markDown(members []quorum.Member, id quorum.NodeID) bool {
	at := slices.IndexFunc(members, func(m quorum.Member) bool { return m.ID == id && m.Up })
	if at >= 0 {
		members[at].Up = false
	}
	return at >= 0
}

// setVoters replaces the voters. One sole voter replaces another by a direct hand-over of the table (handover.go),
// unless the new one is a witness or has not announced its state. All other changes go through Raft.
func (d *Service) setVoters(now, want []quorum.NodeID) error {
	if recipient := d.recipientLink(nodeOf(want[0])); len(now) == 1 && len(want) == 1 && recipient != nil {
		if !d.passVote(recipient) {
			return &quorum.Unreachable{Node: want[0], Err: errNotPassed}
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(d.ctx, commitTimeout)
	defer cancel()
	return d.quorum.SetVoters(ctx, want)
}

// isLeftOut reports whether this node has no vote and hears no leader, as after an abandoned change of voters.
func (d *Service) isLeftOut(s quorum.Status) bool {
	return s.Leader == "" && !slices.Contains(s.Voters, nameOf(d.c.Node))
}

// greetNewLeader asks the leader whether this node is still a voter, in the cases where Raft would not find out: the
// log does not name that leader, or this node has no vote in its log and hears no leader.
func (d *Service) greetNewLeader(s quorum.Status) {
	var leader quorum.NodeID
	leftOut := d.isLeftOut(s)
	d.mu.Lock()
	for id, l := range d.links {
		if l.announced.leads && l.announced.Table == s.Table && len(s.Voters) > 0 && (leftOut || !slices.Contains(s.Voters, nameOf(id))) {
			leader = nameOf(id)
		}
	}
	d.mu.Unlock()
	if leader != "" {
		d.quorum.Greet(d.ctx, leader)
	}
}

// mayNotVote reports whether a node is excluded from voting, because it is being removed or abstains. The caller holds
// the mutex.
func (d *Service) mayNotVote(now time.Duration, id locking.NodeID) bool {
	return d.isBeingRemoved(now, id) || d.c.Abstains != nil && d.c.Abstains(id)
}

// members returns the candidates for voting, and records which voters are unreachable.
func (d *Service) members(voters []quorum.NodeID, away absences) []quorum.Member {
	table, now := d.quorum.Status().Table, d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	out := []quorum.Member{{ID: nameOf(d.c.Node), AlwaysOn: !d.c.Mobile, Witness: d.c.Witness, Up: true, Gone: d.mayNotVote(now, d.c.Node)}}
	for id, l := range d.links {
		if l.announced.Table == table {
			out = append(out, quorum.Member{
				ID: nameOf(id), AlwaysOn: !l.announced.mobile, Witness: l.announced.witness, Up: true, Gone: d.mayNotVote(now, id),
			})
		}
	}
	missed := slices.DeleteFunc(slices.Clone(voters), func(v quorum.NodeID) bool {
		return slices.ContainsFunc(out, func(m quorum.Member) bool { return m.ID == v })
	})
	maps.DeleteFunc(away, func(v quorum.NodeID, _ time.Time) bool { return !slices.Contains(missed, v) })
	for _, v := range missed {
		if away[v].IsZero() {
			away[v] = time.Now()
		}
		out = append(out, quorum.Member{ID: v, AlwaysOn: true, Gone: d.mayNotVote(now, nodeOf(v)), Away: time.Since(away[v])})
	}
	return out
}

// Probe sends the leader a keep-alive, whose delay Unheard then reports. It returns the leader, or the zero ID if this
// node has no link to one.
func (d *Service) Probe() (leader locking.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.holder.Probe()
	d.wake()
	if l := d.leader(); l != nil {
		leader = l.id
	}
	return leader
}

// Unheard returns how long the oldest keep-alive has been unanswered, or 0 if none is. Unlike the answer to a request,
// that answer does not wait for the leader's disk.
func (d *Service) Unheard() time.Duration {
	now := d.useTime() // the replica calls this in each turn, for each waiting request
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(0, d.holder.UnansweredFor(now))
}
