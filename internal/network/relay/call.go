package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"resonate/pkg/sys/sockopt"
	"resonate/syncproto/sshconn"
)

const (
	callTime           = ticketTime + 2*punchTime // from a ticket to the finished connection
	maxCallers         = 32                       // whose calls are being answered at a time
	maxAnswersOfCaller = 8
)

// routedConn is a connection between two nodes.
type routedConn struct {
	net.Conn
	route  sshconn.Route
	remote net.Addr
}

func (c routedConn) Route() sshconn.Route { return c.route }
func (c routedConn) RemoteAddr() net.Addr { return c.remote }

// relayAddr is the remote address of a relayed connection: relay/HOST:PORT. Nothing can dial it by mistake.
type relayAddr string

func (relayAddr) Network() string  { return "relay" }
func (a relayAddr) String() string { return string(a) }

// Call implements sshconn.Relay.
func (c *Client) Call(ctx context.Context, id sshconn.NodeID) (sshconn.RoutedConn, error) {
	t, err := c.requestTicket(ctx, prefixOf(id))
	if err != nil {
		return nil, err
	}
	return c.connect(ctx, t, side{peer: id, calls: true, willing: c.MayPunch(id)})
}

// CallInviter returns a relayed connection to the node that has made an invitation code.
func (c *Client) CallInviter(ctx context.Context, inviter Prefix) (net.Conn, error) {
	t, err := c.requestTicket(ctx, inviter)
	if err != nil {
		return nil, err
	}
	return c.connect(ctx, t, side{calls: true})
}

// requestTicket has the relay ring a node.
func (c *Client) requestTicket(ctx context.Context, called Prefix) (ticket, error) {
	if err := c.Await(ctx); err != nil {
		return ticket{}, err
	}
	type result struct {
		ok    bool
		reply []byte
		err   error
	}
	done := make(chan result, 1)
	c.mu.Lock()
	if conn := c.conn; conn != nil {
		c.wg.Go(func() { // safe: keepWaiting is in c.wg while there is a connection
			ok, reply, err := conn.SendRequest(callRequest, true, called[:])
			done <- result{ok, reply, err}
		})
	} else {
		done <- result{err: c.err}
	}
	c.mu.Unlock()
	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
		r.err = context.Cause(ctx)
	}
	switch {
	case r.err != nil:
		return ticket{}, fmt.Errorf("ask the relay: %w", r.err)
	case r.ok && len(r.reply) >= len(ticket{}):
		return ticket(r.reply), nil
	case string(r.reply) == ErrAbsent.Error():
		return ticket{}, ErrAbsent
	}
	return ticket{}, errors.New(printable(string(r.reply)))
}

// answer makes the connection for a call, in the background. It ignores the call if too many are being answered.
func (c *Client) answer(ctx context.Context, r callRequestMsg) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.answering[r.caller]; n >= maxAnswersOfCaller || n == 0 && len(c.answering) >= maxCallers {
		return
	}
	c.answering[r.caller]++
	c.wg.Go(func() {
		conn, err := c.connect(ctx, r.ticket, side{peer: r.caller, willing: c.c.IsPeer(r.caller)})
		if err == nil {
			c.c.Accept(conn, r.caller)
		} else {
			c.c.Log.Debug("cannot answer a call through the relay", "caller", r.caller.Short(), "err", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.answering[r.caller]--; c.answering[r.caller] == 0 {
			delete(c.answering, r.caller)
		}
	})
}

// issuer returns where to claim a ticket: at the IP address that has issued it. A slow look-up of the relay's name
// would outlast the ticket.
func (c *Client) issuer() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		return c.c.Address.HostPort
	}
	return c.conn.RemoteAddr().String()
}

// connect claims a ticket, and returns a punched connection to the peer if possible, or else the relayed one.
func (c *Client) connect(ctx context.Context, t ticket, s side) (sshconn.RoutedConn, error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	pair, err := dial(ctx, c.issuer(), &net.TCPAddr{})
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { pair.Close() })
	var direct net.Conn
	tried := false
	if s.public, err = present(pair, t); err == nil {
		direct, tried, err = s.negotiate(ctx, pair)
	}
	if !stop() && direct == nil {
		err = context.Cause(ctx)
	}
	switch {
	case direct != nil:
		pair.Close()
		return routedConn{direct, sshconn.Punched, direct.RemoteAddr()}, nil
	case err != nil:
		pair.Close()
		return nil, fmt.Errorf("the peer did not answer the call: %w", err)
	case tried:
		c.punchFailed(s.peer)
	}
	return routedConn{pair, sshconn.Relayed, relayAddr(c.Name())}, nil
}

// present sends a ticket, and waits for the peer to send its own. It returns the address at which the relay sees this
// connection.
func present(pair io.ReadWriter, t ticket) (netip.AddrPort, error) {
	if _, err := pair.Write(append([]byte(pairMagic), t[:]...)); err != nil {
		return netip.AddrPort{}, err
	}
	var seen [addrSize]byte
	_, err := io.ReadFull(pair, seen[:])
	return parseAddr(seen), err
}

// dial makes a TCP connection. If from is not nil, it dials from that address, whose port other sockets may share.
func dial(ctx context.Context, to string, from *net.TCPAddr) (net.Conn, error) {
	dialer := net.Dialer{Timeout: connectTime, KeepAlive: -time.Second} // all connections have keep-alives of their own
	if from != nil {
		dialer.LocalAddr, dialer.Control = from, sockopt.SharePort
	}
	conn, err := sshconn.DialTCP(ctx, dialer, to)
	if err != nil {
		return nil, err
	}
	sshconn.LimitUnacked(conn)
	return conn, nil
}
