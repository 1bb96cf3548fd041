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

// This file has the life of one session. Serve runs the handshake, and the loop then registers the Peer (join). One
// goroutine reads the peer's messages, and passes them to the loop one at a time. Workers fetch and serve blocks, and
// read the small files that are sent with announcements. When a read fails, the loop removes the Peer (leave).
//
// A node has at most one registered session with each peer. A newer session replaces the older one, whose goroutines
// may still be running, so Handle and leave first check IsOpen.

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
	Room() int // how many bytes the rate limit allows to be sent over Control now
	Keepalives() (sent, received uint64)
}

// traffic counts the messages, bytes and keep-alives of sessions.
type traffic struct {
	syncproto.Counts
	keepSent, keepReceived uint64
}

// A Peer is an open session with another node. It belongs to the loop, except for ID, Link, Source and Close. Only this
// package writes its fields, except for Silence.
type Peer struct {
	ID        merkle.NodeID
	Name      string // what the peer calls itself; show Label to users instead
	cluster   *members.Set
	Link      Link
	conn      *syncproto.Conn
	Source    *transfer.Source
	Close     context.CancelCauseFunc
	Since     time.Time
	distant   bool        // this node fetches from it over DistantStreams block streams
	helloCut  bool        // this node's hello was too long, and lacks some of what the members have seen
	helloRoot merkle.Hash // the root in this node's hello
	route
	distance

	// These never change, so any goroutine may read them.
	Guest   bool // the peer may only read: see guests.go
	IsStore bool // the peer is the encrypted store, which only announces entries and serves blocks: see store.go

	peerView
	Skew     Skew
	Silence  Silence
	worked   atomicTime // when the peer last fetched content from this node, or sent a work report
	reportAt time.Time  // when reportWork next checks for work to report; zero: there is no work

	outbox
	DrainedAt time.Time              // when the outbox was last found empty, with all acknowledged
	acks      []uint64               // acknowledgements that EndTurn has yet to send
	theirs    map[string]merkle.Hash // versions that the peer has announced since the roots were last equal
	// confirming has the versions that Confirms has announced to learn whether the peer has them.
	confirming map[string]merkle.Hash

	Root     merkle.Hash       // the last root hash that the peer has reported
	Seen     merkle.Vector     // the changes that the tree with that root includes
	Known    []syncproto.Known // what each member had seen, according to the same message
	WasEqual bool              // the roots were equal once in this session
	// InOrder is true while the peer's announcements arrive in the order of its changes. A comparison clears it,
	// because it asks for versions in any order. Equal roots set it, and so does the replica when it sends a barrier.
	InOrder bool
	// Compared is true once this node has, or has asked for, all that the peer had at the start of the session. The
	// peer announces later changes by itself.
	Compared bool
	RootSent bool    // the peer has sent a Root
	sentRoot rootKey // the summary of the last Root that the peer was sent
	// sentRootAt is when the peer was last sent a Root, or a later comparison of the roots was scheduled. It is zero if
	// no such comparison is pending.
	sentRootAt        time.Time
	diff              *syncproto.Diff
	entries, subtrees []string      // paths that diff has found, and that are not requested yet
	askedAt           time.Time     // when sendAsks last sent a request
	diffed            diffKey       // the inputs of the last comparison
	seenAtDiff        merkle.Vector // what this node had seen when the last comparison began
	diffObsolete      bool          // this node has had the peer's Root, so diff can find nothing new
	seenEarlier       merkle.Vector // what the peer was known to have seen before this session

	deferredAsks []string // requested paths that are not announced yet: see defersAnswer

	diffRequests
	overlap
	oneWay
	audiences
	hubState

	NearlyFull bool         // the peer has reported less free space than RoomForInline, or a rate limit
	Had        merkle.Stamp // this node's last stamp when the trees were last equal
}

// Backlog returns how many bytes wait for the line to the peer, and the line's rate. known is false if the link cannot
// tell. It implements syncproto.Line.
func (p *Peer) Backlog() (bytes, rate int64, known bool) {
	if line, ok := p.Link.(syncproto.Line); ok {
		return line.Backlog()
	}
	return 0, 0, false
}

// checkClock logs when the peer's clock begins or ceases to differ much from this machine's. It then has a Root sent,
// whose time lets the peer notice the difference too.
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

// errReplaced ends a session when the same node has opened another one.
var errReplaced = errors.New("replaced by a newer session")

// Serve syncs the folder with the node at the other end of link, until the session or ctx ends. It returns nil if the
// session simply ended. Otherwise the error says why the peer was refused, or that the caller should reconnect.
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

// startPeerWorkers starts the goroutines of a session. They exit when ctx ends, p.Source is closed, or stop is closed.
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
	s.loop.Go(func() { // resume announcing whenever the connection's send queue has room again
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

// serve runs a session after its handshake. It registers the peer, starts the workers, and delivers the peer's messages
// until the session ends.
func (s *Manager) serve(ctx context.Context, p *Peer, hello *syncproto.Hello, deliver Deliver) error {
	if err := s.loop.Do(ctx, func() { s.join(p, hello) }); err != nil {
		return nil
	}
	stop := make(chan struct{})
	// The workers are started in the loop to avoid a race with shutdown: once the loop has ended, the replica waits for
	// its workers, and none may be added.
	_ = s.loop.Do(context.WithoutCancel(ctx), func() { s.startPeerWorkers(ctx, p, stop) })
	var err error
	for err == nil { // deliver waits until a message is handled, so that a peer cannot fill the memory
		var m syncproto.Message
		// Messages that a guest may not send are dropped here and not in Handle, because deliver handles some messages
		// without calling Handle.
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

// acceptStreams serves each block stream that the peer opens, until the session ends.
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

// A countingStream counts the bytes written to a block stream, and records the time of the last write.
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

// Label returns the name under which the peer is shown to users. Any goroutine may call it.
func (p *Peer) Label() string {
	var label string
	if p.cluster != nil { // it is nil before the handshake
		label = p.cluster.Label(members.ID(p.ID))
	}
	return cmp.Or(label, members.HostOf(p.Name), p.ID.Short())
}

// bye converts the peer's Bye to an error. A paused peer begins the reason with its own name, which bye replaces with
// the label that users know here.
func (p *Peer) bye(m *syncproto.Bye) error {
	if _, until, paused := strings.Cut(m.Reason, " is paused"); paused {
		return &ByeError{p.Label() + " is paused" + until}
	}
	return &ByeError{m.Reason}
}

// A ByeError has the reason that a peer gave for closing the session.
type ByeError struct{ Reason string }

func (e *ByeError) Error() string { return "peer reports: " + e.Reason }

// join registers a session after its handshake, and sends the first messages. If the peer is refused, join closes the
// session instead.
func (s *Manager) join(p *Peer, h *syncproto.Hello) {
	if err := cmp.Or(s.host.Paused(), s.host.CheckRoom(p)); err != nil { // either may have changed since the hellos
		p.Close(err)
		return
	}
	if err := s.refusesPeer(p); err != nil { // the members may have changed since the hellos, too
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
	// The peer needs a root if the hello was incomplete, or if the tree has changed since. The regular root is sent
	// only when the tree is quiet, which may take long.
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

// leave cleans up after a session. left has the fetches that were queued for the peer and not started, and err is the
// error of the last read.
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

// disconnectCause returns why a session has ended. err is the result of the last read. A peer that shuts down gives a
// reason, which the link reports. A killed peer gives none.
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

// CloseAll closes all sessions. The replica calls it when it stops.
func (s *Manager) CloseAll() {
	for p := range s.Receivers() {
		p.Close(loop.ErrStopped)
		s.host.Closed(p)
	}
}

// add adds the counters of a session to t.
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
