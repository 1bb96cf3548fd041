package session

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"resonate/internal/engine/state/problems"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto"
	"resonate/syncproto/sshconn"
)

// This file keeps the set of members the same on all nodes, and refuses the nodes that were removed (forgotten).
//
// A node sends the set of members to every peer after the hellos, and again whenever the set changes. It merges the
// sets of its peers into its own. It admits as a member any node that could open a session and shares the folder. A
// forgotten node gets no more sessions, and tombstones do not wait for it.

// membership has the set of members, and tracks which state of it was saved and sent.
type membership struct {
	cluster *members.Set // any goroutine may read it; only the loop changes it
	File    members.File
	applied [32]byte // the digest of the set when membersChanged last handled it
	unsaved bool     // the last save has failed

	spread     [32]byte     // digest of the set that all peers were sent
	spreadMark members.Mark // marks that set, so that the next message can have only the changes
	spreadNext time.Time    // peers are sent no other set before then

	notifies atomic.Bool // see SendsNotices
}

// A ForgottenError reports that a node is no longer a member.
type ForgottenError struct {
	Node, By string // the labels of the forgotten node, and of the member that removed it
	Self     bool   // the forgotten node is this one
	Left     bool   // the node has removed itself
}

// how says how the node has ceased to be a member.
func (e *ForgottenError) how() string {
	if e.Left {
		return "has left the folder"
	}
	return "was forgotten by " + e.By
}

func (e *ForgottenError) Error() string {
	if e.Self {
		return "this node " + e.how() + ": local changes are no longer synced; to join again, run on another machine: resonate invite"
	}
	return "node " + e.Node + " " + e.how() + ": to return, it must join again"
}

// Is matches sshconn.ErrForgotten if the other node is the forgotten one.
func (e *ForgottenError) Is(target error) bool { return target == sshconn.ErrForgotten && !e.Self }

// LoadMembers reads the stored set of members, and which of them need an upgrade.
func (s *Manager) LoadMembers() (err error) {
	s.File.Path = folder.MembersPath(s.folder.State)
	if s.cluster, err = s.File.Load(s.folder.Identity.Private()); err == nil {
		s.applied = s.cluster.Digest()
		s.spread = s.applied
		s.noteReceivers()
		err = s.Outdated.load()
	}
	return err
}

// Members returns the set of members, which any goroutine may read. Only ChangeMembers may change it.
func (s *Manager) Members() *members.Set { return s.cluster }

// ChangeMembers runs change, which may change the set of members. It then saves the set, sends it to all peers, and
// ends the sessions with forgotten nodes.
func (s *Manager) ChangeMembers(ctx context.Context, change func(*members.Set) error) (err error) {
	failed := s.loop.Do(ctx, func() {
		err = change(s.cluster)
		s.membersChanged()
	})
	return errors.Join(err, failed)
}

// membersChanged saves and sends the set of members if it has changed, and closes the sessions with nodes that were
// removed from it.
func (s *Manager) membersChanged() {
	digest := s.cluster.Digest()
	if digest == s.applied {
		return
	}
	s.applied = digest
	s.noteReceivers()
	s.reportForgotten()
	s.saveMembers()
	for p := range s.Receivers() {
		if s.Refuses(p.ID) != nil {
			s.spreadNext = time.Time{} // a session is about to end, and the peer should learn why
		}
	}
	s.spreadMembers(time.Now())
	s.closeForgotten()
	if s.o.MembersChanged != nil {
		s.o.MembersChanged()
	}
}

// When many nodes meet, the set changes with each of them, and each node would send the whole set to all others each
// time. So a node with more than fewPeers peers sends only the changes, and then pauses for spreadPause for each peer
// beyond fewPeers.
const (
	fewPeers    = 8
	spreadPause = 50 * time.Millisecond
)

// spreadMembers sends the set of members to all peers and guests if it has changed. A node with many peers first lets a
// pause pass since it last did so.
func (s *Manager) spreadMembers(now time.Time) {
	if s.spread == s.applied {
		return
	}
	if now.Before(s.spreadNext) {
		s.loop.WakeIn(s.spreadNext.Sub(now))
		return
	}
	s.spread, s.spreadNext = s.applied, now.Add(time.Duration(len(s.peers)-fewPeers)*spreadPause)
	if len(s.peers) <= fewPeers {
		s.spreadMark = members.Mark{}
	}
	news := new(syncproto.Members)
	news.Set, s.spreadMark = s.cluster.EncodeSince(s.spreadMark)
	for _, p := range s.peers {
		s.Send(p, news)
		s.learn(p.Known, nil, p) // learn has skipped the vectors of nodes that were not members yet
	}
	for _, p := range s.guests.open {
		s.Send(p, &syncproto.Members{Set: s.cluster.EncodeFor(members.ID(p.ID))})
	}
}

// The owners of problems with the members. limitOwner is followed by a peer's ID.
const (
	savingOwner    problems.Owner = "member list"
	forgottenOwner problems.Owner = "forgotten"
	limitOwner     problems.Owner = "members of "
)

// saveMembers saves the members at once, so that a forgotten node stays forgotten after a crash. A failure is reported,
// and the loop tries again.
func (s *Manager) saveMembers() {
	err := s.File.Save(s.cluster)
	switch {
	case err != nil:
		s.o.Problems.Report(savingOwner, folder.StateDir, "cannot save the member list: "+err.Error(), "free space on the disk of "+s.folder.State)
	case s.unsaved:
		s.o.Problems.Clear(savingOwner, folder.StateDir)
	}
	s.unsaved = err != nil
}

// reportForgotten reports a problem if this node was removed from the members.
func (s *Manager) reportForgotten() {
	if e, ok := errors.AsType[*ForgottenError](forgottenIn(s.cluster, members.ID(s.self))); ok {
		s.o.Problems.Report(forgottenOwner, folder.StateDir, "this node "+e.how()+": local changes are no longer synced", "to join again, run on another machine: resonate invite")
	}
}

// guestCloseDelay is how long a guest's session lasts after this node has left, so that the guest can read that it has.
const guestCloseDelay = time.Second

// closeForgotten ends the sessions with nodes that were removed from the members, and stops keeping tombstones for
// them.
func (s *Manager) closeForgotten() {
	self, _ := s.cluster.Member(members.ID(s.self))
	// A member that leaves keeps its sessions open, so that the new set reaches its peers. They then close the
	// sessions.
	hasLeft := self.Forgotten && self.ForgottenBy == self.ID && !s.o.Guest
	for p := range s.Receivers() {
		switch err := s.refusesPeer(p); {
		case err == nil:
		case !hasLeft:
			p.Close(err)
		case p.Guest: // a guest is not trusted to close the session
			time.AfterFunc(guestCloseDelay, func() { p.Close(err) })
		}
	}
	maps.DeleteFunc(s.members, func(id merkle.NodeID, _ merkle.Vector) bool { return s.cluster.Forgotten(members.ID(id)) })
	s.AdvanceHorizon()
}

// Refuses returns an error if the node id, or this node, was removed from the members, so that the two may have no
// session. Any goroutine may call it.
func (s *Manager) Refuses(id merkle.NodeID) error {
	return cmp.Or(forgottenIn(s.cluster, members.ID(s.self)), forgottenIn(s.cluster, members.ID(id)))
}

// refusesPeer returns an error if the session with p must end, because one of the two nodes was removed from the
// members, has become a guest, or has ceased to be one.
//
// A store that was removed is still read, because this process provides its session, and only from heads that members
// have signed. A remote node that connects with the removed store's key is refused.
func (s *Manager) refusesPeer(p *Peer) error {
	if p.IsStore {
		return s.Refuses(s.self)
	}
	if s.isGuest(s.self) != s.o.Guest || p.Guest != s.isGuest(p.ID) {
		return errRoleChanged
	}
	return s.Refuses(p.ID)
}

// isInProcess reports whether l leads to the store, whose side of the session runs in this process.
func isInProcess(l Link) bool {
	_, ok := l.(interface{ InProcess() })
	return ok
}

// forgottenIn returns a ForgottenError if the node id was removed from set, and otherwise nil.
func forgottenIn(set *members.Set, id members.ID) error {
	m, known := set.Member(id)
	if !known || !m.Forgotten {
		return nil
	}
	by, _ := set.Member(m.ForgottenBy)
	return &ForgottenError{Node: m.Label, By: cmp.Or(by.Label, merkle.NodeID(m.ForgottenBy).Short()), Self: id == set.Key().ID(), Left: m.ForgottenBy == id}
}

// handleMembers merges a peer's set of members into this node's.
func (s *Manager) handleMembers(p *Peer, m *syncproto.Members) error {
	owner := limitOwner + problems.Owner(p.ID.String())
	if bytes.Equal(m.Set, s.cluster.Encode()) {
		s.o.Problems.Clear(owner, folder.StateDir)
		return nil
	}
	list, err := members.Decode(m.Set)
	if err != nil {
		return err
	}
	if _, err = s.cluster.Merge(list); errors.Is(err, members.ErrFormat) {
		return err
	}
	if err != nil { // the set is full, which is no protocol violation
		s.o.Problems.Report(owner, folder.StateDir, fmt.Sprintf("cannot accept all membership changes from peer %s: %v", p.ID.Short(), err),
			"forget unused members (resonate peers forget), or start again with fewer")
	} else {
		s.o.Problems.Clear(owner, folder.StateDir)
	}
	s.membersChanged()
	return nil
}

// admit makes a peer a member, once it has opened a session and shares the folder.
func (s *Manager) admit(p *Peer) {
	key := p.Link.Key()
	if s.cluster.Is(key) || p.IsStore {
		return
	}
	if _, err := s.cluster.AdmitFrom(s.host.MemberArrival(), key, members.FitName(p.Name), time.Now()); err != nil {
		s.log.Warn("cannot add the peer as a member", "peer", p.ID.Short(), "cause", err)
	}
}

// Label returns the name under which this node is shown to users. Any goroutine may call it.
func (s *Manager) Label() string {
	if label := s.cluster.Label(members.ID(s.self)); label != s.self.Short() && label != "" {
		return label
	}
	return members.HostOf(Name(s.folder))
}

// MemberName returns the name under which a node is shown to users, or "" if it is unknown.
func (s *Manager) MemberName(n merkle.NodeID) string {
	if p := s.peers[n]; p != nil {
		return p.Label()
	}
	if n == s.self {
		return s.Label()
	}
	return s.cluster.Label(members.ID(n))
}

// A witness is a member without files, which votes on locks. Its peers treat it as a send-only node (sendonly.go) that
// has nothing to send. They announce no change to it, never wait for it, and do not compare trees with it. Tombstones
// are dropped whatever it has seen. A witness declares itself in the set of members.

// IsWitness reports whether a node has no files.
func (s *Manager) IsWitness(id merkle.NodeID) bool {
	if id == s.self {
		return s.o.Witness
	}
	m, _ := s.cluster.Member(members.ID(id))
	return m.Witness
}

// IsStore reports whether a member is an encrypted store.
func (s *Manager) IsStore(id merkle.NodeID) bool {
	m, _ := s.cluster.Member(members.ID(id))
	return m.Store
}

// HasReceiver reports whether a connected peer or a store takes this node's changes. Any goroutine may call it.
func (s *Manager) HasReceiver() bool { return s.receives.Load() }

// noteReceivers records whether any peer or store takes this node's changes, and whether any peer wants notices, so
// that other goroutines can read that. Call it when the peers or the members have changed.
func (s *Manager) noteReceivers() {
	has := slices.ContainsFunc(s.cluster.List(), func(m members.Member) bool { return m.Store && !m.Forgotten })
	for p := range s.Receivers() {
		has = has || !p.SendOnly
	}
	s.receives.Store(has)
	s.notifies.Store(s.wantsNoticesBesides(nil))
}

// Compares reports whether this node's tree and a peer's should become equal.
func (s *Manager) Compares(p *Peer) bool { return !s.o.Witness && !s.IsWitness(p.ID) && !p.Guest }
