package sshconn

import (
	"bytes"
	"errors"
	"time"
)

// errDuplicate means that another connection with the same peer takes precedence.
var errDuplicate = errors.New("already connected, or about to be")

// errCopied means that another live process with the peer's key is already connected.
var errCopied = errors.New("another running instance has this node's key: a node's state was copied; start one of them with -fresh")

const tokenSize = 16

// token ties the second connection of a pair to the first.
type token [tokenSize]byte

// claim is the right to be the only session with a peer. It is taken once the control connection is up: by the dialling
// side before it requests a session, by the accepting side when it gets the request. Invariant: a node holds at most
// one claim per peer, and dials a peer only while it holds none.
//
// When both nodes dial at once, the one with the smaller ID decides. It refuses the other's connection while its own is
// in progress, and drops its own if it has already accepted the other's. So the node with the larger ID can always
// yield: when the smaller one requests a session, it holds no other claim.
//
// A working connection is never replaced by an equivalent one. But a peer that asks again has evidently lost the first
// connection, so that one is probed. Another process with the same key is usually a restart, and gets its session as
// soon as the old one is known to be dead. If the old one still answers, the node was copied, and the newcomer is
// refused; otherwise the two would displace each other forever.
type claim struct {
	id        NodeID
	dialled   bool
	instance  instance // of the peer; zero until known
	token     token
	control   *link
	stream    *stream
	ready     chan struct{} // for an accepted claim: closed when stream is set
	session   *Session      // nil while only half of the pair is up
	since     time.Time
	before    *claim   // the claim it replaced, which must be gone before this one is served
	duplicate instance // the last other instance that requested a session; guarded by Mesh.mu
	dropped   bool     // by Drop; guarded by Mesh.mu

	// Set before gone is closed.
	lasted time.Duration
	err    error
	gone   chan struct{} // closed when the claim is released
}

func newClaim(l *link, dialled bool) *claim {
	return &claim{id: l.peer, dialled: dialled, control: l, since: time.Now(), ready: make(chan struct{}), gone: make(chan struct{})}
}

// ended reports whether the claim's session or control connection has ended.
func (c *claim) ended() bool {
	if c.session != nil {
		return c.session.ctx.Err() != nil
	}
	select {
	case <-c.control.gone:
		return true
	default:
		return false
	}
}

// abort ends the claim's session or control connection, without waiting. The caller holds m.mu.
func (m *Mesh) abort(c *claim, cause error) {
	if c.session != nil {
		c.session.end(cause)
		return
	}
	m.wg.Go(c.control.close) // safe: the claim's goroutine is still in m.wg
}

// claimState is the state of an existing claim, as far as givesWay needs it.
type claimState struct {
	ended    bool
	pending  bool // no session yet
	dialled  bool
	mute     bool // does not answer a keep-alive
	instance instance
}

// muteAfter is how long a connection that the peer seems to have lost may take to answer a probe. It must exceed the
// round trip of any network.
const muteAfter = 2 * time.Second

// mute reports whether the claim's peer has been silent for too long. An accepted claim without a session is not
// probed, since the peer should be sending anyway.
func (c *claim) mute() bool {
	if c.session == nil {
		return !c.dialled && c.control.wire.silence() >= muteAfter
	}
	return c.session.unanswered() >= muteAfter
}

// givesWay reports whether a connection dialled by the peer replaces the existing claim.
func givesWay(own, peer NodeID, have claimState, peerInstance instance) bool {
	switch {
	case have.ended, have.mute:
		return true
	case !have.pending && have.instance != peerInstance: // the old instance may be alive: see reject
		return false
	case peer.compare(own) < 0:
		return true
	case have.pending && have.dialled:
		return false
	}
	return have.instance != peerInstance // the peer has restarted
}

// takeClaim makes c the claim for its peer, or fails with errDuplicate. The caller
// holds the mesh's mutex.
func (m *Mesh) takeClaim(c *claim) error {
	have := m.claims[c.id]
	if have != nil {
		s := claimState{
			ended: have.ended(), pending: have.session == nil, dialled: have.dialled,
			mute: have.mute(), instance: have.instance,
		}
		if c.dialled || !givesWay(m.endpoint.identity.id, c.id, s, c.instance) {
			return have.reject(c)
		}
		m.abort(have, errReplaced)
		c.before = have
	}
	m.claims[c.id] = c
	return nil
}

// reject returns the reason why c does not replace have, and probes have's session. The caller holds Mesh.mu.
func (have *claim) reject(c *claim) error {
	if have.session == nil {
		return errDuplicate
	}
	err := errDuplicate
	if !c.dialled && c.instance != have.instance {
		if have.duplicate == c.instance && have.session.unanswered() == 0 { // it has answered since c's last attempt
			err = errCopied
			have.session.noteDuplicate(c.control.conn.RemoteAddr().String())
		}
		have.duplicate = c.instance
	}
	have.session.probe()
	return err
}

// release removes a claim whose connections are closed.
func (m *Mesh) release(c *claim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.claims[c.id] == c {
		delete(m.claims, c.id)
	}
	close(c.gone)
	m.eachDialler(func(d *dialler) {
		if d.known && d.id == c.id && c.lasted >= m.endpoint.timing.settled {
			d.retryNow()
		}
	})
}

// hello is the extra data of the control channel: token and instance. Bytes appended by later versions are ignored.
type hello struct {
	token    token
	instance instance
}

func (h hello) bytes() []byte { return append(bytes.Clone(h.token[:]), h.instance[:]...) }

func parseHello(data []byte) (hello, bool) {
	if len(data) < tokenSize+instanceSize {
		return hello{}, false
	}
	return hello{token(data), instance(data[tokenSize:])}, true
}
