package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/network/offers"
	"resonate/syncproto/sshconn"
)

// ErrUninvited is wrapped by the error of a Join whose code is wrong, used or expired.
var ErrUninvited = sshconn.ErrUninvited

// offerState is the node's part in the user's offers.
type offerState struct {
	agent offers.Agent

	mu         sync.Mutex
	own, named []string // the last result of ownAddresses, and of named, which may ask DNS
}

func (n *Node) openOffers() {
	n.offers.agent = offers.Agent{
		Store: offers.Store{Dir: filepath.Dir(n.replica.State())}, Key: n.replica.Members().Key(), Log: n.o.Folder.Log,
		Member: n.memberName, Machine: n.machineOf, Paired: n.machines.store.Given, Members: n.memberIDs, Expelled: n.machines.expelled,
		Listen: n.listenForOffers, Relay: n.relayAddress, Size: n.offeredSize,
		IsGuest:   func(node string) bool { return hasGuest(n.replica.Members(), node) },
		Suspended: func(node string) bool { return n.machines.suspension(node) != nil },
	}
}

// offeredSize returns the size of the folder, unless a scan is still adding to it.
func (n *Node) offeredSize() (offers.Size, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), scanInterval)
	defer cancel()
	s, err := n.replica.BriefStatus(ctx)
	return offers.Size{Files: s.Files, Bytes: s.Bytes}, err == nil && (s.Progress == nil || s.Progress.What != "scan")
}

// Offers returns the offers of the node's folder, and those that the node has received.
func (n *Node) Offers() []control.Offer { return n.offers.agent.List() }

// RefreshOffers implements control.Cluster.
func (n *Node) RefreshOffers() error { return n.offers.agent.Refresh() }

// memberName returns the name of a node, and false if it or this node is forgotten.
func (n *Node) memberName(node string) (string, bool) {
	set := n.replica.Members()
	list := withGuests(set)
	i := slices.IndexFunc(list, func(m members.Member) bool { return m.ID.String() == node })
	if i < 0 { // a daemon of this user that has not become a member yet
		return node, true
	}
	mesh := n.mesh.Load() // a node that was offline when it was forgotten learns of it only when a peer refuses it
	refused := mesh != nil && slices.ContainsFunc(mesh.Peers(), func(p sshconn.PeerState) bool {
		return errors.Is(p.Err, sshconn.ErrForgotten) && shortID(p.ID).String() == node
	})
	known, _ := n.machines.store.Load() // followMachines reports the error
	return list[i].Label, !list[i].Forgotten && !known.IsRemoved(node) && !set.Forgotten(set.Key().ID()) && !refused
}

// memberIDs returns the current members that have the folder's files.
func (n *Node) memberIDs() (ids []string) {
	for _, m := range withGuests(n.replica.Members()) {
		if !m.Forgotten && !m.Witness {
			ids = append(ids, m.ID.String())
		}
	}
	return ids
}

// machineOf returns the name and ID of a node's machine, or "", and whether the node has a claim.
func (n *Node) machineOf(node string) (name, machineID string) {
	known, _ := n.machines.store.Load() // followMachines reports the error
	if m := known.Of(node); m != nil {
		name, machineID = m.Label(), m.ID()
	}
	return name, machineID
}

// listenForOffers does for an offer what Invite does for a code, and returns the addresses for it. A node without
// a relay adopts that of the carrier, which the two machines may need to reach each other.
func (n *Node) listenForOffers(relay string) ([]string, error) {
	set := n.replica.Members()
	if err := cmp.Or(n.replica.Refuses(set.Key().ID()), refuseGuest(set, "offer it")); err != nil {
		return nil, err
	}
	o := &n.offers
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.named == nil {
		if err := n.listenPublicly("", members.Key{}); err != nil {
			return nil, err
		}
	} else if err := n.adjustPorts(); err != nil {
		return nil, err
	}
	if own := n.ownAddresses(); o.named == nil || !slices.Equal(own, o.own) {
		o.own, o.named = own, n.named(own)
	}
	if err := n.AdoptRelay(relay); err != nil {
		return nil, err
	}
	if address := n.relayAddress(); address != "" {
		return append([]string{address}, o.named...), nil
	}
	return o.named, nil
}

// AdoptRelay uses and remembers the relay of an offer, unless address is "", or the node has one or wants none.
func (n *Node) AdoptRelay(address string) error {
	if address == "" || n.relayAddress() != "" || n.o.Relay == RelayOff {
		return nil
	}
	return errors.Join(n.switchRelay(address), n.rememberRelay())
}

// CarryConnection implements control.Cluster.
func (n *Node) CarryConnection(ctx context.Context, peer string) (func(net.Conn), error) {
	stream, err := n.openStream(ctx, peer, sshconn.AcceptStream)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w: %w", peer, err, control.ErrNotFound)
	}
	return func(conn net.Conn) { sshconn.Splice(ctx, conn, stream) }, nil
}

// serve runs a session: the folder's messages, and the offers beside them.
func (n *Node) serve(ctx context.Context, s *sshconn.Session) error {
	var beside sync.WaitGroup
	defer beside.Wait()
	offersCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	beside.Go(func() { n.offers.agent.Serve(offersCtx, s, shortID(s.Peer()).String(), n.ports.router.route) })
	exchanger{n}.begin(ctx, s)
	n.noteRemote(s)
	defer n.ephemerals.ended(members.ID(shortID(s.Peer())))
	defer n.noteRemote(s) // its profile is known by then
	err := n.replica.Serve(ctx, link{s, n.programs.at(s.Addr())})
	if !isPaused(err) && !errors.As(err, new(*replica.OutdatedError)) { // such a session is tried again and again
		n.noteSeen(false) // a pass is over before the next periodic note
	}
	return err
}
