package relay

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/syncproto/sshconn"
)

const (
	maxHandshakeBytes = 16 << 10      // that a stranger may send; a node needs about 3 KiB
	waiterSilence     = 3 * keepalive // after which a waiting node counts as gone
	maxRings          = 64            // calls that a node has not been sent yet
)

// Reasons for which the relay refuses a node, as it sends them in a banner.
var (
	errWrongSecret  = errors.New("the secret in the address is wrong")
	errTooManyNodes = errors.New("it has reached its limit of nodes (-max-nodes)")
)

// A waiter is a node that waits for calls.
type waiter struct {
	id    sshconn.NodeID
	conn  net.Conn
	rings chan callRequestMsg
}

// waiterConn is the server's end of a waiting connection. It limits what a stranger may send, and afterwards how long a
// node may be silent.
type waiterConn struct {
	net.Conn
	head     []byte // read already, by readOpening
	received int
	admitted atomic.Bool
}

func (c *waiterConn) Read(p []byte) (n int, err error) {
	switch {
	case len(c.head) > 0:
		n = copy(p, c.head)
		c.head = c.head[n:]
		return n, nil
	case c.admitted.Load():
		c.SetDeadline(time.Now().Add(waiterSilence))
		return c.Conn.Read(p)
	case c.received > maxHandshakeBytes:
		return 0, errors.New("the handshake is too long")
	}
	n, err = c.Conn.Read(p)
	c.received += n
	return n, err
}

// serveWaiter authenticates a node, and serves it until its connection ends. It returns an error if it refuses the
// node.
func (s *Server) serveWaiter(ctx context.Context, raw net.Conn, head []byte) error {
	w, wrapped := &waiter{conn: raw}, &waiterConn{Conn: raw, head: head}
	defer s.unregister(w)
	conn, channels, requests, err := ssh.NewServerConn(wrapped, s.sshConfig(w))
	if err != nil {
		return err
	}
	s.strangers.Leave(raw)
	wrapped.admitted.Store(true)
	raw.SetDeadline(time.Now().Add(waiterSilence))
	s.log.Debug("a node is waiting", "node", w.id.Short(), "remote", raw.RemoteAddr().String())
	for channels != nil || requests != nil { // both are closed when the connection has ended
		select {
		case r := <-w.rings:
			conn.SendRequest(ringRequest, false, r.bytes())
		case c, ok := <-channels:
			if !ok {
				channels = nil
				continue
			}
			c.Reject(ssh.Prohibited, "a relay offers no channels")
		case r, ok := <-requests:
			if !ok {
				requests = nil
				continue
			}
			r.Reply(s.answer(ctx, w, r))
		}
	}
	conn.Close()
	return nil
}

// sshConfig requires proof of a key, so that nobody can wait under another's ID, and then the secret. It registers w
// once both are checked.
func (s *Server) sshConfig(w *waiter) *ssh.ServerConfig {
	checkSecret := func(_ ssh.ConnMetadata, secret []byte) (*ssh.Permissions, error) {
		err := errWrongSecret
		if subtle.ConstantTimeCompare(secret, s.keys.secret[:]) == 1 {
			err = s.register(w)
		}
		if err != nil {
			return nil, &ssh.BannerError{Err: err, Message: err.Error()}
		}
		return nil, nil
	}
	c := &ssh.ServerConfig{
		Config: algorithms(), ServerVersion: softwareVersion, MaxAuthTries: 1,
		PublicKeyAuthAlgorithms: []string{ssh.KeyAlgoED25519},
		PublicKeyCallback: func(meta ssh.ConnMetadata, _ ssh.PublicKey) (*ssh.Permissions, error) {
			if meta.User() != waitUser {
				return nil, errors.New("unknown user")
			}
			return &ssh.Permissions{}, nil
		},
		VerifiedPublicKeyCallback: func(_ ssh.ConnMetadata, key ssh.PublicKey, _ *ssh.Permissions, _ string) (*ssh.Permissions, error) {
			w.id = sha256.Sum256(key.Marshal())
			return nil, &ssh.PartialSuccessError{Next: ssh.ServerAuthCallbacks{PasswordCallback: checkSecret}}
		},
	}
	c.AddHostKey(s.keys.signer)
	return c
}

// register lets w be called. It replaces an earlier connection of the same node, which has evidently lost it.
func (s *Server) register(w *waiter) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.waiting[prefixOf(w.id)]; old != nil {
		old.conn.Close()
	} else if len(s.waiting) >= s.limits.Nodes {
		return errTooManyNodes
	}
	w.rings = make(chan callRequestMsg, maxRings)
	s.waiting[prefixOf(w.id)] = w
	return nil
}

func (s *Server) unregister(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting[prefixOf(w.id)] == w {
		delete(s.waiting, prefixOf(w.id))
	}
}

// answer returns the reply to a request of a waiting node.
func (s *Server) answer(ctx context.Context, w *waiter, r *ssh.Request) (ok bool, payload []byte) {
	if r.Type != callRequest || len(r.Payload) < len(Prefix{}) {
		return r.Type == keepaliveRequest, nil
	}
	t, err := s.call(ctx, w.id, Prefix(r.Payload))
	switch {
	case err == nil:
		s.calls.Add(1)
		return true, t[:]
	case err != ErrAbsent:
		s.refusedCalls.Add(1)
	}
	return false, []byte(err.Error())
}
