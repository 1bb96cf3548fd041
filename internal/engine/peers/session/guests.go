package session

import (
	"errors"
	"iter"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file has a member's side of a session with a guest, and asguest.go has the other side. A guest is a node with
// read-only access, and must be unable to change anything, whatever program it runs.
//
// Manager.Peers does not include guests. So no code counts a guest's copy, waits for it, fetches from it or informs it
// of locks. Only Manager.Receivers includes them, so that they are sent the changes. A guest's message is dropped
// unless syncproto.GuestMaySend allows it, and the allowed ones change only the state of the guest's own session.
//
// A guest is shown the tree without the tombstones and notes from before its arrival, as if all members had seen them.

// A peerView is what a peer is shown of the tree.
type peerView struct {
	shown   syncproto.Tree
	arrival members.JoinPoint // when a guest was admitted; zero for a member, which must get all tombstones
}

// hides reports whether e is left out of the tree that a guest is shown: it is not live, and dates from before the
// guest was admitted.
func (s *peerView) hides(e *merkle.Entry) bool {
	return !e.Live() && s.arrival.Follows(merkle.Component{Node: e.Version.Author, Stamp: e.Version.Stamp})
}

// HasTree reports whether the peer has all that it is shown of t, which is this node's tree.
func (p *Peer) HasTree(t *merkle.Tree) bool {
	return p.Root == t.Root().State || p.Root == p.shown.Root().State
}

// guests serves the guests of a Manager.
type guests struct {
	s    *Manager
	open map[merkle.NodeID]*Peer
}

// Guests returns the open sessions with guests, by node. The caller must not change the map.
func (s *Manager) Guests() map[merkle.NodeID]*Peer { return s.guests.open }

// Receivers yields the open sessions with members, and then those with guests.
func (s *Manager) Receivers() iter.Seq[*Peer] {
	return func(yield func(*Peer) bool) {
		for _, sessions := range [...]map[merkle.NodeID]*Peer{s.peers, s.guests.open} {
			for _, p := range sessions {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// IsOpen reports whether p is the current session with a member or a guest.
func (s *Manager) IsOpen(p *Peer) bool { return s.peers[p.ID] == p || s.guests.open[p.ID] == p }

// checkRoles refuses a session unless both sides agree on who is a guest. A node that does not know yet that it is a
// guest is served as one, and learns it from the set of members.
func (s *Manager) checkRoles(p *Peer, theirs *syncproto.Hello) error {
	switch {
	case s.o.Guest && !theirs.Guest:
		return errors.New("that machine does not know this one as a guest: it has not heard of the invitation, or its resonate is too old")
	case theirs.Guest && !s.o.Guest && !p.Guest && !s.cluster.Is(p.Link.Key()):
		return errors.New("this machine has not heard of that guest's invitation yet")
	}
	return nil
}

// prepare sets up the tree that a guest is shown, without the tombstones from before its admission, or returns why the
// session is refused. It runs before the hellos.
func (g *guests) prepare(p *Peer) error {
	s := g.s
	arrival, _ := s.cluster.Arrival(members.ID(p.ID))
	// A member that lacks deletions from before the guest's arrival may still have the deleted files. The guest gets no
	// tombstones for them, so it would download them. A later tombstone in the tree does not prove that the earlier
	// ones are there, because changes arrive in any order.
	m, _ := s.cluster.Member(members.ID(p.ID))
	if merkle.NodeID(m.AdmittedBy) != s.self && !s.o.Witness && !s.catalog.SeenOrMade().Covers(arrival.Stamps) {
		return errors.New("that machine has yet to receive the changes from before the invitation")
	}
	if !arrival.IsZero() {
		p.peerView = peerView{s.tree.Without(arrival.Follows), arrival}
	}
	return s.adoptFolder(s.folder.Marker.Folder.ID) // a guest has no say in the folder's ID
}

// hello adapts a Hello for a guest, and removes the fields that concern only members.
func (g *guests) hello(h *syncproto.Hello) {
	h.Members, h.Horizon = g.known()
	h.Guest, h.SendsOnly, h.MergeQueries = true, true, false
	h.Highest, h.Site, h.Unread = 0, "", nil
}

// known returns what a guest is told that this node has seen, and that all members have (the horizon). This node's own
// changes always count as seen, because a guest could not return any that this node has lost.
func (g *guests) known() ([]syncproto.Known, merkle.Vector) {
	s := g.s
	seen, horizon := s.catalog.SeenOrMade(), s.catalog.Horizon()
	if s.isAlone() {
		horizon = seen
	}
	return []syncproto.Known{{Node: s.self, Seen: seen}}, horizon
}

// join registers a session with a guest after its handshake, and sends the first messages.
func (g *guests) join(p *Peer, h *syncproto.Hello) {
	s := g.s
	if old := g.open[p.ID]; old != nil {
		old.Close(errReplaced)
	} else {
		s.o.Journal.Emit(control.Event{Kind: control.EventPeerUp, Peer: s.o.Journal.NodeName(p.ID)})
	}
	g.open[p.ID] = p
	s.log.Info("a guest has connected", "peer", p.ID.Short(), "name", p.Label(), "address", p.Link.Addr())
	p.Compared = true
	p.setRoot(h.Root, h.Members)
	s.noteReceivers()
	s.Send(p, &syncproto.Members{Set: s.cluster.EncodeFor(members.ID(p.ID))})
	p.AnnounceWaiting(s.o.Waiting.Paths())
	if p.helloCut || p.helloRoot != p.shown.Root().State {
		s.SendRoot(p)
	}
	s.announceNotes(p)
	s.CompareRoots(p)
}

// handle handles a guest's message, so that it changes nothing but the state of that guest's session. An error ends the
// session.
func (g *guests) handle(p *Peer, m syncproto.Message) error {
	s := g.s
	defer func(last time.Time) { s.LastChange = last }(s.LastChange) // its requests must not delay the members' roots
	has := func(path string) bool { e := s.tree.Get(path); return e != nil && !p.hides(e) }
	switch m := m.(type) {
	case *syncproto.Root:
		p.setRoot(m.State, m.Members)
		p.RootSent = true
		s.CompareRoots(p)
		return nil
	case *syncproto.AskEntries: // unknown paths are dropped, so that the queue cannot outgrow the tree
		m.Paths = slices.DeleteFunc(m.Paths, func(path string) bool { return !has(path) })
	case *syncproto.AskSubtrees:
		m.Paths = slices.DeleteFunc(m.Paths, func(path string) bool { return !has(path) && !s.tree.HasLive(path) })
	case *syncproto.CopyQuery:
		m.Await, m.Fetch = nil, false
	case *syncproto.Barrier:
		if m.Passed || m.Comes { // these are answers, and a guest is sent no barriers
			return nil
		}
		if !m.Confirm {
			p.QueuePassed(m)
			return nil
		}
	}
	return s.dispatch(p, m)
}

// isGuest reports whether a node is a guest, or was one.
func (s *Manager) isGuest(id merkle.NodeID) bool { return s.cluster.IsGuest(members.ID(id)) }
