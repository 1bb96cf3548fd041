package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/folder"
	"resonate/members"
	"resonate/merkle"
	"resonate/syncproto"
	"resonate/syncproto/sshconn"
)

// A node sends the set of members to every peer after the hellos, and again whenever the set changes. It merges the
// sets of its peers into its own. It admits as a member any node that could open a session and shares the folder. A
// forgotten node gets no more sessions, and tombstones do not wait for it.

// membership is the loop's state of who belongs.
type membership struct {
	cluster *members.Set // safe for others, too; changed by the loop alone
	File    members.File
	settled [32]byte // digest of the set that was last put into effect
	unsaved bool     // it could not be written down

	spread     [32]byte     // digest of the set that all peers were told
	spreadMark members.Mark // of that set
	spreadNext time.Time    // peers are sent no other set before then
}

// A ForgottenError tells that a node is no member any more.
type ForgottenError struct {
	Node, By string // names for people
	Self     bool   // it is this node
}

func (e *ForgottenError) Error() string {
	if e.Self {
		return "this node was forgotten by " + e.By + ": local changes are no longer synced; to rejoin, stop the daemon and join again with -fresh"
	}
	return "node " + e.Node + " was forgotten by " + e.By + ": to rejoin, it must join again with -fresh"
}

// Is makes it an sshconn.ErrForgotten where it is the other node.
func (e *ForgottenError) Is(target error) bool { return target == sshconn.ErrForgotten && !e.Self }

// LoadMembers reads who belongs.
func (r *Manager) LoadMembers() (err error) {
	r.File.Path = folder.MembersPath(r.folder.State)
	if r.cluster, err = r.File.Load(r.folder.Identity.Private()); err == nil {
		r.settled = r.cluster.Digest()
		r.spread = r.settled
	}
	return err
}

// Members returns the set of members, which any goroutine may read. Only ChangeMembers may change it.
func (r *Manager) Members() *members.Set { return r.cluster }

// ChangeMembers runs change, which may change the set of members. It then saves the set, sends it to all peers, and
// ends the sessions with forgotten nodes.
func (r *Manager) ChangeMembers(ctx context.Context, change func(*members.Set) error) (err error) {
	failed := r.loop.Do(ctx, func() {
		err = change(r.cluster)
		r.membersChanged()
	})
	return errors.Join(err, failed)
}

// membersChanged puts into effect what has changed in the set.
func (r *Manager) membersChanged() {
	digest := r.cluster.Digest()
	if digest == r.settled {
		return
	}
	r.settled = digest
	r.reportForgotten()
	r.saveMembers()
	for id := range r.peers {
		if r.Refuses(id) != nil {
			r.spreadNext = time.Time{} // a session is about to end, and the peer is to know why
		}
	}
	r.spreadMembers(time.Now())
	r.closeForgotten()
	if r.o.MembersChanged != nil {
		r.o.MembersChanged()
	}
}

// When many nodes meet, the set changes with each of them, and each node would tell all of it to all others each time.
// So a node with more than fewPeers tells only what is new, and then rests by spreadRest for each further peer.
const (
	fewPeers   = 8
	spreadRest = 50 * time.Millisecond
)

// spreadMembers tells the set to all peers, if it has changed and that is due.
func (r *Manager) spreadMembers(now time.Time) {
	if r.spread == r.settled {
		return
	}
	if now.Before(r.spreadNext) {
		r.loop.WakeIn(r.spreadNext.Sub(now))
		return
	}
	r.spread, r.spreadNext = r.settled, now.Add(time.Duration(len(r.peers)-fewPeers)*spreadRest)
	if len(r.peers) <= fewPeers {
		r.spreadMark = members.Mark{}
	}
	news := new(syncproto.Members)
	news.Set, r.spreadMark = r.cluster.EncodeSince(r.spreadMark)
	for _, p := range r.peers {
		r.Send(p, news)
		r.learn(p.Known, nil, p) // it may be about a node that has just become a member
	}
}

// saveMembers writes the members down at once, so that a forgotten node stays forgotten after a crash. A failure is
// reported, and the loop tries again.
func (r *Manager) saveMembers() {
	err := r.File.Save(r.cluster)
	switch {
	case err != nil:
		r.host.Problem(folder.StateDir, "cannot save the member list: "+err.Error(), "free space on the disk of "+r.folder.State)
	case r.unsaved:
		r.host.Problem(folder.StateDir, "", "")
		r.reportForgotten()
	}
	r.unsaved = err != nil
}

// reportForgotten tells the user if this node is forgotten.
func (r *Manager) reportForgotten() {
	var e *ForgottenError
	if errors.As(forgottenIn(r.cluster, members.ID(r.self)), &e) {
		r.host.Problem(folder.StateDir, "this node was forgotten by "+e.By+": local changes are no longer synced", "to rejoin, stop the daemon and join again with -fresh")
	}
}

// closeForgotten ends the sessions with nodes that are forgotten, and no longer waits for them.
func (r *Manager) closeForgotten() {
	self, _ := r.cluster.Member(members.ID(r.self))
	for _, p := range r.peers {
		err := r.Refuses(p.ID)
		// A node that leaves must be heard first: its peers then end the sessions.
		if left := self.Forgotten && self.ForgottenBy == self.ID; err != nil && !left {
			p.Close(err)
		}
	}
	for id := range r.members {
		if r.cluster.Forgotten(members.ID(id)) {
			delete(r.members, id)
		}
	}
	r.AdvanceHorizon()
}

// Refuses returns why there is to be no session with a node: it is forgotten, or this node is.
func (r *Manager) Refuses(id merkle.NodeID) error {
	for _, who := range []merkle.NodeID{r.self, id} {
		if err := forgottenIn(r.cluster, members.ID(who)); err != nil {
			return err
		}
	}
	return nil
}

func forgottenIn(set *members.Set, id members.ID) error {
	m, known := set.Member(id)
	if !known || !m.Forgotten {
		return nil
	}
	by, _ := set.Member(m.ForgottenBy)
	return &ForgottenError{Node: nameOf(m), By: nameOf(by), Self: id == set.Key().ID()}
}

// nameOf returns what a person would call a member.
func nameOf(m members.Member) string {
	if m.Name != "" {
		return m.Name
	}
	return merkle.NodeID(m.ID).Short()
}

// sendMembers tells a peer who belongs.
func (r *Manager) sendMembers(p *Peer) {
	r.Send(p, &syncproto.Members{Set: r.cluster.Encode()})
}

// handleMembers takes in who belongs, as a peer knows it.
func (r *Manager) handleMembers(p *Peer, m *syncproto.Members) error {
	if bytes.Equal(m.Set, r.cluster.Encode()) {
		return nil
	}
	list, err := members.Decode(m.Set)
	if err != nil {
		return err
	}
	if _, err = r.cluster.Merge(list); errors.Is(err, members.ErrFormat) {
		return err
	}
	if err != nil { // there are too many: the peers can do nothing about that
		r.host.Problem(folder.StateDir, fmt.Sprintf("cannot accept all membership changes from peer %s: %v", p.ID.Short(), err),
			"forget unused members (resonate peers forget), or start again with fewer")
	}
	r.membersChanged()
	return nil
}

// admit makes a peer a member, once it has opened a session and shares the folder.
func (r *Manager) admit(p *Peer) {
	key := p.Link.Key()
	if r.cluster.Is(key) {
		return
	}
	if _, err := r.cluster.Admit(key, members.FitName(p.Name), time.Now()); err != nil {
		r.log.Warn("cannot add the peer as a member", "peer", p.ID.Short(), "cause", err)
	}
}
