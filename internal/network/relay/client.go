package relay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

const (
	connectTime   = 4 * time.Second // for a TCP connection to the relay
	replyTime     = 15 * time.Second
	probeTime     = 3 * time.Second // for the reply to a keep-alive after a network change
	firstRedial   = 100 * time.Millisecond
	lastRedial    = 5 * time.Second
	refusedRedial = 30 * time.Second
	settledAfter  = 5 * time.Second // a connection that lasted this long resets the pause
	maxReasonSize = 200
)

// Config configures a Client. Its functions are called concurrently, and must not block.
type Config struct {
	Address  Address
	Identity *sshconn.Identity
	Log      *slog.Logger
	// Accept takes ownership of the connection of a caller, who is not authenticated by this node yet.
	Accept func(conn sshconn.RoutedConn, caller sshconn.NodeID)
	// IsPeer reports whether a caller may learn this node's public address, in order to punch.
	IsPeer func(sshconn.NodeID) bool
	// Connected is called each time that the node has begun to wait at the relay.
	Connected func()
}

// A Client keeps a node waiting at a relay, and makes and answers its calls. It is safe for concurrent use.
type Client struct {
	c      Config
	wake   chan struct{} // the network has changed
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex
	conn      ssh.Conn      // nil while not connected
	err       error         // why not; nil until the first attempt has ended
	changed   chan struct{} // closed and replaced when those two change
	answering map[sshconn.NodeID]int
	noPunch   map[sshconn.NodeID]time.Time // until when
}

var _ sshconn.Relay = (*Client)(nil)

// Start returns a client that connects to the relay, and reconnects, until it is closed.
func Start(config Config) *Client {
	ctx, cancel := context.WithCancel(context.Background())
	c := &Client{
		c: config, wake: make(chan struct{}, 1), cancel: cancel, changed: make(chan struct{}),
		answering: make(map[sshconn.NodeID]int), noPunch: make(map[sshconn.NodeID]time.Time),
	}
	c.wg.Go(func() { c.keepWaiting(ctx) })
	return c
}

// Close leaves the relay. Connections that were made through it stay open.
func (c *Client) Close() {
	c.cancel()
	c.wg.Wait()
}

// Address returns the relay's address.
func (c *Client) Address() Address { return c.c.Address }

// Name implements sshconn.Relay.
func (c *Client) Name() string { return c.c.Address.String() }

// NetworkChanged implements sshconn.Relay.
func (c *Client) NetworkChanged() {
	c.mu.Lock()
	clear(c.noPunch)
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// State reports whether the node is waiting at the relay. If it is not, err is the reason, or nil during the first
// attempt.
func (c *Client) State() (connected bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conn != nil, c.err
}

// Await waits for the first attempt to connect, and returns why the node is not connected, or nil.
func (c *Client) Await(ctx context.Context) error {
	for {
		c.mu.Lock()
		conn, err, changed := c.conn, c.err, c.changed
		c.mu.Unlock()
		if conn != nil || err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (c *Client) setState(conn ssh.Conn, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conn, c.err = conn, err
	close(c.changed)
	c.changed = make(chan struct{})
}

// refusal is an error that another attempt is unlikely to cure.
type refusal struct{ error }

// keepWaiting connects to the relay whenever there is no connection. It logs the first failure of each outage.
func (c *Client) keepWaiting(ctx context.Context) {
	wait, logged := time.Duration(0), false
	for ctx.Err() == nil {
		lasted, err := c.wait(ctx)
		c.setState(nil, fmt.Errorf("relay %s: %w", c.c.Address.HostPort, err))
		if lasted >= settledAfter {
			wait, logged = 0, false
		}
		if !logged && ctx.Err() == nil {
			c.c.Log.Warn("not connected to the relay; trying again", "relay", c.c.Address.HostPort, "err", err)
			logged = true
		}
		wait = min(max(wait*8/5, firstRedial), lastRedial)
		if _, refused := errors.AsType[refusal](err); refused {
			wait = refusedRedial
		}
		select {
		case <-time.After(wait*4/5 + rand.N(wait*2/5)): // so that the nodes of a restarted relay do not all come at once
		case <-c.wake:
			wait = 0
		case <-ctx.Done():
		}
	}
}

// wait connects to the relay and answers calls, until the connection ends.
func (c *Client) wait(ctx context.Context) (lasted time.Duration, err error) {
	raw, err := dial(ctx, c.c.Address.HostPort, nil)
	if err != nil {
		return 0, err
	}
	waiting, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	context.AfterFunc(waiting, func() { raw.Close() })
	conn, channels, requests, err := c.handshake(raw)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	c.setState(conn, nil)
	c.c.Log.Info("connected to the relay", "relay", c.c.Address.HostPort)
	c.c.Connected()
	c.wg.Go(func() { c.keepAlive(waiting, conn, lost) })
	c.wg.Go(func() {
		for channel := range channels {
			channel.Reject(ssh.Prohibited, "a node offers a relay no channels")
		}
	})
	for r := range requests {
		if ring, ok := parseRing(r.Payload); ok && r.Type == ringRequest {
			c.answer(ctx, ring)
		}
		r.Reply(false, nil)
	}
	lost(errors.New("the connection was closed"))
	return time.Since(began), context.Cause(waiting)
}

// handshake checks the relay's key, and only then sends the secret.
func (c *Client) handshake(raw net.Conn) (ssh.Conn, <-chan ssh.NewChannel, <-chan *ssh.Request, error) {
	signer, err := ssh.NewSignerFromKey(c.c.Identity.Private())
	if err != nil {
		return nil, nil, nil, err
	}
	var banner string
	raw.SetDeadline(time.Now().Add(handshakeTime))
	defer raw.SetDeadline(time.Time{})
	conn, channels, requests, err := ssh.NewClientConn(raw, c.c.Address.HostPort, &ssh.ClientConfig{
		Config: algorithms(), ClientVersion: softwareVersion, User: waitUser,
		Auth:              []ssh.AuthMethod{ssh.PublicKeys(signer), ssh.Password(string(c.c.Address.secret[:]))},
		HostKeyAlgorithms: []string{ssh.KeyAlgoED25519},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if fingerprintOf(key) != c.c.Address.fingerprint {
				return refusal{errors.New("its key does not match the fingerprint in the address")}
			}
			return nil
		},
		BannerCallback: func(message string) error { banner = message; return nil },
	})
	if refused, ok := errors.AsType[refusal](err); ok {
		err = refused
	} else if err != nil && banner != "" {
		err = refusal{errors.New(printable(banner))}
	}
	return conn, channels, requests, err
}

// keepAlive keeps routers from dropping the connection, and calls lost if the relay does not reply.
func (c *Client) keepAlive(ctx context.Context, conn ssh.Conn, lost context.CancelCauseFunc) {
	for {
		limit := replyTime
		select {
		case <-time.After(timers.UntilTick(keepalive)):
		case <-c.wake:
			limit = probeTime
		case <-ctx.Done():
			return
		}
		late := time.AfterFunc(limit, func() { lost(errors.New("it does not answer")) })
		conn.SendRequest(keepaliveRequest, true, nil)
		late.Stop()
	}
}

// printable makes text from the relay safe for a log and a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text[:min(len(text), maxReasonSize)])
}
