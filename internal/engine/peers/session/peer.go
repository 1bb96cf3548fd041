package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/transfer"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto"
)

// A Link is an open session with another node: one control stream, and as many block streams as either side opens for
// its own fetching. *sshconn.Session is one; tests use pipes.
type Link interface {
	Peer() merkle.NodeID
	Key() members.Key // the peer's
	Addr() string
	Control() io.ReadWriteCloser
	OpenBlocks(ctx context.Context) (io.ReadWriteCloser, error)
	AcceptBlocks(ctx context.Context) (io.ReadWriteCloser, error)
	RTT() time.Duration
	Room() int // bytes that may go over Control now without going beyond a limit of what is sent
	Keepalives() (sent, received uint64)
}

type traffic struct {
	syncproto.Counts
	keepSent, keepReceived uint64
}

// A Peer is an open session with another node. It belongs to the loop, except for ID, Link, Source and Close. Only this
// package writes its fields, except for Silence.
type Peer struct {
	ID        merkle.NodeID
	Name      string // its own; users read Label
	cluster   *members.Set
	Link      Link
	conn      *syncproto.Conn
	Source    *transfer.Source
	Close     context.CancelCauseFunc
	Since     time.Time
	distant   bool        // it has DistantStreams block streams
	helloCut  bool        // the hello had no room for what this node has seen
	helloRoot merkle.Hash // the root in that hello
	route
	distance

	// These never change, so any goroutine may read them.
	Guest   bool // it may only read: see guests.go
	IsStore bool // it is the encrypted store, which only announces entries and serves blocks: see store.go

	peerView
	Skew     Skew
	Silence  Silence
	worked   atomicTime // when it last fetched content, or reported work
	reportAt time.Time  // when it is next notified of work on its versions; zero: there is none

	outbox
	DrainedAt  time.Time              // when it had last acknowledged everything, with nothing queued
	acks       []uint64               // to be sent
	theirs     map[string]merkle.Hash // versions that the peer has announced since the roots were last equal
	confirming map[string]merkle.Hash // versions that Confirms has announced

	Root     merkle.Hash       // the last that the peer has reported
	Seen     merkle.Vector     // what the peer had seen then: all of it is in that tree
	Known    []syncproto.Known // what it knew then of each member
	WasEqual bool              // the roots were equal once in this session
	InOrder  bool              // no comparison has asked it for versions since they last were, or since a barrier behind all
	// All that the peer had at the session's start is here or was asked for. It announces what it has got since.
	Compared          bool
	RootSent          bool      // the peer has sent a Root
	sentRoot          rootKey   // the last Root that it was sent
	sentRootAt        time.Time // when; zero: the roots were compared since
	diff              *syncproto.Diff
	entries, subtrees []string      // that diff has found, and that are not asked for yet
	askedAt           time.Time     // when the last of them were
	diffed            diffKey       // of the last comparison
	seenAtDiff        merkle.Vector // what this node had seen when that began
	diffObsolete      bool          // this node has had the tree of Root since then
	seenEarlier       merkle.Vector // what the peer was known to have seen before this session

	deferredAsks []string // see defersAnswer

	diffRequests
	overlap
	oneWay
	audiences
	hubState

	NearlyFull bool         // it has reported less room than RoomForInline, or a rate limit
	Had        merkle.Stamp // this node's last stamp when the trees were last equal
}

// Backlog implements syncproto.Line, for a link that does.
func (p *Peer) Backlog() (bytes, rate int64, known bool) {
	if line, ok := p.Link.(syncproto.Line); ok {
		return line.Backlog()
	}
	return 0, 0, false
}

// checkClock logs when the peer's clock has come to differ much from this machine's, or no longer does. The peer learns
// of that from a root.
func (p *Peer) checkClock(log *slog.Logger, now time.Time) {
	ahead, changed := p.Skew.changed(now)
	switch {
	case !changed:
		return
	case ahead == 0:
		log.Info("the peer's clock matches this machine's again", "peer", p.ID.Short(), "name", p.Label())
	default:
		log.Warn("a peer's clock differs from this machine's: correct the one that is wrong",
			"peer", p.ID.Short(), "name", p.Label(), "ahead", ahead.Round(time.Second))
	}
	p.sentRoot = rootKey{}
}

// errRetry ends a session that should be retried at once.
var errRetry = errors.New("the folder is being shared with another node right now: try again")

var errReplaced = errors.New("replaced by a newer session")

// Serve syncs the folder with the node at the other end of link until the session ends or ctx does. It returns why the
// peer must be refused, or nil where the session simply ended.
func (s *Manager) Serve(ctx context.Context, link Link, deliver Deliver) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(ctx, func() { link.Control().Close() })
	defer stop()
	p := &Peer{
		ID: link.Peer(), Guest: s.isGuest(link.Peer()), IsStore: isInProcess(link), Link: link, Close: cancel,
		Since: time.Now(), outbox: newOutbox(), theirs: make(map[string]merkle.Hash),
		caughtUp: noRoot,
	}
	p.onDisk.Store(leadsToDisk(link))
	p.conn = syncproto.NewConn(heardStream{link.Control(), &p.Silence.heard})
	open := func() (io.ReadWriteCloser, error) {
		stream, err := link.OpenBlocks(ctx)
		if err != nil {
			return nil, err
		}
		return heardStream{stream, &p.Silence.heard}, nil
	}
	p.Source = transfer.NewSource(transfer.Link{
		Open: open, RTT: link.RTT, Plain: p.isLocal, Differences: p.usesDifferences, Cancel: cancel,
		Metered: func() bool { return s.o.Metered != nil && !p.onDisk.Load() && s.o.Metered(link) },
	})
	p.conn.Plain, p.conn.Line = p.isLocal, p
	defer p.conn.Close()
	hello, err := s.handshake(ctx, p)
	if err != nil {
		p.conn.Send(&syncproto.Bye{Reason: err.Error()})
		return err
	}
	return s.serve(ctx, p, hello, deliver)
}

// startPeerWorkers starts the goroutines of a session. They end with ctx, with the source, or when stop is closed.
func (s *Manager) startPeerWorkers(ctx context.Context, p *Peer, stop <-chan struct{}) {
	for range nearStreams {
		if !p.Guest {
			s.loop.Go(func() { s.o.Receiver.FetchFrom(p.Source) })
		}
	}
	if !p.Guest {
		s.loop.Go(func() { s.o.Receiver.FetchTinyFrom(p.Source) })
	}
	s.loop.Go(func() { s.acceptStreams(ctx, p) })
	if s.o.Met != nil && !p.Guest && !s.o.Guest {
		s.loop.Go(func() { s.o.Met(ctx, p.Link) })
	}
	s.loop.Go(func() { s.loadAndSend(ctx, p) })
	s.loop.Go(func() { // the queue to the peer has room again
		for {
			select {
			case <-p.conn.Drained():
				s.loop.Post(func() { s.Pump(p) })
			case <-stop:
				return
			}
		}
	})
}

// serve runs an accepted session: one reader of messages, some fetchers, some servers of blocks.
func (s *Manager) serve(ctx context.Context, p *Peer, hello *syncproto.Hello, deliver Deliver) error {
	if err := s.loop.Do(ctx, func() { s.join(p, hello) }); err != nil {
		return nil
	}
	stop := make(chan struct{})
	// The loop starts them: once it has ended, Run waits for the workers and none may be added.
	_ = s.loop.Do(context.WithoutCancel(ctx), func() { s.startPeerWorkers(ctx, p, stop) })
	var err error
	for err == nil { // deliver waits until a message is handled, so that a peer cannot fill the memory
		var m syncproto.Message
		// This is the gate for guests. It precedes deliver, which takes some messages past Handle.
		if m, err = p.receive(); err == nil && (!p.Guest || syncproto.GuestMaySend(m)) {
			err = deliver(ctx, p, m)
		}
	}
	close(stop)
	left := p.Source.Close()
	s.loop.Post(func() { s.leave(p, left, err) })
	if errors.As(err, new(*protocolError)) {
		p.conn.Send(&syncproto.Bye{Reason: err.Error()})
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, errRetry) || errors.As(cause, new(*ForgottenError)) || errors.Is(cause, ErrPaused) ||
		errors.Is(cause, ErrOutdated) {
		return cause
	}
	return nil
}

// A protocolError reports that a peer has violated the protocol.
type protocolError struct {
	peer string
	err  error
}

func (e *protocolError) Error() string {
	return fmt.Sprintf("peer %s violated the protocol: %v", e.peer, e.err)
}
func (e *protocolError) Unwrap() error { return e.err }

// receive returns the peer's next message. A malformed one is a protocolError.
func (p *Peer) receive() (syncproto.Message, error) {
	m, err := p.conn.Receive()
	if err != nil && (errors.Is(err, merkle.ErrFormat) || errors.As(err, new(*syncproto.TooLong))) {
		err = &protocolError{p.ID.Short(), err}
	}
	return m, err
}

func (s *Manager) acceptStreams(ctx context.Context, p *Peer) {
	for {
		stream, err := p.Link.AcceptBlocks(ctx)
		if err != nil {
			return
		}
		s.loop.Go(func() {
			stop := context.AfterFunc(ctx, func() { stream.Close() })
			defer stop()
			defer stream.Close()
			err := s.host.ServeStream(ctx, p, countingStream{heardStream{stream, &p.Silence.heard}, &s.sentBytes, &p.worked})
			if err != nil && ctx.Err() == nil {
				s.log.Debug("block stream ended", "peer", p.ID.Short(), "cause", err)
			}
		})
	}
}

// A countingStream counts the bytes written to a block stream, and notes when.
type countingStream struct {
	io.ReadWriter
	sent *atomic.Int64
	last *atomicTime
}

func (c countingStream) Write(b []byte) (int, error) {
	n, err := c.ReadWriter.Write(b)
	c.sent.Add(int64(n))
	c.last.note()
	return n, err
}

// Label returns what users read for the peer. Any goroutine may call it.
func (p *Peer) Label() string {
	var label string
	if p.cluster != nil { // else the handshake is yet to come
		label = p.cluster.Label(members.ID(p.ID))
	}
	return cmp.Or(label, members.HostOf(p.Name), p.ID.Short())
}

// bye returns the error for a peer's last message. A paused peer has begun that with its own name for itself.
func (p *Peer) bye(m *syncproto.Bye) error {
	if _, until, paused := strings.Cut(m.Reason, " is paused"); paused {
		return &ByeError{p.Label() + " is paused" + until}
	}
	return &ByeError{m.Reason}
}

// A ByeError is what a peer said when it left.
type ByeError struct{ Reason string }

func (e *ByeError) Error() string { return "peer reports: " + e.Reason }

// join adds a session after its handshake.
func (s *Manager) join(p *Peer, h *syncproto.Hello) {
	if err := cmp.Or(s.host.Paused(), s.host.CheckRoom(p)); err != nil { // since the hellos
		p.Close(err)
		return
	}
	if err := s.refusesPeer(p); err != nil { // likewise
		p.Close(err)
		return
	}
	if err := s.host.Joining(p, h); err != nil {
		p.Close(err)
		return
	}
	if p.Guest {
		s.guests.join(p, h)
		return
	}
	old := s.peers[p.ID]
	if old != nil {
		old.Close(errReplaced)
	}
	s.peers[p.ID], s.met[p.ID] = p, true
	p.SendOnly = h.SendsOnly
	s.lazy[p.ID] = h.Lazy
	s.noteReceivers()
	s.host.Joined(p, old, h)
	if h.Highest > s.catalog.Stamps.Last() {
		s.o.Journal.Behind(p.ID, h.Highest)
	}
	s.catalog.Stamps.Above(h.Highest)
	if !s.IsStore(p.ID) {
		if old == nil {
			s.o.Journal.Emit(control.Event{Kind: control.EventPeerUp, Peer: s.o.Journal.NodeName(p.ID)})
		}
		s.log.Info("connected", "peer", p.ID.Short(), "name", p.Label(), "address", p.Link.Addr())
	}
	p.checkClock(s.log, time.Now())
	p.setRoot(h.Root, h.Members)
	p.Site, p.rootID.Instance = h.Site, h.Instance
	s.route(p)
	s.updateAudience()
	s.chooseHub()
	s.admit(p)
	s.Send(p, &syncproto.Members{Set: s.cluster.Encode()})
	s.sendRank(p)
	s.askForNotices()
	p.AnnounceWaiting(s.o.Waiting.Paths())
	s.reelect()
	// This peer has not heard of the changes since the hello, and it may be long until all is quiet here.
	if p.helloCut || p.helloRoot != s.tree.Root().State {
		s.SendRoot(p)
	}
	s.membersChanged()
	p.seenEarlier = s.members[p.ID]
	s.learn(h.Members, h.Horizon, p)
	s.announceNotes(p)
	if p.Root != s.tree.Root().State && !s.leavesToOthers(p) {
		s.startFirstDiff(p)
	}
	s.work.RetryIncoming(p)
}

// leave cleans up after a session. left are the fetches that it had not begun.
func (s *Manager) leave(p *Peer, left []*transfer.Job, err error) {
	transfer.TakeBack(left)
	s.host.Closed(p)
	s.past.add(p)
	if !s.IsOpen(p) {
		return
	}
	s.Remove(p)
	if s.o.Context.Err() == nil && !s.IsStore(p.ID) {
		cause := disconnectCause(p.Link, err)
		s.log.Info("disconnected", "peer", p.ID.Short(), "name", p.Label(), "cause", cause)
		s.o.Journal.Emit(control.Event{Kind: control.EventPeerDown, Peer: s.o.Journal.NodeName(p.ID), Cause: cause})
	}
}

// disconnectCause returns why a session has ended. err is the result of the last read. A peer that stops says so, but a
// killed one cannot.
func disconnectCause(l Link, err error) string {
	if err != nil && !errors.Is(err, io.EOF) {
		return err.Error()
	}
	if s, ok := l.(interface{ Err() error }); ok && s.Err() != nil {
		return s.Err().Error()
	}
	return "the connection is lost"
}

// Remove removes a session that has ended, or that the caller has closed.
func (s *Manager) Remove(p *Peer) {
	if p.Guest {
		delete(s.guests.open, p.ID)
		s.noteReceivers()
		return
	}
	delete(s.peers, p.ID)
	s.noteReceivers()
	s.updateAudience()
	s.chooseHub()
	s.reelect()
	s.host.Disconnected(p)
}

// CloseAll ends all sessions when Run does.
func (s *Manager) CloseAll() {
	for p := range s.Receivers() {
		p.Close(loop.ErrStopped)
		s.host.Closed(p)
	}
}

func (t *traffic) add(p *Peer) {
	c := p.conn.Counts()
	t.MessagesSent += c.MessagesSent
	t.MessagesReceived += c.MessagesReceived
	t.BytesSent += c.BytesSent
	t.BytesReceived += c.BytesReceived
	sent, received := p.Link.Keepalives()
	t.keepSent += sent
	t.keepReceived += received
}

// nearStreams and DistantStreams are how many block streams this node uses at once with a peer. nearStreams applies to
// a peer nearer than distantRTT. A stream fetches one part of a large file, or one batch of small files, before it asks
// for the next. So a longer round trip needs more streams to keep the line busy.
const (
	nearStreams    = 4
	DistantStreams = 12
	distantRTT     = 20 * time.Millisecond
)

// addStreamsIfDistant adds streams for a peer that turns out to be distant. It opens them all at once: opening one on
// first use would cost a round trip.
func (s *Manager) addStreamsIfDistant(p *Peer) {
	if p.distant || p.onDisk.Load() || p.Link.RTT() < distantRTT {
		return
	}
	p.distant = true
	p.Source.OpenAhead()
	for range DistantStreams - nearStreams {
		s.loop.Go(func() { s.o.Receiver.FetchFrom(p.Source) })
	}
}
