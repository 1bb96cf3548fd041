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

type peer = session.Peer

// Members returns the set of members. Only ChangeMembers may change it.
func (ld *ledger) Members() *members.Set { return ld.sessions.Members() }

// Outdated returns the peers that need an upgrade. Any goroutine may call it.
func (ld *ledger) Outdated() *session.OutdatedPeers { return &ld.sessions.Outdated }

// Name returns this node's name. Any goroutine may call it.
func (ld *ledger) Name() string { return session.Name(ld.folder) }

// Label returns what users read for this node. Any goroutine may call it.
func (ld *ledger) Label() string { return ld.sessions.Label() }

// IsNewcomer reports whether YieldTo would have an effect: the node knows no other, and sends its files. Any
// goroutine may call it.
func (ld *ledger) IsNewcomer() bool {
	isOther := func(m members.Member) bool { return merkle.NodeID(m.ID) != ld.self }
	return ld.o.sendsFiles() && !slices.ContainsFunc(ld.Members().List(), isOther)
}

// YieldsOnJoin reports whether the node is a newcomer all of whose files give way, and not only the outdated ones. Any
// goroutine may call it.
func (ld *ledger) YieldsOnJoin() bool { return ld.o.yieldsOnJoin() && ld.IsNewcomer() }

func (o *Options) sendsFiles() bool   { return o.Mode != Receive && !o.Witness }
func (o *Options) yieldsOnJoin() bool { return o.Mode == Both && o.Policy != reconcile.KeepLatest }

// YieldTo makes a newcomer join the folder of an inviter or a store: see package joining. That outlasts a restart. Call
// it before the inviter becomes a member.
func (ld *ledger) YieldTo(ctx context.Context, inviter members.ID) error {
	return ld.loop.Try(ctx, func() error {
		if !ld.IsNewcomer() {
			return nil
		}
		return ld.newcomer.Begin(merkle.NodeID(inviter))
	})
}

// IsGuest reports whether the replica was opened as a guest's. One that joins as a guest has no sessions until it is
// opened again.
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
	for _, m := range ld.sessions.Members().List() { // ld.members learns of a distant one only with a peer's root
		if id := merkle.NodeID(m.ID); !m.Forgotten && !m.Store && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return slices.DeleteFunc(all, func(id merkle.NodeID) bool { return id == ld.self || ld.sessions.IsWitness(id) })
}

// wasRemoved reports whether this node knows of its removal from the folder, or a peer refuses it for that.
func (ld *ledger) wasRemoved() bool {
	if ld.o.Network == nil {
		return false
	}
	_, peers := ld.o.Network()
	return ld.sessions.Refuses(ld.self) != nil || slices.ContainsFunc(peers, control.Peer.ReportsRemoval)
}

// expectsPeers reports whether the user has configured any peer. A guest is none.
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

// sharesLocks reports whether the cluster has another member, which locks must keep out.
func (ld *ledger) sharesLocks() bool {
	return slices.ContainsFunc(ld.Members().List(), func(m members.Member) bool {
		return m.ID != members.ID(ld.self) && !m.Forgotten && !m.Store
	})
}

func anyKey[K comparable, V any](m map[K]V, covers func(K) bool) bool {
	for path := range m {
		if covers(path) {
			return true
		}
	}
	return false
}
