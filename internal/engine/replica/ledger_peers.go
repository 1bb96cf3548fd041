package replica

import (
	"context"
	"slices"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file answers questions about this node, the folder's members and the connected peers. Package session owns that
// state.

type peer = session.Peer

// Members returns the set of members. Only ChangeMembers may change it.
func (ld *ledger) Members() *members.Set { return ld.sessions.Members() }

// Outdated returns the peers that need an upgrade. Any goroutine may call it.
func (ld *ledger) Outdated() *session.OutdatedPeers { return &ld.sessions.Outdated }

// Name returns this node's name. Any goroutine may call it.
func (ld *ledger) Name() string { return session.Name(ld.folder) }

// Label returns the text that identifies this node to users. Any goroutine may call it.
func (ld *ledger) Label() string { return ld.sessions.Label() }

// IsNewcomer reports whether this node knows no other member, and sends its files. Only then does YieldTo have an
// effect. Any goroutine may call it.
func (ld *ledger) IsNewcomer() bool {
	isOther := func(m members.Member) bool { return merkle.NodeID(m.ID) != ld.self }
	return ld.o.sendsFiles() && !slices.ContainsFunc(ld.Members().List(), isOther)
}

// YieldsOnJoin reports whether this node is a newcomer whose files lose every conflict with the files of a folder that
// it joins. Other newcomers only hold back their outdated files. Any goroutine may call it.
func (ld *ledger) YieldsOnJoin() bool { return ld.o.yieldsOnJoin() && ld.IsNewcomer() }

func (o *Options) sendsFiles() bool   { return o.Mode != Receive && !o.Witness }
func (o *Options) yieldsOnJoin() bool { return o.Mode == Both && o.Policy != reconcile.KeepLatest }

// YieldTo makes a newcomer join the folder of an inviter or a store: see package joining. The join continues after a
// restart. Call it before the inviter becomes a member.
func (ld *ledger) YieldTo(ctx context.Context, inviter members.ID) error {
	return ld.loop.Try(ctx, func() error {
		if !ld.IsNewcomer() {
			return nil
		}
		return ld.newcomer.Begin(merkle.NodeID(inviter))
	})
}

// IsGuest reports whether this node was a guest when the replica was opened. A node that joins as a guest has no
// sessions until it is opened again.
func (ld *ledger) IsGuest() bool { return ld.o.guest }

func (ld *ledger) isConnected(p *peer) bool { return ld.sessions.IsOpen(p) }

// isAway reports whether n is another member, and is not connected.
func (ld *ledger) isAway(n merkle.NodeID) bool {
	_, member := ld.members[n]
	return member && n != ld.self && ld.peers[n] == nil
}

// otherMembers returns the other members that can store files.
func (ld *ledger) otherMembers() []merkle.NodeID {
	all := merkle.SortedNodes(ld.members)
	for _, m := range ld.sessions.Members().List() { // ld.members may still lack a member that this node has never met
		if id := merkle.NodeID(m.ID); !m.Forgotten && !m.Store && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return slices.DeleteFunc(all, func(id merkle.NodeID) bool { return id == ld.self || ld.sessions.IsWitness(id) })
}

// wasRemoved reports whether this node was removed from the folder, according to its own list of members or to a peer
// that refuses it.
func (ld *ledger) wasRemoved() bool {
	if ld.o.Network == nil {
		return false
	}
	_, peers := ld.o.Network()
	return ld.sessions.Refuses(ld.self) != nil || slices.ContainsFunc(peers, control.Peer.ReportsRemoval)
}

// expectsPeers reports whether any peer other than a guest is configured.
func (ld *ledger) expectsPeers() bool {
	if ld.o.Network == nil {
		return false
	}
	_, peers := ld.o.Network()
	return slices.ContainsFunc(peers, func(p control.Peer) bool {
		id, _ := merkle.ParseNodeID(p.ID)
		return !ld.Members().IsGuest(members.ID(id))
	})
}

// equalToAny reports whether a connected peer has the same tree.
func (ld *ledger) equalToAny() bool {
	root := ld.tree.Root().State
	return anyKey(ld.peers, func(id merkle.NodeID) bool { return ld.peers[id].Root == root })
}

// sharesLocks reports whether the folder has another member that can take locks. Stores and forgotten members cannot.
func (ld *ledger) sharesLocks() bool { return ld.Members().HasOtherMachine() }

// anyKey reports whether match is true for any key of m.
func anyKey[K comparable, V any](m map[K]V, match func(K) bool) bool {
	for key := range m {
		if match(key) {
			return true
		}
	}
	return false
}
