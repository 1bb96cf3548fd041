package sshconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"
)

// Mesh keeps exactly one session with each peer.
type Mesh struct {
	endpoint *Endpoint
	serve    func(ctx context.Context, s *Session) error
	wg       sync.WaitGroup
	started  chan struct{} // closed by Run

	mu       sync.Mutex
	ctx      context.Context // passed to Run; nil until then
	peers    []*dialler      // one for each configured address, in their order
	relay    Relay           // nil: none
	members  map[NodeID]*dialler
	claims   map[NodeID]*claim
	unpaired map[NodeID]int       // accepted connections that are not part of a session
	departed map[NodeID]PeerState // peers that dialled this node and left
}

// NewMesh returns a mesh that dials peers and accepts incoming connections. SetPeers and SetMembers change whom it
// dials. serve is called for each session, never twice at once for the same peer. Its ctx is done when the session
// ends, and it must then return. When serve returns, the session ends, and the error is sent to the peer.
func NewMesh(e *Endpoint, peers []Address, serve func(ctx context.Context, s *Session) error) (*Mesh, error) {
	m := &Mesh{
		endpoint: e, serve: serve, started: make(chan struct{}),
		members: make(map[NodeID]*dialler), claims: make(map[NodeID]*claim), unpaired: make(map[NodeID]int), departed: make(map[NodeID]PeerState),
	}
	if err := m.SetPeers(peers); err != nil {
		return nil, err
	}
	return m, nil
}

// Run accepts and dials until ctx is done. It then closes the endpoint, waits for all sessions and goroutines, and
// returns nil. That takes at most half a second longer than serve needs to return. Run returns an error if the endpoint
// is closed first. Call it only once.
func (m *Mesh) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.mu.Lock()
	m.ctx = ctx
	m.eachDialler(m.launch)
	m.mu.Unlock()
	close(m.started)
	m.wg.Go(func() { m.watchNetwork(ctx) })
	m.endpoint.accepting(func(conn net.Conn) { m.arrive(ctx, conn) })
	var err error
	select {
	case <-ctx.Done():
	case <-m.endpoint.closed:
		err = fmt.Errorf("accept connections: %w", errEndpointClosed)
	}
	m.mu.Lock() // so that launch starts nothing after this
	cancel()
	m.mu.Unlock()
	m.endpoint.Close()
	m.endpoint.loops.Wait()
	m.wg.Wait()
	return err
}

// runSession serves a session until it ends, and releases its claim.
func (m *Mesh) runSession(c *claim) {
	s := c.session
	s.start()
	if c.before != nil {
		<-c.before.gone
		c.before = nil
	}
	began := time.Now()
	log := m.endpoint.log.With("peer", c.id.String(), "addr", s.Addr(), "dialled", c.dialled)
	log.Debug("session opened")
	if s.ctx.Err() == nil {
		m.endServed(s, m.serve(s.ctx, s))
	}
	s.Close()
	c.lasted, c.err = time.Since(began), s.Err()
	if c.lasted >= m.endpoint.timing.settled {
		m.endpoint.notices.forget(c.id.String())
	}
	if m.endpoint.notices.first(c.id.String(), kindOf(c.err)) {
		level := slog.LevelDebug // serve logs it too
		if stateAfter(c.err) == Refused {
			level = slog.LevelWarn
		}
		log.Log(context.WithoutCancel(s.ctx), level, "session ended", "reason", c.err)
	}
	m.depart(c)
	m.release(c)
}

// endServed ends a session whose serve function has returned. Its error may only be a symptom of a broken connection or
// a disconnect message, which are better reasons, so endServed waits briefly for one of them. After nil or io.EOF it
// waits twice as long, because the peer has ended the stream, and makes the same pause before it sends its reason.
func (m *Mesh) endServed(s *Session, err error) {
	wait, cause := lossNoticeTime, error(serveError{err})
	if err == nil {
		cause = errFinished
	}
	if err == nil || errors.Is(err, io.EOF) {
		wait = 2 * lossNoticeTime
	}
	select {
	case <-s.Done():
	case <-time.After(wait):
		s.end(cause)
	}
}

// depart records how the session with a peer that dialled this node ended.
func (m *Mesh) depart(c *claim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.dialled || c.dropped {
		return
	}
	m.departed[c.id] = PeerState{Address: c.session.Addr(), ID: c.id, State: stateAfter(c.err), Since: time.Now(), Err: c.err}
}

// stateAfter returns the state of a peer after an attempt or session failed.
func stateAfter(err error) State {
	var ours serveError
	switch {
	case errors.Is(err, errSelf):
		return Self
	case errors.Is(err, ErrNotServed):
		return Away
	case errors.Is(err, ErrRefused), errors.Is(err, ErrUntrusted), errors.As(err, &ours):
		return Refused
	}
	return Away
}

// kindOf classifies an error for notices. All network errors are one kind, because their texts contain ephemeral port
// numbers.
func kindOf(err error) string {
	var ours serveError
	var theirs *DisconnectError
	switch {
	case errors.As(err, &ours), errors.As(err, &theirs):
		return err.Error()
	case errors.Is(err, ErrUntrusted) && !errors.Is(err, ErrNotServed):
		return "untrusted"
	}
	return string(stateAfter(err))
}
