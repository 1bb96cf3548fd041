package node

import (
	"cmp"
	"context"
	"errors"

	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// An exchanger is a running node's part in the exchanges of members: see memberexchange.go. Guests take no part.
type exchanger struct{ n *Node }

// mayExchange reports whether this node and the owner of a key are both full members.
func (x exchanger) mayExchange(key sshconn.PublicKey) bool {
	set := x.n.replica.Members()
	return set.Is(keyOf(key)) && !isGuest(set) && x.n.trusted(key) == nil
}

// answer serves the exchange that a peer has begun. The answer confirms that the set is stored and in effect.
func (x exchanger) answer(ctx context.Context, key sshconn.PublicKey, s sshconn.Stream) {
	ctx, cancel := context.WithTimeout(ctx, deliveryTime)
	defer cancel()
	defer s.Close()
	defer context.AfterFunc(ctx, func() { s.Close() })()
	theirs, err := members.Read(s)
	if err == nil {
		err = x.merge(ctx, key, theirs)
	}
	if err == nil {
		_, err = s.Write(x.n.replica.Members().Encode())
	}
	if err != nil {
		x.n.o.Folder.Log.Debug("cannot exchange the members", "peer", keyOf(key).ID().String(), "cause", err)
	}
}

// merge adds the statements that a peer has sent.
func (x exchanger) merge(ctx context.Context, key sshconn.PublicKey, theirs []*members.Statement) error {
	var changed bool
	err := x.n.sign(ctx, func(set *members.Set) (_ bool, err error) {
		if !x.mayExchange(key) {
			return false, errors.New("it is no member")
		}
		changed, err = set.Merge(theirs)
		return changed, err
	})
	if x.n.learnAndPropagate(ctx); err == nil && changed {
		x.n.mesh.Load().DialNow() // a paused node passes it on at its next attempts
	}
	return err
}

// begin lets the peer of a new session exchange the members. A paused node does so itself, before it refuses the
// session. So removals reach it, and those that were away, for as long as the pause lasts.
func (x exchanger) begin(ctx context.Context, s *sshconn.Session) {
	s.Handle(sshconn.MembersStream, func(accept func() (sshconn.Stream, error)) error {
		stream, err := accept()
		if err == nil {
			x.answer(ctx, s.PeerKey(), stream)
		}
		return err
	})
	if !x.mayExchange(s.PeerKey()) || !x.n.replica.IsPaused(ctx) {
		return
	}
	if theirs, err := exchangeInSession(ctx, s, x.n.replica.Members()); err == nil {
		_ = x.merge(ctx, s.PeerKey(), theirs) // the next attempt repeats it
	}
}

// deliver takes the members to all of them, and returns the names of the machines that it has not reached.
func (x exchanger) deliver(ctx context.Context) (unreached []string, err error) {
	n := x.n
	if n.carried || n.replica.IsGuest() { // the first never dials, and nobody takes the statements of the second
		return nil, nil
	}
	n.mu.Lock()
	peers := n.peers
	n.mu.Unlock()
	c, err := newMemberSender(n.machines.store, n.replica.Node().String(), Routes{peers, cmp.Or(n.relayAddress(), n.o.Relay), n.o.MachineRelay})
	if err != nil {
		return nil, err
	}
	c.set, c.relayClient, c.peers = n.replica.Members(), n.relay.client.Load(), n.mesh.Load().Peers()
	return c.deliver(ctx), nil
}
