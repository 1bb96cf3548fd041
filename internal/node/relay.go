package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/internal/network/relay"
	"resonate/syncproto/sshconn"
)

// RelayOff, in place of a relay's address, makes a node stop using its relay and forget it.
const RelayOff = "off"

// relayState holds the node's connection to its relay.
type relayState struct {
	client atomic.Pointer[relay.Client] // nil: none

	mu     sync.Mutex // held while the client is replaced
	closed bool
}

// openRelay starts to use the relay of the options, or else the remembered one.
func (n *Node) openRelay() error {
	if n.o.Relay == "" {
		return n.switchRelay(n.reach.relay)
	}
	if n.o.RelayConfigured {
		return n.ConfigureRelay(n.o.Relay)
	}
	return errors.Join(n.switchRelay(n.o.Relay), n.rememberRelay())
}

// ConfigureRelay applies the relay of a configuration file: an address, or "" or RelayOff for none. It replaces the
// remembered relay and is not remembered itself, so that removing it from the file is enough.
func (n *Node) ConfigureRelay(address string) error {
	if err := n.switchRelay(address); err != nil {
		return err
	}
	return n.remember(func(r *listenState) { r.relay = "" })
}

// UseRelay implements control.Cluster.
func (n *Node) UseRelay(ctx context.Context, address string) error {
	if _, err := n.tryRelay(ctx, address); err != nil {
		return err
	}
	return n.rememberRelay()
}

// tryRelay switches to a relay once it has connected to it. undo switches back.
func (n *Node) tryRelay(ctx context.Context, address string) (undo func(), err error) {
	before := n.relayAddress()
	undo = func() { _ = n.switchRelay(before) } // that address is valid
	next, err := n.startRelay(address)
	if err != nil {
		return nil, err
	}
	if next != nil {
		err = next.Await(ctx)
	}
	if err == nil {
		n.replaceRelay(next)
		return undo, nil
	}
	if next != n.relay.client.Load() {
		next.Close()
	}
	return nil, err
}

// switchRelay switches to a relay without waiting for it.
func (n *Node) switchRelay(address string) error {
	next, err := n.startRelay(address)
	if err == nil {
		n.replaceRelay(next)
	}
	return err
}

// startRelay returns a client for an address: the current one, a new one, or nil for "" and RelayOff.
func (n *Node) startRelay(address string) (*relay.Client, error) {
	if address == "" || address == RelayOff {
		return nil, nil
	}
	a, err := relay.ParseAddress(address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", err, control.ErrBadArgument)
	}
	if current := n.relay.client.Load(); current != nil && current.Address() == a {
		return current, nil
	}
	mesh := n.mesh.Load()
	return relay.Start(relay.Config{
		Address: a, Identity: n.replica.Identity(), Log: n.o.Folder.Log,
		Accept: mesh.AcceptCall, IsPeer: n.isMember, Connected: mesh.DialNow,
	}), nil
}

// replaceRelay makes next the node's client, and closes the previous one.
func (n *Node) replaceRelay(next *relay.Client) {
	n.relay.mu.Lock()
	defer n.relay.mu.Unlock()
	if n.relay.closed && next != nil {
		next.Close()
		return
	}
	old := n.relay.client.Swap(next)
	if old == next {
		return
	}
	if next == nil {
		n.mesh.Load().SetRelay(nil)
	} else {
		n.mesh.Load().SetRelay(next)
	}
	if old != nil {
		old.Close()
	}
	n.wake()
}

// closeRelay leaves the relay for good.
func (n *Node) closeRelay() {
	n.relay.mu.Lock()
	defer n.relay.mu.Unlock()
	n.relay.closed = true
	if c := n.relay.client.Load(); c != nil {
		c.Close()
	}
}

// relayAddress returns the whole address of the relay in use, or "".
func (n *Node) relayAddress() string {
	if c := n.relay.client.Load(); c != nil {
		return c.Address().Text()
	}
	return ""
}

func (n *Node) rememberRelay() error {
	return n.remember(func(r *listenState) { r.relay = n.relayAddress() })
}

func (n *Node) isMember(id sshconn.NodeID) bool {
	return slices.ContainsFunc(withGuests(n.replica.Members()), func(m members.Member) bool { return !m.Forgotten && meshID(m.Key) == id })
}

// Relay returns the state of the connection to the relay, or nil if the node has none.
func (n *Node) Relay() *control.Relay {
	c := n.relay.client.Load()
	if c == nil {
		return nil
	}
	connected, err := c.State()
	r := &control.Relay{Address: c.Address().HostPort, Connected: connected}
	if err != nil {
		r.Error = errors.Unwrap(err).Error()
	}
	return r
}

// announcedAddresses returns the addresses that the members learn: the node's own, and its relay without the secret.
func (n *Node) announcedAddresses() []string {
	own := n.ownAddresses()
	if c := n.relay.client.Load(); c != nil {
		own = append(own, c.Name())
	}
	return own
}

// joinByRelay joins through the relay at address, and keeps using it unless the join fails.
func (n *Node) joinByRelay(ctx context.Context, address string, code members.Code, decide func(Preview) (bool, error)) (string, error) {
	undo, err := n.tryRelay(ctx, address)
	if err != nil {
		return "", &JoinError{err, "check the address, that resonate relay is running there, and that its port is open"}
	}
	c := n.relay.client.Load()
	if c == nil {
		return "", errors.New("join: the relay was switched off during the join")
	}
	dial := func(ctx context.Context) (net.Conn, error) { return c.CallInviter(ctx, code.Fingerprint()) }
	name, err := n.JoinThrough(ctx, c.Name(), dial, code, decide)
	if !n.MayHaveJoined() {
		undo()
		return name, err
	}
	return name, errors.Join(err, n.rememberRelay())
}
