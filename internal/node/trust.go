package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"

	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// trusted checks whether a key may open a session. It must be a member's, a guest's, or that of one of this user's
// daemons on this machine, and neither forgotten nor suspended.
func (n *Node) trusted(key sshconn.PublicKey) error {
	k := keyOf(key)
	if err := cmp.Or(n.replica.Refuses(k.ID()), n.machines.suspension(k.ID().String())); err != nil {
		return err
	}
	set := n.replica.Members()
	if set.Is(k) || set.IsGuest(k.ID()) && !isGuest(set) {
		return nil
	}
	err := n.trust.Check(key)
	if err == nil && isGuest(set) {
		err = fmt.Errorf("%w: %w, and syncs only with its members", sshconn.ErrUntrusted, members.ErrGuest)
	}
	if err != nil && n.isMembersMachine(k) {
		return sshconn.ErrNotServed
	}
	return err
}

// isMembersMachine reports whether a key is that of a member's machine, or of another folder there. Either answers at a
// port that the member shares, while the member is stopped.
func (n *Node) isMembersMachine(key members.Key) bool {
	set := n.replica.Members()
	known, _ := n.machines.store.Load() // followMachines reports the error
	other := known.Of(key.ID().String())
	return slices.ContainsFunc(set.List(), func(m members.Member) bool {
		claim, ok := set.Claim(m.ID)
		return ok && claim.Machine == key || other != nil && !m.Forgotten && known.Of(m.ID.String()) == other
	})
}

// keyOf converts a key for package members. A key that is not Ed25519 matches no member.
func keyOf(key sshconn.PublicKey) members.Key {
	k, _ := members.ParseKey(key.Marshal())
	return k
}

// meshID returns a key's ID in the mesh: its whole fingerprint.
func meshID(key members.Key) sshconn.NodeID { return sha256.Sum256(key.Wire()) }

// link adapts an SSH session for the replica.
type link struct {
	*sshconn.Session
	program string // see loginPrograms
}

func (l link) Program() string { return l.program }

func (l link) Peer() merkle.NodeID { return shortID(l.Session.Peer()) }

func (l link) Key() members.Key { return keyOf(l.PeerKey()) }

func (l link) LeadsToDisk() bool { return IsLocal(l.Addr()) }

func (l link) Control() io.ReadWriteCloser { return l.Session.Control() }

func (l link) OpenBlocks(ctx context.Context) (io.ReadWriteCloser, error) {
	return l.Session.OpenBlocks(ctx)
}

func (l link) AcceptBlocks(ctx context.Context) (io.ReadWriteCloser, error) {
	return l.Session.AcceptBlocks(ctx)
}

// shortID shortens a key's fingerprint to the ID of its node.
func shortID(id sshconn.NodeID) merkle.NodeID { return merkle.NodeID(id[:merkle.NodeIDSize]) }
