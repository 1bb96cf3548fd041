package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// A guest may only read the folder. It dials the members, and is never dialled. Its session carries the folder's
// messages, of which package replica allows a few, and its answers to offers. It has no streams for locks or passes,
// because the replica does not call met for it.

// InviteGuest implements control.Cluster.
func (n *Node) InviteGuest(ctx context.Context, ttl time.Duration) (control.Invitation, error) {
	return n.invite(ctx, ttl, true)
}

// RoleChanged returns a channel that is closed when this node has become a guest since Open, or has ceased to be one,
// or has turned out to be a clone. It has no sessions then, until it is opened again.
func (n *Node) RoleChanged() <-chan struct{} { return n.roleChanged.Done() }

// noteRole closes that channel if it is due.
func (n *Node) noteRole() {
	if isGuest(n.replica.Members()) != n.replica.IsGuest() {
		n.changeRole()
	}
}

// isGuest reports whether the node that has a set is a guest.
func isGuest(set *members.Set) bool { return set.IsGuest(set.Key().ID()) }

// refuseGuest returns an error if the node that has a set is a guest. what is the action that it cannot take.
func refuseGuest(set *members.Set, what string) error {
	if isGuest(set) {
		return fmt.Errorf("%w: only a full member can %s", members.ErrGuest, what)
	}
	return nil
}

// withGuests returns the members of a set and then its guests, both with the removed ones.
func withGuests(set *members.Set) []members.Member { return slices.Concat(set.List(), set.Guests()) }

// hasGuest reports whether the node with this ID is a guest.
func hasGuest(set *members.Set, node string) bool {
	id, _ := merkle.ParseNodeID(node)
	return set.IsGuest(members.ID(id))
}

// needsCode reports whether a trusted key has to present a code to join. Another folder of this user would otherwise
// become a permanent member, although its code is read-only or ephemeral.
func (n *Node) needsCode(key sshconn.PublicKey) bool {
	_, known := n.replica.Members().Member(keyOf(key).ID())
	return !known && (n.invitation.ForGuest() && !n.invitedUntil().IsZero() || n.offers.agent.OpenToGuest() || len(n.reusables.open()) > 0)
}

// mayList refuses a guest the list for a dry run, which has the changes that are not published.
func (n *Node) mayList(key sshconn.PublicKey) error {
	if n.replica.Members().IsGuest(keyOf(key).ID()) {
		return errors.New("a guest cannot make a dry run")
	}
	return nil
}
