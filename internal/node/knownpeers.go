package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/devices"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/internal/network/relay"
	"resonate/internal/network/sshlogin"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// Contacts are the peers that a node remembers. They are read from its state, whether it runs or not, and nothing there
// is changed.
type Contacts struct {
	Forgotten bool // this node has left, or knows that it was removed
	Guest     bool // it may only read the folder

	Relay string // the address of the relay through which to call members, if any; at first the remembered one

	state    string
	identity *sshconn.Identity // nil: the folder has no node yet
	trust    sshconn.TrustFile
	reach    listenState
	members  []members.Member // without this node; those of removed machines count as forgotten
	machines *machine.Known
	set      *members.Set

	relayClient *relay.Client // nil: each call has one of its own
}

// ReadContacts reads the state directory of a node. If that does not exist, there are no contacts.
func ReadContacts(state, configHome string) (c *Contacts, err error) {
	c = &Contacts{state: state}
	c.trust.Path = filepath.Join(configHome, "resonate", sshconn.TrustedKeys)
	key := statefile.Key.Path(state)
	if _, err := os.Stat(key); errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if c.identity, err = sshconn.LoadOrCreateIdentity(key); err != nil {
		return nil, err
	}
	set, err := (&members.File{Path: folder.MembersPath(state)}).Load(c.identity.Private())
	if err != nil {
		return nil, err
	}
	c.set, c.Forgotten, c.Guest = set, set.Forgotten(set.Key().ID()), isGuest(set)
	c.machines, _ = machine.Store{StateHome: filepath.Dir(filepath.Dir(state))}.Load() // the node runs without it, too
	c.machines.NameMembers(set, "")
	c.members = slices.DeleteFunc(slices.Clone(set.List()), func(m members.Member) bool { return m.ID == set.Key().ID() })
	for i, m := range c.members {
		c.members[i].Forgotten = m.Forgotten || c.machines.IsRemoved(m.ID.String())
	}
	c.reach, err = loadReach(statefile.Reach, state)
	c.Relay = c.reach.relay
	return c, err
}

// A Contact is another node with a folder.
type Contact struct {
	ID        string // "" if it is not known
	Name      string
	Addresses []string // none if it has to dial this node
}

// HasStore reports whether an encrypted store is among the members.
func (c *Contacts) HasStore() bool {
	return slices.ContainsFunc(c.members, func(m members.Member) bool { return m.Store && !m.Forgotten })
}

// Guests returns the current guests of the folder, without addresses.
func (c *Contacts) Guests() (list []Contact) {
	if c.set == nil || c.Forgotten {
		return nil
	}
	for _, g := range c.set.Guests() {
		if !g.Forgotten {
			list = append(list, Contact{ID: g.ID.String(), Name: g.Label})
		}
	}
	return list
}

// SharedWith names all that have access to the folder's files: its members, its store, its guests and its devices.
func (c *Contacts) SharedWith() (names []string) {
	if c.set == nil || c.Forgotten {
		return nil
	}
	for _, m := range c.List(nil) {
		names = append(names, m.Name)
	}
	if c.HasStore() {
		names = append(names, "an encrypted store")
	}
	for _, g := range c.Guests() {
		names = append(names, g.Name+" (guest)")
	}
	for _, d := range devices.Of(c.state) {
		names = append(names, d.Name+" (device)")
	}
	return names
}

// HasForgotten reports whether the node with an ID is a former member.
func (c *Contacts) HasForgotten(id string) bool {
	return slices.ContainsFunc(c.members, func(m members.Member) bool { return m.Forgotten && m.ID.String() == id })
}

// Met returns the ID of the node that this one has met at an address, or "".
func (c *Contacts) Met(addr string) string { return c.reach.met[addr] }

// List returns the members, and then a contact for each configured address that is not known to be a member's.
func (c *Contacts) List(configured []string) (list []Contact) {
	remembered := slices.Concat(configured, c.reach.joined, c.reach.logins)
	for _, m := range c.members {
		if m.Forgotten || m.Witness || m.Store {
			continue
		}
		met := slices.DeleteFunc(slices.Clone(remembered), func(addr string) bool { return c.Met(addr) != m.ID.String() })
		near := neighbourAt(c.state, m.ID, thisMachine())
		dialled := c.machines.Addresses(filepath.Base(c.state), m.ID.String(), slices.Concat(near, m.Addresses))
		dialled = slices.DeleteFunc(dialled, isCommandAddress) // a member must not make this machine run a command
		addresses := slices.DeleteFunc(slices.Concat(met, dialled), relay.IsAddress)
		if relay.IsAddress(c.Relay) {
			addresses = append(addresses, sshconn.RelayPrefix)
		}
		list = append(list, Contact{m.ID.String(), m.Label, slices.Compact(addresses)})
	}
	for _, addr := range configured {
		if !slices.ContainsFunc(list, func(c Contact) bool { return slices.Contains(c.Addresses, addr) }) {
			list = append(list, Contact{Name: addr, Addresses: []string{addr}})
		}
	}
	return list
}

var errNotPaired = errors.New("the two folders are not paired: run resonate invite there, and resonate join here")

// OpenList asks the node at an address for the list of its files, which package dryrun reads. If id is not empty, a
// node that answers at HOST:PORT must have that ID. member reports whether that node is a member, even after an error.
func (c *Contacts) OpenList(ctx context.Context, addr, id string) (list io.ReadCloser, member bool, err error) {
	if IsLogin(addr) {
		list, err = sshlogin.Open(ctx, sshlogin.Request{Address: addr, Kind: sshlogin.List, Script: remoteServe + `-list -dir "$1"`})
		return list, false, err
	}
	if c.identity == nil {
		return nil, false, errNotPaired
	}
	list, err = sshconn.DialList(ctx, c.addressOf(addr, id), c.identity, func(host sshconn.PublicKey) error {
		key := keyOf(host)
		i := slices.IndexFunc(c.members, func(m members.Member) bool { return m.Key == key })
		member = i >= 0 && !c.members[i].Forgotten
		switch {
		case cmp.Or(id, key.ID().String()) != key.ID().String():
			return errors.New("another node answers at " + addr)
		case member, i < 0 && c.trust.Check(host) == nil:
			return nil
		}
		return errNotPaired
	})
	if id == "" && errors.Is(err, errNotPaired) { // the port may be shared
		for _, m := range c.members {
			if list, member, err := c.OpenList(ctx, addr, m.ID.String()); member {
				return list, member, err
			}
		}
	}
	return list, member, err
}

// addressOf returns how to dial the node with an ID, which may be "", at HOST:PORT or through the relay.
func (c *Contacts) addressOf(addr, id string) sshconn.Address {
	at := sshconn.TCP(addr)
	if node, err := merkle.ParseNodeID(id); err == nil {
		at.To = sshconn.Tag(node[:])
	}
	if addr == sshconn.RelayPrefix {
		at.Dial = func(ctx context.Context) (net.Conn, error) { return c.call(ctx, id) }
	}
	return at
}

// call connects to a member through the relay.
func (c *Contacts) call(ctx context.Context, id string) (_ net.Conn, err error) {
	m, known := c.Member(id)
	if !known {
		return nil, errNotPaired
	}
	client := c.relayClient
	if client == nil {
		if client, err = c.startRelay(); err != nil {
			return nil, err
		}
		defer client.Close()
	}
	return client.Call(ctx, meshID(m.Key))
}

// startRelay returns a client of the relay that answers no calls.
func (c *Contacts) startRelay() (*relay.Client, error) {
	a, err := relay.ParseAddress(c.Relay)
	if err != nil {
		return nil, err
	}
	return relay.Start(relay.Config{
		Address: a, Identity: c.identity, Log: slog.New(slog.DiscardHandler),
		Accept: func(conn sshconn.RoutedConn, _ sshconn.NodeID) { conn.Close() },
		IsPeer: func(sshconn.NodeID) bool { return false }, Connected: func() {},
	}), nil
}

// list answers OpenList.
func (n *Node) list(ctx context.Context, w io.Writer) {
	_ = n.replica.WriteListingForPeer(ctx, w) // fails only if the peer has gone
}
