package replica

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/history"
	"resonate/replica/internal/inquiry"
	"resonate/replica/internal/loop"
	"resonate/syncproto"
	"resonate/transfer"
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

// peering is the loop's state of all sessions.
type peering struct {
	peers      map[merkle.NodeID]*peer
	inquiries  *inquiry.Sessions
	adopting   *peer         // the one with which a folder ID is being agreed
	answerWait time.Duration // answerDelay; never changed while Run goes on

	sentBytes atomic.Int64 // of blocks; not the loop's alone
	past      traffic      // of sessions that have ended
}

type traffic struct {
	syncproto.Counts
	keepSent, keepReceived uint64
}

func (p *peering) init(self merkle.NodeID) {
	p.inquiries = inquiry.New(self)
	p.peers = make(map[merkle.NodeID]*peer)
	p.answerWait = answerDelay
}

// A peer is another node with which a session is open. All but its source is the loop's.
type peer struct {
	id     merkle.NodeID
	name   string
	link   Link
	conn   *syncproto.Conn
	source *transfer.Source
	cancel context.CancelCauseFunc
	since  time.Time
	far    bool        // it is asked over many block streams
	cut    bool        // the hello to it had no room for what this node has seen
	first  merkle.Hash // the root in that hello
	sited

	history bool // it serves history streams
	skew    history.Skew
	silence barriers.Silence

	operations operationQueue // that it has announced

	announcing
	clear  time.Time              // when all that was to be announced had last been dealt with
	acks   []uint64               // to be sent
	theirs map[string]merkle.Hash // versions that the peer has told since the roots were last equal

	root  merkle.Hash       // the peer's, as last told
	seen  merkle.Vector     // by the peer, when it told root: all of it is in that tree
	known []syncproto.Known // what it told with that
	equal bool              // the roots were equal once in this session
	// All that the peer had at the session's start is here or was asked for. It announces what it has got since.
	compared bool
	rootSent bool      // the peer has sent a Root
	told     rootKey   // what was last told
	toldAt   time.Time // when; zero: the roots were compared since
	prefetch *prefetch // of what the peer offers; nil: nothing
	inBatch  *inBatch  // that it is telling; nil: none
	diff     *syncproto.Diff
	diffed   [2]merkle.Hash // the roots between which a diff was last made
	before   merkle.Vector  // what this node had seen when that began

	oneWay
}

// here tells whether the peer runs on this machine: then the processors are the limit, never the line. A local address
// may lead to a tunnel, so the round trip must be short, too.
func (p *peer) here() bool {
	at, err := netip.ParseAddrPort(p.link.Addr())
	return err == nil && at.Addr().Unmap().IsLoopback() && p.link.RTT() < farRTT
}

// checkClock logs when the peer's clock has come to differ much from this machine's, or no longer does. The peer learns
// of that from a root.
func (p *peer) checkClock(log *slog.Logger, now time.Time) {
	ahead, changed := p.skew.News(now)
	switch {
	case !changed:
		return
	case ahead == 0:
		log.Info("the peer's clock matches this machine's again", "peer", p.id.Short(), "name", p.name)
	default:
		log.Warn("a peer's clock differs from this machine's: correct the one that is wrong",
			"peer", p.id.Short(), "name", p.name, "ahead", ahead.Round(time.Second))
	}
	p.told = rootKey{}
}

// errRetry ends a session that is to be tried again at once.
var errRetry = errors.New("the folder is being shared with another node right now: try again")

// Serve keeps the folder in step with the node at the other end of link until the session ends or ctx does. It returns
// why the peer must be refused, or nil where the session simply ended.
func (r *Replica) Serve(ctx context.Context, link Link) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(ctx, func() { link.Control().Close() })
	defer stop()
	p := &peer{
		id: link.Peer(), link: link, conn: syncproto.NewConn(link.Control()), cancel: cancel,
		since: time.Now(), announcing: newAnnouncing(), theirs: make(map[string]merkle.Hash),
	}
	p.source = transfer.NewSource(transfer.Link{
		Open: func() (io.ReadWriteCloser, error) { return link.OpenBlocks(ctx) }, RTT: link.RTT, Plain: p.here, Cancel: cancel,
	})
	defer p.conn.Close()
	hello, err := r.shakeHands(ctx, p)
	if err != nil {
		p.conn.Send(&syncproto.Bye{Reason: err.Error()})
		return err
	}
	return r.serve(ctx, p, hello)
}

// startPeerWorkers starts the goroutines of a session. They end with ctx, with the source, or when stop is closed.
func (r *Replica) startPeerWorkers(ctx context.Context, p *peer, stop <-chan struct{}) {
	for range nearStreams {
		r.loop.Go(func() { r.receiver.FetchFrom(p.source) })
	}
	r.loop.Go(func() { r.serveBlocks(ctx, p) })
	if r.o.Met != nil {
		r.loop.Go(func() { r.o.Met(ctx, p.link) })
	}
	r.loop.Go(func() { r.announceFrom(ctx, p) })
	r.loop.Go(func() { // the queue to the peer has room again
		for {
			select {
			case <-p.conn.Drained():
				r.loop.Post(func() { r.pump(p) })
			case <-stop:
				return
			}
		}
	})
}

// serve runs an accepted session: one reader of messages, some fetchers, some servers of blocks.
func (r *Replica) serve(ctx context.Context, p *peer, hello *syncproto.Hello) error {
	if err := r.loop.Do(ctx, func() { r.join(p, hello) }); err != nil {
		return nil
	}
	stop := make(chan struct{})
	// The loop starts them: once it has ended, Run waits for the workers and none may be added.
	_ = r.loop.Do(context.WithoutCancel(ctx), func() { r.startPeerWorkers(ctx, p, stop) })
	err := r.receive(ctx, p)
	close(stop)
	left := p.source.Close()
	r.loop.Post(func() { r.part(p, left, err) })
	var lied *protocolError
	if errors.As(err, &lied) {
		p.conn.Send(&syncproto.Bye{Reason: err.Error()})
		return err
	}
	var forgotten *ForgottenError
	if cause := context.Cause(ctx); errors.Is(cause, errRetry) || errors.As(cause, &forgotten) || errors.As(cause, new(*pausedError)) {
		return cause
	}
	return nil
}

// A protocolError tells what a peer did that no honest one does.
type protocolError struct {
	peer string
	err  error
}

func (e *protocolError) Error() string {
	return fmt.Sprintf("peer %s violated the protocol: %v", e.peer, e.err)
}
func (e *protocolError) Unwrap() error { return e.err }

// receive hands each message to the loop, and waits until it is taken in: a peer cannot fill the memory.
func (r *Replica) receive(ctx context.Context, p *peer) error {
	for {
		m, err := p.conn.Receive()
		if err != nil {
			if malformed(err) {
				err = &protocolError{p.id.Short(), err}
			}
			return err
		}
		if err := p.operations.deliver(ctx, r, p, m); err != nil {
			return err
		}
	}
}

func (r *Replica) serveBlocks(ctx context.Context, p *peer) {
	for {
		stream, err := p.link.AcceptBlocks(ctx)
		if err != nil {
			return
		}
		r.loop.Go(func() {
			stop := context.AfterFunc(ctx, func() { stream.Close() })
			defer stop()
			defer stream.Close()
			var err error
			in := bufio.NewReaderSize(stream, 16) // longer reads bypass the buffer
			if both := (countingStream{in, stream, &r.sentBytes}); history.IsStream(in) {
				err = r.restorer.Serve(ctx, both)
			} else {
				err = syncproto.Serve(both, blockSource{r, p})
			}
			if err != nil && ctx.Err() == nil {
				r.log.Debug("block stream ended", "peer", p.id.Short(), "cause", err)
			}
		})
	}
}

// A countingStream counts the bytes written to a block stream.
type countingStream struct {
	io.Reader
	w    io.Writer
	sent *atomic.Int64
}

func (c countingStream) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.sent.Add(int64(n))
	return n, err
}

// handshakeTime bounds the exchange of hellos.
const handshakeTime = 10 * time.Second

// shakeHands exchanges hellos, checks them, and agrees on the folder ID.
func (r *Replica) shakeHands(ctx context.Context, p *peer) (_ *syncproto.Hello, err error) {
	timer := time.AfterFunc(handshakeTime, func() { p.conn.Close() })
	defer func() {
		if !timer.Stop() && err != nil {
			err = fmt.Errorf("peer %s sent no greeting within %v: %w", p.id.Short(), handshakeTime, err)
		}
	}()
	var mine *syncproto.Hello
	doErr := r.loop.Do(ctx, func() {
		if mine = r.hello(p); r.paused != nil {
			err = r.whyPaused()
		}
	})
	if err = errors.Join(doErr, err); err != nil {
		return nil, err
	}
	if err := p.conn.Send(mine); err != nil {
		return nil, err
	}
	m, err := p.conn.Receive()
	if err != nil {
		return nil, p.greeted(err)
	}
	theirs, ok := m.(*syncproto.Hello)
	if !ok {
		return nil, p.greeted(sayBye(m, "hello"))
	}
	if err := r.checkHello(p, theirs); err != nil {
		return nil, err
	}
	return theirs, r.agreeOnFolder(ctx, p, mine, theirs)
}

// greeted tells what went wrong before the session was one.
func (p *peer) greeted(err error) error {
	if malformed(err) {
		return &protocolError{p.id.Short(), err}
	}
	return err
}

// malformed tells whether an error of a stream means that the peer sent what no honest one does.
func malformed(err error) bool {
	var long *syncproto.TooLong
	return errors.Is(err, merkle.ErrFormat) || errors.As(err, &long)
}

// A ByeError is what a peer said when it left.
type ByeError struct{ Reason string }

func (e *ByeError) Error() string { return "peer reports: " + e.Reason }

func sayBye(m syncproto.Message, wanted string) error {
	if bye, ok := m.(*syncproto.Bye); ok {
		return &ByeError{bye.Reason}
	}
	return fmt.Errorf("%T instead of %s: %w", m, wanted, merkle.ErrFormat)
}

func (r *Replica) hello(p *peer) *syncproto.Hello {
	r.catalog.WriteAheadSeen(r.knowledge())
	name := r.Name()
	m := r.folder.Marker.Folder
	h := &syncproto.Hello{
		Protocol: syncproto.Protocol, Node: r.self, Instance: r.boot, Name: name[:min(len(name), syncproto.MaxText)], Software: "resonate " + r.o.Version,
		Folder: syncproto.FolderID(m.ID), Shared: m.Shared, Highest: r.catalog.Highest(p.id),
		Members: r.known(), Horizon: r.catalog.Horizon(), Root: r.tree.Root().State, SendsOnly: r.o.Mode == Send, Lazy: r.o.Lazy, Site: r.o.Site,
		Bundles: true, History: true, MergeQueries: true, Time: time.Now().UnixMicro(),
	}
	if m.Shared {
		h.SharedAt = m.Since.Unix()
	}
	p.cut, p.first = !h.Fit(), h.Root
	return h
}

func (r *Replica) checkHello(p *peer, h *syncproto.Hello) error {
	switch {
	case h.Protocol != syncproto.Protocol:
		return fmt.Errorf("peer %s uses protocol %d, and this node %d: install the same version of resonate on both", p.id.Short(), h.Protocol, syncproto.Protocol)
	case h.Node != p.id:
		return &protocolError{p.id.Short(), errors.New("the node ID in the greeting does not match the peer's key")}
	case h.Node == r.self && h.Instance == r.boot:
		return errors.New("peer is this node itself: remove that -peer")
	case h.Node == r.self:
		return errors.New("another running instance has this node's key: a node's state was copied; start one of them with -fresh")
	}
	p.name = h.Name
	p.skew.Heard(h.Time, time.Now())
	return r.forgotten(p.id)
}

// agreeOnFolder settles under which ID the two folders are one. An ID is taken over only when both sides have said so,
// and with one peer at a time, so that nodes that all meet at once end with one ID.
func (r *Replica) agreeOnFolder(ctx context.Context, p *peer, mine, theirs *syncproto.Hello) error {
	id, err := loop.Call(ctx, r.loop, func() (reconcile.FolderID, error) { return r.proposeFolder(p, mine, theirs) })
	if err != nil {
		return err
	}
	defer r.loop.Post(func() {
		if r.adopting == p {
			r.adopting = nil
		}
	})
	if err := p.conn.Send(&syncproto.Accept{Folder: syncproto.FolderID(id)}); err != nil {
		return err
	}
	m, err := p.conn.Receive()
	if err != nil {
		return p.greeted(err)
	}
	accept, ok := m.(*syncproto.Accept)
	if !ok {
		return p.greeted(sayBye(m, "accept"))
	}
	if reconcile.FolderID(accept.Folder) != id {
		return errRetry
	}
	return r.loop.Try(ctx, func() error { return r.adoptFolder(id) })
}

func (r *Replica) proposeFolder(p *peer, mine, theirs *syncproto.Hello) (reconcile.FolderID, error) {
	now := time.Now()
	f := r.folder.Marker.Folder
	other := reconcile.Folder{ID: reconcile.FolderID(theirs.Folder), Shared: theirs.Shared, Since: time.Unix(theirs.SharedAt, 0)}
	id, ok := reconcile.JoinFolders(f, other, now)
	switch {
	case syncproto.FolderID(f.ID) != mine.Folder || f.Shared != mine.Shared:
		return id, errRetry // it changed since the hello
	case !ok:
		return id, fmt.Errorf("peer %s shares another folder (ID %.8x, here %.8x): two folders that were already shared "+
			"cannot be merged; name the right -peer, or start one of the two with -fresh in an empty directory", p.id.Short(), other.ID, f.ID)
	case f.Shared && f.ID == id:
		return id, nil
	case r.adopting != nil:
		return id, errRetry
	}
	r.adopting = p
	return id, nil
}

// adoptFolder makes an ID final. Peers that know this folder by another ID are met anew.
func (r *Replica) adoptFolder(id reconcile.FolderID) error {
	f := &r.folder.Marker.Folder
	if f.Shared && f.ID == id {
		return nil
	}
	before, changed := *f, f.ID != id
	if changed && f.Shared {
		r.log.Warn("this folder was only just shared under another ID: merging it with the peer's", "before", fmt.Sprintf("%x", f.ID), "now", fmt.Sprintf("%x", id))
	}
	f.ID, f.Shared, f.Since = id, true, time.Now()
	if err := r.folder.WriteMarker(); err != nil {
		*f = before
		r.problem(folder.MarkerPath, "cannot be written: "+err.Error(), remedyFor(err))
		return fmt.Errorf("write marker: %w", err)
	}
	r.problem(folder.MarkerPath, "", "")
	if changed {
		for _, other := range r.peers {
			other.cancel(errRetry)
		}
	}
	return nil
}

// join begins a session in the loop.
func (r *Replica) join(p *peer, h *syncproto.Hello) {
	if r.paused != nil { // since the hellos
		p.cancel(r.whyPaused())
		return
	}
	old := r.peers[p.id]
	if old != nil {
		old.cancel(errors.New("replaced by a newer session"))
		r.dropBatchesOf(old)
	}
	r.peers[p.id] = p
	r.received.Expect(p.id, nil)
	r.lingerAgain()
	p.deaf, p.bundles = h.SendsOnly, h.Bundles
	p.history = h.History
	r.inquiries.Joined(p.id, querySender(r, p, h))
	r.lazy[p.id] = h.Lazy
	if h.Highest > r.catalog.Stamps.Last() {
		r.journal.Behind(p.id, h.Highest)
	}
	r.catalog.Stamps.Above(h.Highest)
	if old == nil {
		r.journal.Emit(control.Event{Kind: control.EventPeerUp, Peer: r.journal.NodeName(p.id)})
	}
	r.log.Info("connected", "peer", p.id.Short(), "name", h.Name, "address", p.link.Addr())
	p.checkClock(r.log, time.Now())
	p.tells(h.Root, h.Members)
	p.site = h.Site
	r.placePeer(p)
	r.admit(p)
	r.tellMembers(p)
	r.tellSite(p)
	r.lookAtSites()
	// This peer has not heard of what was agreed since the hello, and it may be long until all is quiet here.
	if p.cut || p.first != r.tree.Root().State {
		r.send(p, r.rootNow())
	}
	r.membersChanged()
	r.learn(h.Members, h.Horizon, p)
	if p.root != r.tree.Root().State && !r.leavesToOthers(p) {
		r.startDiff(p)
	}
	r.retryAll()
}

// part ends a session in the loop.
func (r *Replica) part(p *peer, left []*transfer.Job, err error) {
	transfer.TakeBack(left)
	if p.prefetch != nil {
		r.endPrefetch(p.prefetch)
	}
	r.past.add(p)
	if r.peers[p.id] != p {
		return
	}
	r.parted(p)
	if r.ctx.Err() == nil {
		cause := whyParted(p.link, err)
		r.log.Info("disconnected", "peer", p.id.Short(), "name", p.name, "cause", cause)
		r.journal.Emit(control.Event{Kind: control.EventPeerDown, Peer: r.journal.NodeName(p.id), Cause: cause})
	}
}

// whyParted tells why a session has ended. err is the result of the last read. A peer that stops says so, but a killed
// one cannot.
func whyParted(l Link, err error) string {
	if err != nil && !errors.Is(err, io.EOF) {
		return err.Error()
	}
	if s, ok := l.(interface{ Err() error }); ok && s.Err() != nil {
		return s.Err().Error()
	}
	return "the connection is lost"
}

// parted forgets a peer: what it has announced is not waited for any more.
func (r *Replica) parted(p *peer) {
	delete(r.peers, p.id)
	r.inquiries.Parted(p.id)
	r.received.Expect(p.id, nil)
	r.bases.SetKnownToPeers()
	r.lookAtSites()
	r.dropBatchesOf(p)
	for path, queue := range r.paths.queues() {
		for _, in := range queue {
			in.acks = dropAcks(in.acks, p)
		}
		r.resume(path)
	}
}

func dropAcks(acks []ack, p *peer) []ack {
	kept := acks[:0]
	for _, a := range acks {
		if a.to != p {
			kept = append(kept, a)
		}
	}
	return kept
}

// retryAll retries all versions that wait for their time: a peer may now have what they lack.
func (r *Replica) retryAll() {
	for path, queue := range r.paths.queues() {
		for _, in := range queue {
			in.after = time.Time{}
		}
		r.resume(path)
	}
}

// endPeers ends all sessions when Run does.
func (r *Replica) endPeers() {
	for _, p := range r.peers {
		p.cancel(ErrStopped)
		if p.prefetch != nil {
			r.endPrefetch(p.prefetch)
		}
	}
	r.receiver.Close()
}

func (t *traffic) add(p *peer) {
	c := p.conn.Counts()
	t.MessagesSent += c.MessagesSent
	t.MessagesReceived += c.MessagesReceived
	t.BytesSent += c.BytesSent
	t.BytesReceived += c.BytesReceived
	sent, received := p.link.Keepalives()
	t.keepSent += sent
	t.keepReceived += received
}
