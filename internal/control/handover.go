package control

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"resonate/pkg/sys/sockopt"
)

// A lock outlives the connection that requested it. If the response never reaches the client, nobody would release the
// lock, so the node revokes it. The node knows that the client has the response when
//   - the client sends more on the connection, or
//   - it closes the connection after reading everything. Otherwise the kernel reports a reset.
//
// A client that sends "confirm" must confirm explicitly, with callTaken. Anything else then means that it did
// not get the lock. See [Client.LockFor].

const pathTaken = "/v1/locks/taken"

// A client is a connection that tracks whether a granted lock has to be revoked.
type client struct {
	net.Conn

	served *sync.WaitGroup // the server waits for it when it stops
	closed sync.Once

	mu       sync.Mutex
	revoke   func() // revokes the lock in the current response; nil if there is none
	confirms bool   // the client confirms explicitly
	sent     bool   // the response was written
	end      error  // the read error, such as io.EOF
}

type clientKey struct{}

// withClient adds a connection to the context of its calls, and makes served wait until it is closed.
func withClient(ctx context.Context, conn net.Conn, served *sync.WaitGroup) context.Context {
	c, ok := unwrap[*client](conn)
	if !ok {
		return ctx
	}
	served.Add(1)
	c.served = served
	return context.WithValue(ctx, clientKey{}, c)
}

// unwrap returns the first T among a connection and those that it wraps, as TLS does.
func unwrap[T any](conn net.Conn) (T, bool) {
	found, ok := conn.(T)
	if wrapper, wraps := conn.(interface{ NetConn() net.Conn }); wraps && !ok {
		return unwrap[T](wrapper.NetConn())
	}
	return found, ok
}

func clientOf(ctx context.Context) *client {
	c, _ := ctx.Value(clientKey{}).(*client)
	return c
}

// trackClients treats each call as proof that its client has received the earlier responses.
func trackClients(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != pathTaken {
			clientOf(r.Context()).taken()
		}
		next.ServeHTTP(w, r)
	})
}

// trackGrant registers how to revoke the lock that the current response grants. It returns false if the client has
// gone.
func (c *client) trackGrant(confirms bool, revoke func()) bool {
	if c == nil { // the connection is not tracked
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.end != nil {
		return false
	}
	c.revoke, c.confirms, c.sent = revoke, confirms, false
	return true
}

// taken records that the client has the lock. It returns false if none was granted, or it is already revoked.
func (c *client) taken() bool {
	if c == nil {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.revoke != nil
	c.revoke = nil
	return was
}

// Read implements net.Conn.
func (c *client) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.end = err
		c.revokeIfLost()
	}
	return n, err
}

// Write implements net.Conn.
func (c *client) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.revoke != nil {
		c.sent = true
		if err != nil {
			c.end = err
		}
		c.revokeIfLost()
	}
	return n, err
}

// revokeIfLost revokes a lock once it is certain that the client did not get it. The caller holds the mutex.
func (c *client) revokeIfLost() {
	switch {
	case c.revoke == nil || c.end == nil:
		return
	case !c.sent && errors.Is(c.end, io.EOF): // writing the response will show it
		return
	case c.confirms || !errors.Is(c.end, io.EOF) || c.wasReset():
		c.served.Go(c.revoke)
	}
	c.revoke = nil
}

// wasReset reports whether the response reached a closed socket. Over TCP, the reset arrives after the client's EOF.
func (c *client) wasReset() bool {
	s, ok := unwrap[syscall.Conn](c.Conn)
	return ok && sockopt.Failed(s)
}

// lingerTime is how long a client that makes no further call may take to read its response.
const lingerTime = time.Second

// Close implements net.Conn. If it is still unknown whether the client has its lock, a goroutine waits for that.
func (c *client) Close() (err error) {
	c.closed.Do(func() { err = c.shut() })
	return err
}

func (c *client) shut() error {
	if c.served != nil {
		defer c.served.Done()
	}
	c.mu.Lock()
	waits := c.revoke != nil && c.sent && !c.confirms
	if c.revoke != nil && !waits {
		c.served.Go(c.revoke)
		c.revoke = nil
	}
	c.mu.Unlock()
	if !waits {
		return c.Conn.Close()
	}
	c.served.Go(func() {
		defer c.Conn.Close()
		_ = c.Conn.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = c.Read(make([]byte, 1))
	})
	return nil
}

// LockFor is like Lock, but passes the lock to take before it confirms it. If take fails, or this process exits first,
// the node releases the lock.
func (c *Client) LockFor(ctx context.Context, q LockRequest, take func(Lock) error) (l Lock, err error) {
	one := &Client{socket: c.socket} // its connection closes with this call
	one.http.Transport = &oneConnection{socket: c.socket}
	defer one.Close()
	if l, err = callLock(ctx, one, q, true); err != nil {
		return Lock{}, err
	}
	if err := take(l); err != nil {
		return Lock{}, err
	}
	if q.RequestID != "" { // the lock stays, for a retry
		return l, nil
	}
	return l, callTaken(context.WithoutCancel(ctx), one)
}
