package quorum

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"resonate/pkg/timers"
)

// This file is the sending side of the transport that carries Raft's requests between voters. serve.go is the receiving
// side, election.go has the votes, and message.go the format.
//
// A stream begins with a greeting in each direction, and then carries one request and its answer at a time. The
// greeting names the table and the sender's log, and the furthest mark that the sender has seen of the receiver's log.
// A log that is behind that mark is an old copy: its instance stops before it answers any request on the stream.
//
// The transport skips the heartbeats that a follower does not need yet (heartbeatlease.go).

// A pace is a set of timeouts and intervals. The program uses lan, and tests may use another.
type pace struct {
	raft      time.Duration // Raft's heartbeat, election and lease timeout
	beat      time.Duration // heartbeat interval while the log is active
	idle      time.Duration // heartbeat interval while it is idle
	activeFor time.Duration // how long the log counts as active after its last entry
	short     time.Duration // timeout for an answer that needs at most one disk write
	long      time.Duration // timeout for an answer that may need many
	commit    time.Duration // delay before followers learn of a commit, if no entry follows
	retry     time.Duration // first retry interval after a disk failure
}

// lan is the pace for nodes whose round trip is far below half a second. Raft waits up to twice its timeout, and two
// such waits in a row have to stay below 5 s.
var lan = pace{
	raft: 1200 * time.Millisecond, beat: 250 * time.Millisecond, idle: 20 * time.Second, activeFor: 10 * time.Second,
	short: 2 * time.Second, long: 10 * time.Second, commit: 5 * time.Second, retry: time.Second,
}

// transport carries Raft's requests between this node and the other voters. A stream carries one request at a time, so
// each peer has a few streams in each direction. The peer's identity comes from dialing or accepting the stream, never
// from its messages.
type transport struct {
	node  NodeID
	table TableID
	log   LogID
	pace  pace
	dial  func(context.Context, NodeID) (io.ReadWriteCloser, error)
	host  *instance

	requests chan raft.RPC
	lease    heartbeatLease
	aligner  heartbeatAligner
	ballot   ballot
	active   atomic.Int64 // when the log was last active, in Unix nanoseconds
	asking   atomic.Bool  // a sendAliveProbe is in progress

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	peers   map[NodeID]*peer
	streams map[io.Closer]struct{} // all open streams
}

var (
	_ raft.Transport   = (*transport)(nil)
	_ raft.WithPreVote = (*transport)(nil)
	_ raft.WithClose   = (*transport)(nil)
)

func newTransport(c *Config, p pace, r *record, h *instance) *transport {
	t := &transport{
		node: c.Node, table: r.table, log: r.log, pace: p, dial: c.Dial, host: h,
		requests: make(chan raft.RPC), lease: heartbeatLease{usual: p.raft, setTimeout: h.setTimeout}, aligner: heartbeatAligner{every: p.raft / 2, sendNow: h.sendHeartbeats},
		peers: make(map[NodeID]*peer), streams: make(map[io.Closer]struct{}),
	}
	for id, k := range r.marks {
		t.peers[id] = newPeer(id)
		t.peers[id].log, t.peers[id].mark = k.log, k.mark
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.markActive()
	return t
}

// closeTimeout is how long Close waits for its goroutines. The streams of an unresponsive peer end only with its
// session.
const closeTimeout = time.Second

// Close closes all streams. Nothing that Raft does afterwards reaches another node.
func (t *transport) Close() error {
	t.cancel()
	t.lease.stop()
	t.mu.Lock()
	for s := range t.streams {
		s.Close()
	}
	t.mu.Unlock()
	gone := make(chan struct{})
	go func() {
		t.wg.Wait()
		close(gone)
	}()
	select {
	case <-gone:
	case <-time.After(closeTimeout):
	}
	return nil
}

// spawn runs f in a goroutine that Close waits for. It returns false if the transport is closed.
func (t *transport) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return false
	}
	t.wg.Go(f)
	return true
}

// track registers a stream for Close. If the transport is already closed, it closes the stream and returns false.
func (t *transport) track(s io.Closer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		s.Close()
		return false
	}
	t.streams[s] = struct{}{}
	return true
}

func (t *transport) drop(s io.Closer) {
	s.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.streams, s)
}

// marks returns the ID of each other node's log, and the furthest position seen of it.
func (t *transport) marks() map[NodeID]peerLog {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make(map[NodeID]peerLog, len(t.peers))
	for id, p := range t.peers {
		if log, m := p.seen(); log != (LogID{}) && len(out) < maxMarks {
			out[id] = peerLog{log, m}
		}
	}
	return out
}

func (t *transport) peer(id NodeID) *peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil {
		p = newPeer(id)
		t.peers[id] = p
	}
	return p
}

// markActive records that the log is in use now, so that heartbeats are frequent for a while.
func (t *transport) markActive() { t.active.Store(time.Now().UnixNano()) }

// interval returns the current heartbeat interval.
func (t *transport) interval() time.Duration {
	if time.Since(time.Unix(0, t.active.Load())) < t.pace.activeFor {
		return t.pace.beat
	}
	return t.pace.idle
}

// probeLeader asks the leader for a heartbeat, and stops presuming it alive unless one arrives soon.
func (t *transport) probeLeader() {
	t.markActive()
	if leader := t.lease.limit(t.pace.raft / 2); leader != nil {
		t.sendAliveProbe(leader.id)
	}
}

// suspect makes all voters ask the leader for a heartbeat. A new leader can be elected only if they, too, stop
// presuming the old one alive.
func (t *transport) suspect() {
	t.markActive()
	if t.lease.limit(t.pace.raft/2) != nil {
		t.sendAliveProbe(without(t.host.voters(), t.node)...)
	}
}

// sendAliveProbe tells nodes that this node doubts that the leader is alive, unless that is already in progress. A live
// leader responds with heartbeats.
func (t *transport) sendAliveProbe(nodes ...NodeID) {
	if !t.asking.CompareAndSwap(false, true) {
		return
	}
	if !t.spawn(func() {
		defer t.asking.Store(false)
		var wg sync.WaitGroup
		for _, id := range nodes {
			wg.Go(func() { t.call(t.peer(id), &request{kind: kindAlive}, nil, t.pace.short) })
		}
		wg.Wait()
	}) {
		t.asking.Store(false)
	}
}

// forceHeartbeats makes sure that the next heartbeat to every peer is really sent.
func (t *transport) forceHeartbeats() {
	t.markActive()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.forceHeartbeat()
	}
}

// closeIdleStreams closes the idle streams after this node lost the leadership, so that its followers notice at once
// that the promised heartbeats will not come.
func (t *transport) closeIdleStreams() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.forceHeartbeat()
		for _, l := range p.takeAll() {
			l.Close()
			delete(t.streams, l)
		}
	}
}

func (t *transport) Consumer() <-chan raft.RPC              { return t.requests }
func (t *transport) LocalAddr() raft.ServerAddress          { return raft.ServerAddress(t.log.String()) }
func (t *transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler ignores the handler, as raft.Transport allows. The handler would run beside Raft's loop without a
// lock, and could overwrite the term of an election with an older one.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

func (t *transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }

// AppendEntriesPipeline is not supported: a lock table has few entries, and they are batched earlier.
func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *transport) header(id NodeID, log LogID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(log.String())}
}

// AppendEntries implements raft.Transport. It splits many entries into several messages. It answers a request without
// entries by itself if the follower has recently acknowledged all that the request says.
func (t *transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.ctx.Err() != nil {
		return raft.ErrTransportShutdown
	}
	p := t.peer(NodeID(id))
	entries := args.Entries
	q := &request{kind: kindAppend, term: args.Term, index: args.PrevLogEntry, logTerm: args.PrevLogTerm, commit: args.LeaderCommitIndex}
	if len(entries) > 0 {
		t.markActive()
	} else if !q.heartbeat() && p.skippableFor(q, t.interval()) > 0 || t.delayIdleHeartbeat(p, q) {
		*resp = raft.AppendEntriesResponse{Term: q.term, LastLog: q.index, Success: true}
		return nil
	}
	for {
		q.entries, entries = splitEntries(entries)
		send, maxWait := t.callWithRetry, t.pace.long
		if q.heartbeat() {
			send, maxWait = t.call, t.pace.short
			q.next = uint64(t.interval().Milliseconds())
		}
		began := time.Now()
		a, err := send(p, q, nil, maxWait)
		if err != nil {
			p.forceHeartbeat()
			return err
		}
		*resp = raft.AppendEntriesResponse{Term: a.term, LastLog: a.lastIndex, Success: a.granted, NoRetryBackoff: a.noBackoff}
		if !a.granted {
			p.forceHeartbeat()
			return nil
		}
		p.noteAcknowledged(q, began)
		if len(entries) == 0 {
			t.delayIdleHeartbeat(p, q)
			return nil
		}
		last := q.entries[len(q.entries)-1]
		q.index, q.logTerm = last.Index, last.Term
	}
}

// splitEntries splits off as many entries as fit in one message.
func splitEntries(entries []*raft.Log) (first, rest []*raft.Log) {
	size := 0
	for n, e := range entries {
		if size += len(e.Data); n == maxEntries || n > 0 && size > maxPart {
			return entries[:n], entries[n:]
		}
	}
	return entries, nil
}

func (t *transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	q := &request{
		kind: kindSnapshot, term: args.Term, index: args.LastLogIndex, logTerm: args.LastLogTerm,
		config: args.Configuration, configIndex: args.ConfigurationIndex, size: uint64(args.Size),
	}
	maxWait := t.pace.long + time.Duration(args.Size/(256<<10))*time.Second // assumes at least 256 KiB/s
	snapshot, err := io.ReadAll(io.LimitReader(data, args.Size))
	if err != nil {
		return err
	}
	a, err := t.callWithRetry(t.peer(NodeID(id)), q, snapshot, maxWait)
	*resp = raft.InstallSnapshotResponse{Term: a.term, Success: a.granted}
	return err
}

func (t *transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	_, err := t.call(t.peer(NodeID(id)), &request{kind: kindNow}, nil, t.pace.short)
	return err
}

// callWithRetry repeats call until the peer answers or no longer needs the request. After a failure, Raft would retry
// only with the next entry, and after a pause of up to ten seconds. But a returning voter may be needed at once.
func (t *transport) callWithRetry(p *peer, q *request, data []byte, maxWait time.Duration) (answer, error) {
	for {
		a, err := t.call(p, q, data, maxWait)
		if err == nil {
			return a, nil
		}
		p.forceHeartbeat()
		if timers.Sleep(t.ctx, t.pace.raft/2) != nil || !t.host.replicates(p.id, q.term) {
			return answer{}, err
		}
	}
}

// call sends a request and returns the answer, or fails after the timeout. If a reused stream turns out to be closed,
// it opens a new one.
func (t *transport) call(p *peer, q *request, data []byte, maxWait time.Duration) (answer, error) {
	ctx, cancel := context.WithTimeout(t.ctx, maxWait)
	defer cancel()
	var a answer // valid when done has its value
	var current atomic.Pointer[outboundStream]
	use := func(l *outboundStream) (err error) {
		current.Store(l)
		if a, err = l.exchange(q, data); err != nil {
			t.drop(l)
		} else {
			p.put(t, l)
		}
		return err
	}
	work := func() error {
		if l := p.take(); l != nil {
			if err := use(l); err == nil || ctx.Err() != nil {
				return err
			}
		}
		l, err := t.open(ctx, p)
		if err != nil {
			return err
		}
		return use(l)
	}
	done := make(chan error, 1)
	if !t.spawn(func() { done <- work() }) {
		return answer{}, raft.ErrTransportShutdown
	}
	select {
	case err := <-done:
		return t.checkAnswer(p, q, a, err)
	case <-ctx.Done():
		if l := current.Load(); l != nil {
			l.Close()
		}
		return answer{}, fmt.Errorf("node %s does not respond", p.id)
	}
}

// checkAnswer turns a refusal into an error, and otherwise records what the answer shows about the peer's log.
func (t *transport) checkAnswer(p *peer, q *request, a answer, err error) (answer, error) {
	if err != nil {
		return answer{}, fmt.Errorf("ask node %s: %w", p.id, err)
	}
	if a.reason != "" {
		return answer{}, fmt.Errorf("node %s refuses: %s", p.id, a.reason)
	}
	p.noteAnswer(q, a)
	return a, nil
}

// outboundStream is a stream that this side opened.
type outboundStream struct {
	io.ReadWriteCloser
	r *bufio.Reader
}

// exchange sends a request, and data after it if there is any, and reads the answer.
func (l *outboundStream) exchange(q *request, data []byte) (answer, error) {
	if err := writeFrame(l, q.encode()); err != nil {
		return answer{}, err
	}
	if len(data) > 0 {
		if _, err := l.Write(data); err != nil {
			return answer{}, err
		}
	}
	b, err := readFrame(l.r, maxAnswer)
	if err != nil {
		return answer{}, err
	}
	return decodeAnswer(b)
}

// open opens a stream to a peer, and exchanges greetings.
func (t *transport) open(ctx context.Context, p *peer) (*outboundStream, error) {
	s, err := t.dial(ctx, p.id)
	if err != nil {
		return nil, err
	}
	l := &outboundStream{s, bufio.NewReader(s)}
	if !t.track(l) {
		return nil, raft.ErrTransportShutdown
	}
	defer context.AfterFunc(ctx, func() { l.Close() })()
	if err := t.greet(p, l); err != nil {
		t.drop(l)
		return nil, err
	}
	return l, nil
}

func (t *transport) greet(p *peer, l *outboundStream) error {
	own := greeting{table: t.table, log: t.log}
	own.seenLog, own.seen = p.seen()
	if err := writeFrame(l, own.encode()); err != nil {
		return err
	}
	b, err := readFrame(l.r, maxGreeting)
	if err != nil {
		return err
	}
	g, err := decodeGreeting(b)
	switch {
	case err != nil:
		return err
	case g.removed:
		t.host.finish(stopRemoved)
		return errors.New(g.refusal)
	case g.refusal != "":
		return errors.New(g.refusal)
	}
	return t.checkGreeting(p, &g)
}

// checkGreeting checks the first message of a peer on a stream: it must be about the same table, and must not show that
// this log is an old copy.
func (t *transport) checkGreeting(p *peer, g *greeting) error {
	if g.table != t.table {
		return fmt.Errorf("its table is %s, this node's is %s", g.table, t.table)
	}
	if g.seenLog == t.log && t.host.mark().behind(g.seen) {
		t.host.finish(stopOldCopy)
		return errors.New("this node's lock log is an old copy")
	}
	p.setLog(g.log)
	return nil
}
