package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/internal/network/sshlogin"
	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

// A removal must reach the members also while no files flow. So two members can exchange their sets of members, and
// nothing else, on a stream of its own. The caller sends its set and closes its half. The other node merges that, acts
// on it, and answers with its own.

const (
	exchangeTime = 3 * time.Second        // for an exchange in a session
	deliveryTime = 8 * time.Second        // for one on a connection of its own
	addressStep  = 100 * time.Millisecond // between the dials to two addresses of a member
)

// exchangeMembers is the caller's side. It closes the stream, and returns the other node's statements.
func exchangeMembers(ctx context.Context, s sshconn.Stream, set *members.Set) ([]*members.Statement, error) {
	defer s.Close()
	defer context.AfterFunc(ctx, func() { s.Close() })()
	if _, err := s.Write(set.Encode()); err != nil {
		return nil, err
	}
	if err := s.CloseWrite(); err != nil {
		return nil, err
	}
	return members.Read(s)
}

// exchangeInSession is exchangeMembers with the peer of a session.
func exchangeInSession(ctx context.Context, s *sshconn.Session, set *members.Set) ([]*members.Statement, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	for {
		stream, err := s.Open(ctx, sshconn.MembersStream)
		if err == nil {
			return exchangeMembers(ctx, stream, set)
		}
		if notReady := errors.Is(err, sshconn.ErrRefused); !notReady || timers.Sleep(ctx, addressStep) != nil {
			return nil, err
		}
	}
}

// A memberSender takes a set of members to each member that it has.
type memberSender struct {
	*Contacts
	configured []string            // further addresses, at which any member may answer
	peers      []sshconn.PeerState // of the running node, if any
}

// deliver returns the names of the machines that have not confirmed the set.
func (c memberSender) deliver(ctx context.Context) (unreached []string) {
	if c.relayClient == nil {
		if client, err := c.startRelay(); err == nil {
			defer client.Close()
			c.relayClient = client
		}
	}
	var mu sync.Mutex
	var visits sync.WaitGroup
	for _, to := range c.List(c.configured) {
		member, known := c.Member(to.ID)
		if !known || c.set.Forgotten(member.ID) {
			continue
		}
		visits.Go(func() {
			if !c.reaches(ctx, member, to.Addresses) {
				if m := c.machines.Of(to.ID); m != nil {
					to.Name = m.Label()
				}
				mu.Lock()
				defer mu.Unlock()
				unreached = append(unreached, to.Name)
			}
		})
	}
	visits.Wait()
	slices.Sort(unreached)
	return slices.Compact(unreached)
}

// reaches tries a member's session, and then all its addresses, until one exchange has succeeded.
func (c memberSender) reaches(ctx context.Context, m members.Member, addresses []string) bool {
	others := c.configured
	for _, p := range c.peers {
		if p.ID != meshID(m.Key) {
			continue
		}
		if others = slices.Concat(p.Addresses, others); p.Session != nil {
			if _, err := exchangeInSession(ctx, p.Session, c.set); err == nil {
				return true
			}
		}
	}
	for _, addr := range others {
		if isTCP(addr) && !slices.Contains(addresses, addr) {
			addresses = append(addresses, addr)
		}
	}
	done := errors.New("delivered")
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	bounded, cancel := context.WithTimeout(ctx, deliveryTime)
	defer cancel()
	var dials sync.WaitGroup
	for i, addr := range slices.DeleteFunc(addresses, IsLocal) {
		dials.Go(func() {
			if timers.Sleep(bounded, time.Duration(i)*addressStep) == nil && c.visit(bounded, m, addr) == nil {
				stop(done)
			}
		})
	}
	dials.Wait()
	return context.Cause(ctx) == done
}

var errOtherNode = errors.New("another node answers there")

// visit exchanges the members with a member at one address.
func (c memberSender) visit(ctx context.Context, m members.Member, addr string) error {
	at := c.addressOf(addr, m.ID.String())
	if IsLogin(addr) {
		at.Dial = func(context.Context) (net.Conn, error) { return c.logIn(ctx, m, addr) }
	}
	stream, err := sshconn.DialMembers(ctx, at, c.identity, func(host sshconn.PublicKey) error {
		if keyOf(host) != m.Key {
			return errOtherNode
		}
		return nil
	})
	if err == nil {
		_, err = exchangeMembers(ctx, stream, c.set)
	}
	return err
}

// logIn connects to a member through ssh(1). It shows its key to no other node, which would admit it.
func (c memberSender) logIn(ctx context.Context, m members.Member, addr string) (net.Conn, error) {
	conn, err := sshlogin.Open(sshlogin.WithState(ctx, c.state), nodeRequest(addr))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	g, err := readGreeting(conn)
	if err == nil && g.key != m.Key {
		err = errOtherNode
	}
	if err == nil {
		_, err = io.WriteString(conn, greeting(control.Login{Key: c.identity.AuthorizedKey()}))
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &greetedConn{conn, g.rest, namedAddr{"ssh", addr}}, nil
}

// Routes are the settings by which a folder reaches its members, as in Options.
type Routes struct {
	Peers               []string
	Relay, MachineRelay string
}

// newMemberSender returns a memberSender for the local node via.
func newMemberSender(store machine.Store, via string, ways Routes) (memberSender, error) {
	contacts, err := ReadContacts(filepath.Join(filepath.Dir(store.Dir()), via), store.ConfigHome)
	if err != nil {
		return memberSender{}, err
	}
	if contacts.identity == nil {
		return memberSender{}, fmt.Errorf("the key of node %s is gone", via)
	}
	contacts.Relay = cmp.Or(ways.Relay, contacts.Relay, ways.MachineRelay)
	return memberSender{Contacts: contacts, configured: ways.Peers}, nil
}

// DeliverRemovals tells the members of a folder that does not run about the machines that were removed here. via is
// its node. It returns the names of the machines that it has not reached.
//
// It needs neither the folder's disk nor its lock, because it stores nothing: the node signs the same at its next
// start.
func DeliverRemovals(ctx context.Context, store machine.Store, via string, ways Routes) (unreached []string, err error) {
	c, err := newMemberSender(store, via, ways)
	if err != nil || c.Forgotten || isGuest(c.set) {
		return nil, err
	}
	for _, m := range withGuests(c.set) {
		if node := m.ID.String(); c.machines.IsRemoved(node) {
			if _, err := c.set.Forget(m.ID, cmp.Or(c.machines.Of(node).Removed, time.Now())); err != nil {
				return nil, fmt.Errorf("forget %s: %w", m.Label, err)
			}
		}
	}
	stateRemovals(c.set, c.machines)
	return c.deliver(ctx), nil
}
