package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/node/clone"
	"resonate/internal/node/ephemeral"
	"resonate/locking"
	"resonate/pkg/sys/errkind"
	"resonate/syncproto/sshconn"
)

// ephemerals connects package ephemeral with the network and the lock service. An ephemeral node is disposable too, so
// it never votes.
type ephemerals struct {
	n       *Node
	changed chan struct{}
	left    sync.Map // members.ID to the time.Time at which its last session ended, until the next round
}

func (e *ephemerals) run(ctx context.Context) error {
	n := e.n
	if n.carried {
		<-ctx.Done()
		return nil
	}
	w := ephemeral.Watcher{
		Set: n.replica.Members(), Change: n.replica.ChangeMembers, Changed: e.changed, Present: e.present, InTouch: e.inTouch,
		Leads: func() bool { return n.lockService.Status().Leads == locking.NodeID(n.replica.Node()) }, Log: n.o.Folder.Log,
	}
	return w.Run(ctx)
}

// ended notes the end of a session, which may have begun after the last round.
func (e *ephemerals) ended(id members.ID) {
	if m, _ := e.n.replica.Members().Member(id); m.Ephemeral > 0 && !m.Forgotten {
		e.left.Store(id, time.Now())
	}
}

func (e *ephemerals) present(m members.Member, since time.Time) bool {
	if at, ok := e.left.LoadAndDelete(m.ID); ok && at.(time.Time).After(since) {
		return true
	}
	return slices.ContainsFunc(e.n.mesh.Load().Peers(), func(p sshconn.PeerState) bool {
		return p.ID == meshID(m.Key) && (p.Session != nil || isPaused(p.Err))
	})
}

// inTouch needs an answer as well as the lock service, which a sole voter always reaches. A session alone proves
// nothing: it outlasts the network by half a minute. For a node without other permanent members, a machine that
// refuses connections has answered too.
func (e *ephemerals) inTouch() bool {
	n := e.n
	alone := !slices.ContainsFunc(n.replica.Members().List(), func(m members.Member) bool {
		return !m.Forgotten && !m.Disposable && !m.Store && !m.Portable && m.Key != n.replica.Members().Key()
	})
	return n.lockService.Status().Leads != locking.NodeID{} && slices.ContainsFunc(n.mesh.Load().Peers(), func(p sshconn.PeerState) bool {
		return p.Session != nil && p.Session.Answers() || alone && errkind.Is(p.Err, syscall.ECONNREFUSED)
	})
}

// addExpiry adds to a status that this node is ephemeral, and that a member has refused it as forgotten.
func (e *ephemerals) addExpiry(st *control.Status) {
	set, peers := e.n.replica.Members(), e.n.mesh.Load().Peers()
	self, _ := set.Member(set.Key().ID())
	if self.Ephemeral == 0 || slices.ContainsFunc(peers, func(p sshconn.PeerState) bool { return p.Session != nil }) ||
		!slices.ContainsFunc(peers, func(p sshconn.PeerState) bool { return errors.Is(p.Err, sshconn.ErrForgotten) }) {
		return
	}
	st.State, st.Invitations, st.InvitedUntil = "forgotten", nil, nil
	st.Problems = append(st.Problems, control.Problem{
		Path: folder.StateDir, Cause: "this ephemeral machine was forgotten: its files stay, but no longer sync",
		Remedy: "run its resonate join command again", Since: st.Started,
	})
}

// NoteExpired has the next start replace the node, if it is an ephemeral member, and reports whether it is. Call it
// when a member has refused the node as forgotten.
func (c *Contacts) NoteExpired() bool {
	if c.set == nil || c.Guest {
		return false
	}
	self, _ := c.set.Member(c.set.Key().ID())
	return self.Ephemeral > 0 && clone.NoteRefused(c.state, clone.Expired) == nil
}
