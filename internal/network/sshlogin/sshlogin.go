// Package sshlogin logs in to the machine at an ssh:// or exec: address, as the user's shell would (settings.go), and
// without repeating a refused login (refusal.go). All that a node or a command wants from that machine can share one
// login.
//
// Each Request is a script for sh there. A login first asks whether resonate on that machine can serve streams. If so,
// the request and all later ones become streams of that login, which "resonate serve -streams" answers. Otherwise the
// login runs the script, and the next request logs in again.
package sshlogin

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"sync"
)

// A Kind is the first byte of a stream, and says which script it stands for. The values are part of the format.
type Kind byte

// The kinds.
const (
	Node         Kind = 'n' // a connection to the folder's node. Closing it ends the login, as it ends the session
	List         Kind = 'l' // the listing of the folder
	Probe        Kind = 'p' // what is on that machine
	MakeWithMode Kind = 'd' // creates the folder; the argument is the sender's mode
)

// A Request is one thing that is wanted from another machine.
type Request struct {
	Address  string
	Kind     Kind
	Argument []byte // follows the kind in a stream
	Script   string // does the same without streams
}

// A Pool has the shared logins of a node or a command. It is safe for concurrent use, and must be closed.
type Pool struct {
	// OnePass says that the logins end after one pass. The other machines are informed of that.
	OnePass bool

	mu        sync.Mutex
	addresses map[string]*address
}

// An address is the state of one in a Pool.
type address struct {
	held chan struct{} // open while Hold applies; nil: it never did. The pool's mutex guards it

	onePass bool

	turn   chan struct{} // has a token while a goroutine uses the fields below
	shared *login        // may be nil
	peeked *opened       // the result for the next request of the kind Node; may be nil

	hadStreams bool // the last login that worked has served streams: see reopen
}

// opened is a result of Open.
type opened struct {
	conn net.Conn
	err  error
}

type poolKey struct{}

// NewContext returns a context in which requests use p. With nil, each has a login of its own.
func NewContext(ctx context.Context, p *Pool) context.Context {
	return context.WithValue(ctx, poolKey{}, p)
}

// FromContext returns the pool of a context, or nil.
func FromContext(ctx context.Context) *Pool {
	p, _ := ctx.Value(poolKey{}).(*Pool)
	return p
}

// at returns the state of an address. The caller holds the mutex.
func (p *Pool) at(name string) *address {
	if p.addresses == nil {
		p.addresses = make(map[string]*address)
	}
	if p.addresses[name] == nil {
		p.addresses[name] = &address{onePass: p.OnePass, turn: make(chan struct{}, 1)}
	}
	return p.addresses[name]
}

// Hold makes Open wait with the requests for an address, until release is called. Peek does not wait.
func (p *Pool) Hold(address string) (release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	held := make(chan struct{})
	p.at(address).held = held
	return sync.OnceFunc(func() { close(held) })
}

// use waits for the turn at an address. The caller must call its done.
func (p *Pool) use(ctx context.Context, name string, afterHold bool) (*address, error) {
	p.mu.Lock()
	a := p.at(name)
	held := a.held
	p.mu.Unlock()
	if held != nil && afterHold {
		select {
		case <-held:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	select {
	case a.turn <- struct{}{}:
		return a, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (a *address) done() { <-a.turn }

// Open returns the input and output of a request. When the remote side fails, a read returns the reason. ctx applies
// only to the call.
func Open(ctx context.Context, r Request) (net.Conn, error) {
	p := FromContext(ctx)
	if p == nil {
		return dial(ctx, r.Address, r.Script, func(_ net.Conn, output *bufio.Reader) ([]byte, error) {
			_, err := output.Peek(1)
			return nil, err
		})
	}
	a, err := p.use(ctx, r.Address, true)
	if err != nil {
		return nil, err
	}
	defer a.done()
	if peeked := a.peeked; peeked != nil && r.Kind == Node {
		a.peeked = nil
		return peeked.conn, peeked.err
	}
	return a.open(ctx, r)
}

// Peek calls read with the output of a request of the kind Node. The next Open of that kind gets the same connection,
// with all of its output, or the same error.
func Peek(ctx context.Context, r Request, read func(io.Reader) error) error {
	p := FromContext(ctx)
	if p == nil {
		conn, err := Open(ctx, r)
		if err == nil {
			conn, err = peek(ctx, conn, read)
		}
		if err == nil {
			conn.Close()
		}
		return err
	}
	a, err := p.use(ctx, r.Address, false)
	if err != nil {
		return err
	}
	defer a.done()
	conn, err := a.open(ctx, r)
	if err == nil {
		conn, err = peek(ctx, conn, read)
	}
	a.peeked = &opened{conn, err}
	return err
}

// peek returns conn as it was before read. After an error it closes conn.
func peek(ctx context.Context, conn net.Conn, read func(io.Reader) error) (net.Conn, error) {
	var seen bytes.Buffer
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	err := read(io.TeeReader(conn, &seen))
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return withReader{conn, io.MultiReader(&seen, conn)}, nil
}

// Close ends all logins, and waits for the calls that use them. The pool can then be used again.
func (p *Pool) Close() {
	p.mu.Lock()
	addresses := p.addresses
	p.addresses = nil
	p.mu.Unlock()
	for _, a := range addresses {
		a.turn <- struct{}{}
		if a.peeked != nil && a.peeked.conn != nil {
			a.peeked.conn.Close()
		}
		a.shared.close()
		a.done()
	}
}

// withReader is a connection whose output has been read in part, and comes from a reader instead.
type withReader struct {
	net.Conn
	output io.Reader
}

func (c withReader) Read(p []byte) (int, error) { return c.output.Read(p) }
