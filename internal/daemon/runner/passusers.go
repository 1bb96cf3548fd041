package runner

import (
	"context"
	"net"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/node"
	"resonate/internal/node/userlocks"
)

// The nodes of a pass do not watch their folders. Other processes may use such a node, long after its scan.

// sharing is the control socket of a node, through which they do.
type sharing struct {
	net.Listener
	replica *replica.Replica
}

func (s sharing) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err == nil {
		s.replica.WatchFolder()
	}
	return conn, err
}

// lockerFor returns the lock service that commands get.
func (f *Folder) lockerFor(n *node.Node) control.Locker {
	locks := LockerOf(n)
	if own, ok := locks.(*userlocks.Locker); ok && f.onePass() {
		return passLocker{own, n.Replica()}
	}
	return locks
}

// A passLocker has both sides publish their changes of a path before it locks that.
type passLocker struct {
	*userlocks.Locker
	replica *replica.Replica
}

func (l passLocker) Lock(ctx context.Context, q control.LockRequest) (control.Lock, error) {
	if path := q.Resource.Path; path != "" && replica.ScriptPath(path) == nil {
		bounded, cancel := context.WithTimeout(ctx, publishTime)
		defer cancel()
		_ = l.replica.WaitFor(bounded, path, replica.ConnectedPeersIfAny) // what is left is reconciled later
	}
	return l.Locker.Lock(ctx, q)
}
