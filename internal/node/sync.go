package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/node/pass"
	"resonate/locking"
	"resonate/syncproto/sshconn"
)

// Sync implements control.Syncer. Run must be running.
func (n *Node) Sync(ctx context.Context, addresses []string) ([]control.PeerSync, error) {
	if err := cmp.Or(RefusePortable(n.o.Folder.Dir, false), n.takeAccepted()); err != nil {
		return nil, err
	}
	if n.o.Passive {
		if err := n.relayForSync(); err != nil {
			return nil, err
		}
	}
	endLocal := n.local.begin(addresses)
	remove, err := n.addPeers(addresses)
	defer remove()
	defer endLocal()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", err, control.ErrBadArgument)
	}
	n.dialMembers() // a node that has just started may not list them yet
	n.mesh.Load().DialNow()
	if len(addresses) == 0 && n.store.client.InUse() {
		return n.store.runPass(ctx)
	}
	return pass.Run(ctx, passFolder{n.replica}, n.openPass, addresses)
}

// addPeers has further addresses dialled, until remove is called. That leaves their sessions open, and an ssh://
// address that was reached stays remembered.
func (n *Node) addPeers(addresses []string) (remove func(), err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	added := slices.DeleteFunc(slices.Clone(addresses), func(addr string) bool { return slices.Contains(n.peers, addr) })
	n.peers = slices.Concat(added, n.peers) // first, so that the status lists their nodes by these addresses
	n.syncs.Add(1)
	return func() {
		defer n.wake() // a passive node stops dialling the members
		n.mu.Lock()
		defer n.mu.Unlock()
		n.syncs.Add(-1)
		n.peers = slices.DeleteFunc(slices.Clone(n.peers), func(addr string) bool { return slices.Contains(added, addr) })
		_ = n.mesh.Load().SetPeers(n.dialledLocked()) // these were checked before
	}, n.mesh.Load().SetPeers(n.dialledLocked())
}

// openPass is a pass.Opener.
func (n *Node) openPass(ctx context.Context, id string) (io.ReadWriteCloser, error) {
	if n.replica.IsGuest() { // it gets no reports
		return nil, errors.ErrUnsupported
	}
	return n.openStream(ctx, id, sshconn.PassStream)
}

// openStream opens a stream in the session with the node that has this ID.
func (n *Node) openStream(ctx context.Context, id string, kind sshconn.Kind) (sshconn.Stream, error) {
	for _, p := range n.mesh.Load().Peers() {
		if p.Session != nil && shortID(p.ID).String() == id {
			return p.Session.Open(ctx, kind)
		}
	}
	return nil, errors.New("not connected")
}

// servePasses answers the passes that a peer makes during a session.
func (n *Node) servePasses(ctx context.Context, s *sshconn.Session) {
	s.Handle(sshconn.PassStream, func(accept func() (sshconn.Stream, error)) error {
		stream, err := accept()
		if err == nil {
			if s.Addr() != stdioAddr.String() { // this pass has not started the node
				n.replica.WatchFolder()
			}
			pass.Serve(ctx, passFolder{n.replica}, shortID(s.Peer()).String(), stream)
		}
		return err
	})
}

// passFolder is a replica as package pass needs it.
type passFolder struct{ *replica.Replica }

func (f passFolder) Scan(ctx context.Context) error {
	_ = f.AwaitRead(ctx, locking.Scope{Kind: locking.Tree}) // fails for a file that is written all the time
	return ctx.Err()
}

func (f passFolder) Publish(ctx context.Context) error {
	if err := f.AwaitTakenBack(ctx); err != nil {
		return err
	}
	return f.AwaitAllPublished(ctx)
}

func (f passFolder) Wait(ctx context.Context, path string) error {
	return f.WaitFor(ctx, path, replica.ConnectedPeersOneWay)
}
