package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/merkle"
	"resonate/pkg/fs/pathwatch"
	"resonate/syncproto/sshconn"
)

// connectTime is how long another process may take to accept a connection. It may be frozen.
const connectTime = 3 * time.Second

// A router finds the user's node that a connection names. Every port has one, so any port leads to each folder. It
// grants nothing: the node that gets the connection authenticates it.
type router struct {
	states string   // has the state directories of the user's nodes
	nodes  sync.Map // those in this process: sshconn.Tag to *Node
}

// route is a sshconn.Router.
func (r *router) route(ctx context.Context, c sshconn.Caller) (to sshconn.Destination) {
	if c.To == (sshconn.Tag{}) {
		return to
	}
	if n, ok := r.nodes.Load(c.To); ok {
		return n.(*Node).destination(c.Local)
	}
	id, socket := r.socketOf(c.To)
	if socket == "" { // the caller may have a reusable code of that node
		r.nodes.Range(func(_, n any) bool {
			if n := n.(*Node); n.reusables.vouch(c.To) != "" {
				to = n.destination(c.Local)
			}
			return to.Mesh == nil
		})
		return to
	}
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	// To the caller, a node that is stopped or does not listen there looks like one that does not exist.
	to.Conn, _ = control.Connect(ctx, socket, control.Connection{Node: id, Local: c.Local, Remote: c.Remote})
	return to
}

// socketOf returns the ID and the control socket of a node in another process, or "".
func (r *router) socketOf(tag sshconn.Tag) (id, socket string) {
	states, _ := pathwatch.ReadDir(r.states) // then there is none
	for _, state := range states {
		if node, err := merkle.ParseNodeID(state.Name()); err == nil && sshconn.Tag(node[:]) == tag {
			return state.Name(), neighbourSocket(filepath.Join(r.states, state.Name()))
		}
	}
	return "", ""
}

// destination returns this node, if it may be reached at the address at which a connection has arrived.
func (n *Node) destination(local netip.AddrPort) sshconn.Destination {
	if local.IsValid() && !n.allows(local.Addr()) {
		return sshconn.Destination{}
	}
	return sshconn.Destination{Mesh: n.mesh.Load()}
}

// TakeConnection implements control.Cluster.
func (n *Node) TakeConnection(c control.Connection) (func(net.Conn), error) {
	to := n.destination(c.Local)
	if to.Mesh == nil || c.Node != "" && c.Node != n.replica.Node().String() {
		return nil, fmt.Errorf("node %s at %s: %w", c.Node, c.Local, control.ErrNotFound)
	}
	return func(conn net.Conn) { to.Mesh.AcceptForwarded(conn, sshconn.Caller{Local: c.Local, Remote: c.Remote}) }, nil
}
