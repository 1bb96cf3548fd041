package sshconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/timers"
)

// dialler keeps one peer connected: either whichever node answers at a configured address, or a given member at any of
// its addresses.
type dialler struct {
	name   string // the configured address, or the member's ID
	member bool
	wake   chan struct{}

	// Used only by keepDialling.
	pause  timers.Backoff
	paused time.Time // when the pause before this attempt began; zero if there was none, or it was cut short
	ended  error     // why the last session ended, until the next attempt
	direct *link     // the first connection of the next session, if this side ended it

	// Guarded by the mesh's mutex.
	cancel context.CancelFunc // nil until it is launched
	addrs  []Address          // in the order in which they are tried
	relay  string             // the relay that the member announces, or ""
	met    NodeID             // the last Address.Met
	last   NodeID             // the last Address.Last
	id     NodeID
	known  bool
	state  PeerState // while there is no session
}

func newDialler(name string, addrs ...Address) *dialler {
	return &dialler{name: name, addrs: addrs, wake: make(chan struct{}, 1), state: PeerState{State: Connecting, Since: time.Now()}}
}

// stop stops the dialler, but not its session. The caller holds Mesh.mu.
func (d *dialler) stop() {
	if d.cancel != nil {
		d.cancel()
	}
}

// retryNow cuts the current pause short.
func (d *dialler) retryNow() { signal(d.wake) }

// discardDirect closes the connection that was kept for the next session, if any.
func (d *dialler) discardDirect() {
	if d.direct != nil {
		d.direct.dismiss()
		d.direct = nil
	}
}

// errNoAddress means that a member has published no address.
var errNoAddress = errors.New("no known address: add one with resonate machines address or -peer, or wait for the peer to connect")

// keepDialling dials whenever there is no session with the peer, in either direction.
func (m *Mesh) keepDialling(ctx context.Context, d *dialler) {
	defer d.discardDirect()
	for ctx.Err() == nil {
		err := m.connect(ctx, d)
		if errors.Is(err, errSelf) {
			if m.endpoint.notices.due(d.notice(), "self", time.Now()) {
				m.endpoint.log.Warn("this address leads to this node, and is skipped until the network changes: if it always does, remove it from -peer", "addr", d.name, "err", err)
			}
			m.setState(d, PeerState{State: Self, ID: m.endpoint.identity.id, Err: err})
			select {
			case <-d.wake: // on another network, the address may be the peer's
			case <-ctx.Done():
			}
			continue
		}
		if ctx.Err() != nil {
			return
		}
		m.waitToRedial(ctx, d, err)
	}
}

// connect dials the peer unless a session exists, and waits for the session to end. It returns nil if the session
// lasted long enough to count as a success.
func (m *Mesh) connect(ctx context.Context, d *dialler) error {
	c := m.currentClaim(d)
	if c == nil {
		m.setState(d, PeerState{State: Connecting})
		var err error
		if c, err = m.dialSession(ctx, d); err != nil {
			m.logDialError(ctx, d, err)
			return err
		}
		m.wg.Go(func() { m.runSession(c) }) // in its own goroutine: the session outlives a stopped dialler
	}
	d.paused = time.Time{}
	d.discardDirect()
	d.direct = m.awaitBetterWay(ctx, d, c)
	select {
	case <-c.gone:
	case <-ctx.Done():
		return ctx.Err()
	}
	d.ended = c.err
	if d.direct != nil || c.lasted >= m.endpoint.timing.settled && stateAfter(c.err) != Refused {
		d.pause.Reset()
		m.mu.Lock()
		defer m.mu.Unlock()
		d.state.Err = nil // a refusal before this session, such as for a pause, does not explain its end
		return nil
	}
	if c.err == nil {
		return errDuplicate // a connection that never became a session
	}
	return c.err
}

// logDialError logs why a dial failed, unless the error is expected or was logged before.
func (m *Mesh) logDialError(ctx context.Context, d *dialler, err error) {
	if ctx.Err() != nil || errors.Is(err, errDuplicate) || errors.Is(err, errSelf) || errors.Is(err, errNoAddress) {
		return
	}
	if m.endpoint.notices.first(d.notice(), kindOf(err)) {
		level := slog.LevelInfo // the peer may simply not be up yet
		if stateAfter(err) == Refused {
			level = slog.LevelWarn
		}
		if unpaired(err) {
			m.endpoint.log.Log(ctx, level, "cannot connect to peer: not paired", d.attr(), "err", err,
				"remedy", "pair them: run resonate invite there, then stop this daemon and run the command that invite prints")
			return
		}
		m.endpoint.log.Log(ctx, level, "cannot connect to peer; retrying", d.attr(), "err", err)
	}
}

// notice returns the dialler's key in notices. It differs from the key for the same member's sessions.
func (d *dialler) notice() string { return "dial " + d.name }

// attr returns the log attribute that identifies the dialler.
func (d *dialler) attr() slog.Attr {
	if d.member {
		return slog.String("peer", d.name)
	}
	return slog.String("addr", d.name)
}

// pauses returns the backoff range after an attempt that ended in state. Loopback addresses are retried sooner: that is
// nearly free, and a restarted node on this machine knows no address at which to dial us.
func (d *dialler) pauses(t timing, state State) span {
	switch {
	case state == Refused:
		return t.refused
	case TCP(d.name).isLoopback():
		return span{t.redial.least, min(t.redial.most, maxLoopbackPause)}
	}
	return t.redial
}

// A PostponedError is the result of a dial that repeats its last error until some time, without trying.
type PostponedError struct {
	Err   error
	Until time.Time
}

func (e PostponedError) Error() string { return e.Err.Error() }
func (e PostponedError) Unwrap() error { return e.Err }

// postponedUntil returns when the first of the addresses that have failed with err is really dialled again. It is zero
// if one of them is not postponed.
func postponedUntil(err error) time.Time {
	if all, ok := errors.AsType[attempts](err); ok && len(all) > 0 {
		err = slices.MinFunc(all, func(a, b error) int { return postponedUntil(a).Compare(postponedUntil(b)) })
	}
	later, _ := errors.AsType[PostponedError](err)
	return later.Until
}

// waitToRedial waits until the next dial is due.
func (m *Mesh) waitToRedial(ctx context.Context, d *dialler, err error) {
	if err == nil || errors.Is(err, errDuplicate) && m.currentClaim(d) != nil {
		return
	}
	state := stateAfter(err)
	within := d.pauses(m.endpoint.timing, state)
	if errors.Is(err, errDuplicate) {
		state, err = Connecting, nil // the peer is dialling us
	}
	var over <-chan time.Time
	p := PeerState{State: state, Err: err}
	if !errors.Is(err, errNoAddress) {
		wait := nextRedial(&d.pause, within)
		p.NextTry = time.Now().Add(wait)
		if later := postponedUntil(err); time.Until(later) > 0 {
			p.NextTry = later.Add(wait) // the dials before that do nothing
		}
		over = time.After(wait)
	}
	m.setState(d, p)
	began := time.Now()
	select {
	case <-over:
		d.paused = began
	case <-d.wake:
		d.pause.Reset()
	case <-ctx.Done():
	}
}

// setState records the state of a peer without a session.
func (m *Mesh) setState(d *dialler, p PeerState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.Since = time.Now()
	if p.State == d.state.State {
		p.Since = d.state.Since
	}
	_, served := errors.AsType[serveError](p.Err) // the peer's reason may have reached serve before its disconnect message did
	hasReason := isExplainedRefusal(p.Err) || served || errors.Is(p.Err, ErrForgotten)
	if p.State == Connecting || p.State == Refused && isExplainedRefusal(d.state.Err) && !hasReason {
		p.Err = d.state.Err // keep the earlier error: a refused handshake says less than a disconnect message did
	}
	d.state = p
}

// isExplainedRefusal reports whether err is a disconnect message in which the peer explained why it refuses a session.
func isExplainedRefusal(err error) bool {
	var theirs *DisconnectError
	return errors.As(err, &theirs) && theirs.refused
}

// currentClaim returns the current claim for the dialler's node, or nil.
func (m *Mesh) currentClaim(d *dialler) *claim {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !d.known {
		return nil
	}
	return m.claims[d.id]
}

// dialSession opens both connections to the first address that reaches the peer. It does not start the session.
func (m *Mesh) dialSession(ctx context.Context, d *dialler) (*claim, error) {
	again := retry{after: cmp.Or(d.paused, time.Now()), wake: d.wake, routine: !d.paused.IsZero()}
	d.paused = time.Time{}
	if d.direct == nil {
		leave, err := m.endpoint.dials.enter(ctx, m.firstAddress(d))
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	r, advice := m.raceFor(d)
	r.retry, r.paired = again, true
	var failed attempts
	for len(r.addrs) > 0 {
		first, errs := d.direct, attempts(nil)
		if d.direct = nil; first == nil {
			first, errs = m.race(ctx, r)
		}
		if first == nil && !d.member && errors.Is(errs, ErrUntrusted) {
			first, errs = m.askForMembers(ctx, r, errs)
		}
		if first == nil {
			failed = append(failed, errs...)
			break
		}
		c, err := m.setUp(ctx, d, first)
		if err == nil {
			m.prefer(d, first.addr)
			return c, nil
		}
		if failed = append(failed, err); isFinal(err) {
			break
		}
		r.addrs = slices.DeleteFunc(slices.Clone(r.addrs), func(a Address) bool { return a.Name == first.addr.Name })
	}
	if len(failed) == 0 {
		failed = attempts{errNoAddress}
	}
	switch last := failed[len(failed)-1]; {
	case isFinal(last):
		return nil, last
	case m.currentClaim(d) != nil:
		return nil, errDuplicate
	case advice != nil:
		return nil, append(failed, advice)
	case len(failed) == 1:
		return nil, last
	}
	return nil, failed
}

// askForMembers dials a configured address, at which a stranger has answered, for each member by name: the port may be
// shared. If none is there, it returns the errors of that first attempt.
func (m *Mesh) askForMembers(ctx context.Context, r race, first attempts) (*link, attempts) {
	if r.addrs[0].Dial != nil {
		return nil, first
	}
	m.mu.Lock()
	members := slices.Collect(maps.Keys(m.members))
	m.mu.Unlock()
	for _, id := range members {
		r.want = &id
		if l, errs := m.race(ctx, r); l != nil || isFinal(errs) {
			return l, errs
		}
	}
	return nil, first
}

// isFinal reports whether err makes it pointless to try further addresses.
func isFinal(err error) bool {
	return errors.Is(err, errDuplicate) || errors.Is(err, ErrRefused) || errors.Is(err, context.Canceled)
}

// firstAddress returns the address that is tried first, or the zero Address.
func (m *Mesh) firstAddress(d *dialler) Address {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(d.addrs) == 0 {
		return Address{}
	}
	return d.addrs[0]
}

// raceFor returns the next attempt to reach the dialler's peer, and advice to add to its errors, if there is any.
func (m *Mesh) raceFor(d *dialler) (r race, advice error) {
	ended := d.ended
	d.ended = nil
	var networks localNetworks
	if endedFor(ended, errMovingToLocal) {
		networks = m.endpoint.readNetState().local
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r = race{addrs: slices.Clone(d.addrs), needless: func() bool { return m.currentClaim(d) != nil }}
	switch r.ahead = len(r.addrs); {
	case endedFor(ended, errMovingToLocal):
		r.addrs, r.ahead = networks.first(r.addrs)
		r.headStart = moveHeadStart
	case endedFor(ended, errMoving):
		r.headStart = moveHeadStart
	case len(r.addrs) > 0:
		r.headStart = relayHeadStart
	}
	if !d.member {
		if d.known && m.members[d.id] != nil { // if it has gone, any other trusted node may answer
			r.addrs[0].To = d.id.Tag()
		}
		return r, nil
	}
	id := d.id
	r.want = &id
	if m.relay != nil {
		r.addrs = append(r.addrs, relayAddress(m.relay, id))
	}
	return r, m.relayAdvice(d)
}

// attempts holds the error for each address that was tried.
type attempts []error

func (a attempts) Error() string {
	text := make([]string, len(a))
	for i, err := range a {
		text[i] = err.Error()
	}
	return strings.Join(text, "; ")
}

func (a attempts) Unwrap() []error { return a }

// prefer moves the address that reached the peer to the front of the list.
func (m *Mesh) prefer(d *dialler, addr Address) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.IndexFunc(d.addrs, func(a Address) bool { return a.Name == addr.Name }); i > 0 {
		d.addrs = slices.Insert(slices.Delete(slices.Clone(d.addrs), i, i+1), 0, addr)
	}
}

// setUp makes a session of a first connection, and dials the second one at the same address.
func (m *Mesh) setUp(ctx context.Context, d *dialler, l *link) (*claim, error) {
	soon, cancel := context.WithTimeout(ctx, m.endpoint.timeLimit(l.addr))
	defer cancel()
	defer func() { l.second.drop() }()
	l.start(nil)
	c := newClaim(l, true)
	c.token = newToken()
	m.mu.Lock()
	d.id, d.known = l.peer, true
	delete(m.departed, l.peer)
	err := m.takeClaim(c)
	m.mu.Unlock()
	if err != nil {
		l.shut()
		return nil, err
	}
	if err = m.endpoint.permit(l.key); err == nil { // check again: see Drop
		err = m.pair(soon, c, l.addr)
	}
	if err != nil {
		l.shut()
		m.release(c)
		return nil, err
	}
	m.endpoint.notices.forget(d.notice())
	return c, nil
}

// pair requests the session. Unless one connection is enough, it adds the second, plus extra ones if the round trip is
// long. It gives up when soon is done.
func (m *Mesh) pair(soon context.Context, c *claim, addr Address) error {
	greeting := hello{token: c.token, instance: m.endpoint.instance}.bytes()
	began := time.Now()
	c.stream = new(stream)
	var err error
	if addr.isCommand() {
		if err := m.useSingle(soon, c, greeting); err != errNeedsPair {
			return err
		}
	} else if c.stream.Channel, err = c.control.open(soon, controlChannel, greeting); err != nil {
		return m.whyRefused(c, err)
	}
	if addr.Dial == nil { // dial the same IP address: a name may resolve to several machines
		addr = TCP(c.control.conn.RemoteAddr().String())
	}
	var more *extraLinks
	if distantRTT := m.endpoint.timing.distantRTT; !addr.isCommand() && time.Since(began) >= distantRTT && c.control.isDistant(soon, distantRTT) {
		more = m.dialExtra(soon, c.id, addr)
	}
	err = m.pairBlocks(soon, c, addr)
	switch {
	case more == nil:
	case err != nil:
		more.close()
	default:
		more.join(c.session, c.token, time.Since(began)+joinGrace) // as long again, plus a margin
	}
	return err
}

// pairBlocks adds the second connection, which completes the session.
func (m *Mesh) pairBlocks(soon context.Context, c *claim, addr Address) error {
	blocks, err := m.takeSecond(soon, c.control, addr)
	if err != nil {
		return err
	}
	// Create the session before sending the request: the peer may open block channels as soon as it has replied.
	s := m.newSession(m.ctx, c, blocks)
	blocks.start(nil)
	stop := context.AfterFunc(soon, blocks.close)
	ok, answer, err := blocks.conn.SendRequest(blocksRequest, true, c.token[:])
	stop()
	if err == nil && !ok {
		err = errors.New("peer refused the second connection")
	}
	if err == nil {
		err = m.complete(c, s, answer)
	}
	if err != nil {
		s.end(err)
		blocks.shut()
		return m.whyRefused(c, err)
	}
	return nil
}

// complete attaches s to its claim, unless another connection has replaced the claim meanwhile.
func (m *Mesh) complete(c *claim, s *Session, answer []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.claims[c.id] != c {
		return errDuplicate
	}
	copy(c.instance[:], answer)
	c.session, c.since = s, time.Now()
	return nil
}

// whyRefused returns the reason why setting up a session failed.
func (m *Mesh) whyRefused(c *claim, err error) error {
	m.mu.Lock()
	replaced := m.claims[c.id] != c
	m.mu.Unlock()
	switch rejected, ok := errors.AsType[*ssh.OpenChannelError](err); {
	case replaced, ok && rejected.Reason == rejectDuplicate:
		return errDuplicate
	case ok:
		return fmt.Errorf("%w: %s", ErrRefused, printable(rejected.Message, maxReasonSize))
	}
	return fmt.Errorf("set up session: %w", err)
}

// span is the range of a backoff's delays.
type span struct{ least, most time.Duration }

// nextRedial returns the delay before the next attempt: 1.6 times the last one, clamped to within. It adds up to 20% of
// jitter either way, so that nodes that were disconnected at the same instant do not retry in step.
func nextRedial(b *timers.Backoff, within span) time.Duration {
	pause := b.NextBy(160, within.least, within.most)
	return pause*4/5 + rand.N(pause*2/5+1)
}
