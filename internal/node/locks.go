package node

import (
	"context"
	"encoding/hex"
	"io"
	"path/filepath"

	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/node/userlocks"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/syncproto/sshconn"
)

// openLockService opens this node's access to the cluster's locks.
func (n *Node) openLockService() (err error) {
	n.notes = userlocks.NewNotes(n.replica)
	n.lockService, err = lockservice.Open(replica.ConfigureLocks(n.replica, lockservice.Config{
		Dir: filepath.Join(n.replica.State(), "locks"), Node: locking.NodeID(n.replica.Node()), Host: n.replica.Label(),
		HostOf:  func(id locking.NodeID) string { return n.replica.Members().Label(members.ID(id)) },
		Session: n.o.Session, Mobile: hasBattery(), Witness: n.o.Folder.Witness, HandBack: n.handBack,
		Abstains: func(id locking.NodeID) bool {
			m, _ := n.replica.Members().Member(members.ID(id))
			return m.Disposable
		},
		Lends: n.o.Folder.Site != "", Note: n.notes.Note, OnEvents: n.notes.Hear, Log: n.o.Folder.Log,
	}))
	if err == nil && !n.carried && !n.replica.IsGuest() {
		n.replica.UseLocks(n.lockService)
	}
	n.locks = userlocks.New(userlocks.Config{
		LockService: n.lockService, Replica: n.replica, Notes: n.notes, Log: n.o.Folder.Log,
		ReadOnly: n.o.Folder.Partition == replica.ReadOnly,
	})
	return err
}

// runLockService runs the lock service. A carried folder takes no part in it: it would take a vote into a drawer, or
// bring one machine's lock table to another that never reaches its voters. Nor does a guest.
func (n *Node) runLockService(ctx context.Context) error {
	if !n.carried && !n.replica.IsGuest() {
		return n.lockService.Run(ctx)
	}
	<-ctx.Done()
	return n.lockService.Close()
}

// handBack releases a lock of this node that a user has unlocked through another node.
func (n *Node) handBack(ctx context.Context, id locking.RequestID) {
	if err := n.locks.Unlock(ctx, hex.EncodeToString(id[:])); err != nil {
		n.o.Folder.Log.Debug("releasing a lock through another node", "cause", err)
	}
}

// met carries lock messages over a session until it closes. It is called once both sides agree on the folder,
// unless one is a guest.
func (n *Node) met(ctx context.Context, l replica.Link) {
	ssh, ok := l.(link)
	if !ok { // the store, which has neither locks nor passes
		return
	}
	s, id := ssh.Session, locking.NodeID(l.Peer())
	n.servePasses(ctx, s)
	if m, _ := n.replica.Members().Member(members.ID(id)); n.carried || m.Portable {
		return
	}
	wire := map[lockservice.Kind]sshconn.Kind{lockservice.Locks: sshconn.LocksStream, lockservice.Log: sshconn.RaftStream}
	for kind, w := range wire {
		s.Handle(w, func(accept func() (sshconn.Stream, error)) error {
			stream, err := accept()
			if err != nil {
				return err
			}
			if err := n.lockService.Accept(ctx, id, kind, stream); err != nil && ctx.Err() == nil {
				n.o.Folder.Log.Debug("lock service stream closed", "peer", l.Peer().Short(), "cause", err)
			}
			return nil
		})
	}
	n.lockService.ServePeer(ctx, id, func(ctx context.Context, kind lockservice.Kind) (io.ReadWriteCloser, error) {
		return s.Open(ctx, wire[kind])
	})
	if m, _ := n.replica.Members().Member(members.ID(id)); s.Crashed(context.WithoutCancel(ctx), m.Addresses) {
		n.lockService.Crashed(id)
	}
}

// Locks returns the node's API for locks.
func (n *Node) Locks() *userlocks.Locker { return n.locks }

// Files returns the node's API for reading and writing files.
func (n *Node) Files() *userlocks.Files { return n.locks.Files() }
