package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// Members implements control.Cluster.
func (n *Node) Members(ctx context.Context) ([]control.Member, error) {
	status, err := n.replica.Status(ctx)
	if err != nil {
		return nil, err
	}
	var out []control.Member
	for _, m := range withGuests(n.replica.Members()) {
		out = append(out, n.describe(m, slices.Concat(status.Peers, status.Guests)))
	}
	slices.SortStableFunc(out, func(a, b control.Member) int { return cmp.Compare(rank(a), rank(b)) })
	return out, nil
}

func rank(m control.Member) int {
	switch {
	case m.Self:
		return 0
	case m.Forgotten == nil:
		return 1
	}
	return 2
}

// describe combines a member's statements with the state of its session.
func (n *Node) describe(m members.Member, peers []control.Peer) control.Member {
	set := n.replica.Members()
	out := control.Member{
		ID: m.ID.String(), Short: merkle.NodeID(m.ID).Short(), Name: m.Name, Label: m.Label, Key: sshconn.AuthorizedKey(m.Key), Addresses: m.Addresses,
		Self: m.ID == set.Key().ID(), Witness: m.Witness, Store: m.Store, Guest: m.Guest, EphemeralSeconds: m.Ephemeral.Seconds(),
	}
	if out.Addresses == nil {
		out.Addresses = []string{}
	}
	if by, ok := set.Member(m.AdmittedBy); ok {
		out.AdmittedBy, out.Admitted = by.Label, &m.Since
	}
	if m.Forgotten {
		by, _ := set.Member(m.ForgottenBy)
		out.State, out.ForgottenBy, out.Forgotten = "forgotten", by.Label, &m.ForgottenAt
		return out
	}
	if out.Store {
		out.State = "store"
		return out
	}
	if out.Self {
		out.State = "this node"
		return out
	}
	if i := slices.IndexFunc(peers, func(p control.Peer) bool { return p.ID == out.ID }); i >= 0 {
		p := peers[i]
		out.State, out.Lacks, out.Gives, out.InSync, out.Error = p.State, p.ToSend, p.ToReceive, p.InSync, p.Error
		if !p.Since.IsZero() {
			out.Since = &p.Since
		}
	}
	return out
}

// minPrefix is the shortest start of an ID that names a node.
const minPrefix = 4

// find returns the node that a user means.
func (n *Node) find(node string) (members.Member, error) {
	var found []members.Member
	for _, m := range withGuests(n.replica.Members()) {
		id := m.ID.String()
		if id == node || m.Name == node || m.Label == node || len(node) >= minPrefix && strings.HasPrefix(id, strings.ToLower(node)) {
			found = append(found, m)
		}
	}
	if len(found) > 1 { // a current member may have the name of a forgotten one
		found = slices.DeleteFunc(found, func(m members.Member) bool { return m.Forgotten })
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return members.Member{}, fmt.Errorf("node %q: no such member: %w", node, control.ErrNotFound)
	}
	return members.Member{}, fmt.Errorf("node %q matches %d members: use its ID: %w", node, len(found), control.ErrBadArgument)
}

// sign adds one statement to the members.
func (n *Node) sign(ctx context.Context, statement func(*members.Set) (changed bool, err error)) error {
	return n.replica.ChangeMembers(ctx, func(set *members.Set) error {
		_, err := statement(set)
		return err
	})
}

func (n *Node) admit(ctx context.Context, key members.Key, name string) error {
	return n.sign(ctx, func(set *members.Set) (bool, error) {
		return admitWriter(n.replica, set, key, name)
	})
}

// admitWriter admits a node if the folder has room for it. Call it in ChangeMembers.
func admitWriter(r *replica.Replica, set *members.Set, key members.Key, name string) (changed bool, err error) {
	if err := r.CheckRoom(key.ID(), replica.MaxWriters); err != nil {
		return false, err
	}
	return set.AdmitFrom(r.MemberArrival(), key, name, time.Now())
}

// forget removes a member. Its vote on locks is moved first, because that may need its connections.
func (n *Node) forget(ctx context.Context, id members.ID) error {
	if set := n.replica.Members(); set.IsGuest(id) || isGuest(set) { // no vote is concerned
		return n.signForget(ctx, id, time.Now())
	}
	if !n.carried {
		if err := n.lockService.Retire(ctx, locking.NodeID(id)); err != nil {
			return err
		}
	}
	err := n.signForget(ctx, id, time.Now())
	if err == nil {
		n.lockService.Forget(locking.NodeID(id))
	}
	return err
}

// Forget implements control.Cluster.
func (n *Node) Forget(ctx context.Context, node string) (control.Member, error) {
	m, err := n.find(node)
	if err != nil {
		return control.Member{}, err
	}
	if m.ID == n.replica.Members().Key().ID() {
		return control.Member{}, fmt.Errorf("%s is this node: to remove it, use resonate leave: %w", m.Label, control.ErrBadArgument)
	}
	refusal := refuseGuest(n.replica.Members(), "remove a member; to leave the folder, use resonate remove")
	if refusal != nil && n.removedAt(n.learnMachines(), m.ID.String()).IsZero() { // a guest may shut out a whole machine
		return control.Member{}, refusal
	}
	if err := n.forget(ctx, m.ID); err != nil {
		return control.Member{}, fmt.Errorf("forget %s: %w", m.Label, err)
	}
	unreached, err := exchanger{n}.deliver(ctx)
	if n.store.client.AnnounceRemoval(ctx); err != nil {
		return control.Member{}, fmt.Errorf("tell the members that %s is forgotten: %w", m.Label, err)
	}
	out, err := n.now(ctx, m.ID)
	if out.Unreached = unreached; err != nil || n.carried || m.Guest || n.replica.IsGuest() {
		return out, err
	}
	q, err := n.locks.Quorum(ctx)
	if out.NeedsTakeOver = q.NeedsTakeOver; q.NeedsTakeOver || !q.Majority && n.dials() {
		out.Locks = q.Line
	}
	return out, err
}

// Rename implements control.Cluster.
func (n *Node) Rename(ctx context.Context, node, name string) (control.Member, error) {
	m, err := n.find(node)
	if err != nil {
		return control.Member{}, err
	}
	if err := refuseGuest(n.replica.Members(), "rename a node"); err != nil {
		return control.Member{}, err
	}
	if m.Guest {
		return control.Member{}, fmt.Errorf("%s is a guest: name its machine with resonate machines rename: %w", m.Label, control.ErrBadArgument)
	}
	err = n.sign(ctx, func(set *members.Set) (bool, error) { return set.Rename(m.ID, name, time.Now()) })
	if errors.Is(err, members.ErrFormat) {
		err = fmt.Errorf("%w: %w", err, control.ErrBadArgument)
	}
	if err != nil {
		return control.Member{}, fmt.Errorf("rename %s: %w", m.Label, err)
	}
	return n.now(ctx, m.ID)
}

// now returns the current state of a member.
func (n *Node) now(ctx context.Context, id members.ID) (control.Member, error) {
	list, err := n.Members(ctx)
	if err != nil {
		return control.Member{}, err
	}
	i := slices.IndexFunc(list, func(m control.Member) bool { return m.ID == id.String() })
	if i < 0 {
		return control.Member{}, fmt.Errorf("node %s: %w", id, control.ErrNotFound)
	}
	return list[i], nil
}

// Trust implements control.Cluster.
func (n *Node) Trust(ctx context.Context, keys string) ([]control.Member, error) {
	keys = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(keys)
	list, err := sshconn.ParseAuthorizedKeys([]byte(keys))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", err, control.ErrBadArgument)
	}
	var ids []members.ID
	err = n.replica.ChangeMembers(ctx, func(set *members.Set) error {
		for _, k := range list {
			key := keyOf(k.Key)
			if _, err := admitWriter(n.replica, set, key, members.FitName(k.Comment)); err != nil {
				return fmt.Errorf("trust key %s: %w", meshID(key), err)
			}
			ids = append(ids, key.ID())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	out := make([]control.Member, 0, len(ids))
	for _, id := range ids {
		m, err := n.now(ctx, id)
		if err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	return out, nil
}

// leaveTime limits how long Leave waits for the peers to learn of it.
const leaveTime = 2 * time.Second

// Leave implements control.Cluster. Each peer closes its session when it learns of it.
func (n *Node) Leave(ctx context.Context) error {
	if err := n.forget(ctx, n.replica.Members().Key().ID()); err != nil {
		return fmt.Errorf("leave: %w", err)
	}
	n.store.client.AnnounceRemoval(ctx)
	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	return n.replica.AwaitAlone(ctx)
}
