package lockservice

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
	"resonate/pkg/timers"
)

// This file has the link to each connected member: its streams, the format of the frames, and the dispatch of those
// that arrive. A frame may be dropped at any time, so each sender repeats what must arrive. The package comment has the
// way of a request.

// A Kind says what a stream between two members is for.
type Kind uint8

// The kinds of streams.
const (
	Locks Kind = iota // lock requests to the leader, and its messages
	Log               // Raft traffic between voters
)

// An Opener opens a stream to a member. Closing the stream or the peer session must interrupt its reads and writes.
type Opener func(ctx context.Context, kind Kind) (io.ReadWriteCloser, error)

// A link is the connection to one member. This node sends on a stream that it opened, and receives on one that the
// member opened.
type link struct {
	id        locking.NodeID
	open      Opener
	out       chan []byte // encoded frames that wait to be sent
	announced memberState // the state that the member last announced; guarded by the lock service's mutex
	epoch     uint64      // this node's lock session as last announced; guarded by the lock service's mutex

	// These are also guarded by the lock service's mutex.
	copied quorum.Copy  // the latest copy of the table that was sent, without its state
	stored quorum.LogID // the last copy that came with this node's vote and that the member has stored
	// vouches has the nodes that, as the member last said, this node need not wait for when it recovers the table after
	// a restore from a backup (frameVouch).
	vouches   []locking.NodeID
	nextOffer time.Duration // the earliest time at which passVote may offer it the vote again
}

// memberState is the state that a node announces about itself.
type memberState struct {
	quorum.TableState
	leads   bool // it is the table's leader
	mobile  bool // it is often offline
	witness bool // it only votes
	leaving bool // it is about to stop or pause
}

// flags returns the fields in the first byte of a frameMemberState, lowest bit first. The fourth bit is no longer used.
func (s *memberState) flags() []*bool {
	return []*bool{&s.leads, &s.mobile, &s.witness, new(bool), &s.leaving}
}

// A frame is the length of the rest (4 bytes, big-endian), a kind (1 byte) and the content. Unknown kinds are skipped.
const (
	frameMemberState byte = 1 // flags (1 byte), then a quorum.TableState
	frameMessage     byte = 2
	frameAsk         byte = 3 // number (8 bytes); scope kind (1 byte) and path, or 0 and a request ID
	frameClaims      byte = 4 // number (8 bytes), why the request has ended (1 byte), then claims
	frameCarry       byte = 5 // to a relay: a message for the leader
	frameRelayed     byte = 6 // from a relay: the sender (16 bytes), the message
	frameReturn      byte = 7 // to a relay: the recipient (16 bytes), the leader's message
	frameHandBack    byte = 8 // a request ID: asks the holder to release that lock
	frameHanding     byte = 9 // a request ID: the holder confirms that it is releasing it

	framePass   byte = 10 // to a relay: recipient (16 bytes), kind (1 byte), content of a frame for another node
	framePassed byte = 11 // from a relay: sender (16 bytes), kind, content

	frameProcess byte = 12 // the node's process identity as text; see ownProcess

	frameSubscribe byte = 13 // subscribes to events: number (8 bytes), where to start (1 byte), a log position
	frameNews      byte = 14 // number (8 bytes), a report

	frameCopy   byte = 15 // a copy of the table: its long-lived locks, or all of it to hand over the vote
	frameStored byte = 16 // confirms that the copy for a hand-over of the vote is on disk: its ID
	frameVouch  byte = 17 // nodes (16 bytes each) that a node restored from a backup need not wait for

	frameOwner byte = 18 // the node's session epoch (8 bytes), the identity of the process that owns it

	frameRetire  byte = 19 // the requester (16 bytes), the node that it is about to remove from the members (16 bytes)
	frameRetired byte = 20 // from the leader: a node (16 bytes) whose removal need not wait any longer

	// Kind 21 is no longer used.

	frameRouted byte = 22 // between relays: sender and recipient (16 bytes each), hops left (1 byte), kind, content

	maxFrame = locking.MaxMessage + 1 + uint32(len(locking.NodeID{}))
	maxOut   = 256 // length of the send queue; further frames are dropped, and resent later
)

// send queues a frame. If the queue is full, it drops the frame and returns false.
func (l *link) send(kind byte, content []byte) bool { return trySend(l.out, frameOf(kind, content)) }

// linkTo returns the link to a member, or nil. The caller does not hold the mutex.
func (d *Service) linkTo(id locking.NodeID) *link {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.links[id]
}

// Alone reports whether no member is connected.
func (d *Service) Alone() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.links) == 0
}

func frameOf(kind byte, content []byte) []byte {
	f := make([]byte, 0, 5+len(content))
	f = binary.BigEndian.AppendUint32(f, uint32(1+len(content)))
	return append(append(f, kind), content...)
}

// firstRetry and lastRetry bound the exponential backoff for reopening a stream. It starts short because a peer that
// has just connected may not serve locks yet, and changes wait until both nodes have announced their tables.
const (
	firstRetry = 10 * time.Millisecond
	lastRetry  = time.Second
)

// ServePeer maintains a link to a member until ctx, the context of the peer session, ends.
func (d *Service) ServePeer(ctx context.Context, id locking.NodeID, open Opener) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()
	l := &link{id: id, open: open, out: make(chan []byte, maxOut)}
	d.mu.Lock()
	l.announced = d.earlyStates[id]
	delete(d.earlyStates, id)
	d.links[id] = l
	rerouted := d.updateRoute()
	d.mu.Unlock()
	defer d.removeLink(l)
	if rerouted {
		d.announceAll()
	}
	var retry timers.Backoff
	for ctx.Err() == nil {
		if err := d.writeFrames(ctx, l); err != nil && ctx.Err() == nil {
			d.log.Debug("cannot send a lock message to a member", "peer", nameOf(id), "cause", err)
		}
		timers.Sleep(ctx, retry.Next(firstRetry, lastRetry))
	}
}

// removeLink removes a link, unless another has replaced it.
func (d *Service) removeLink(l *link) {
	d.mu.Lock()
	if d.links[l.id] == l {
		delete(d.links, l.id)
		if delete(d.absentVoters, l.id); l.announced.Voter {
			d.absentVoters[l.id] = l.announced.Table
		}
		d.disconnected[l.id] = &disconnected{process: d.processes[l.id], since: d.now()}
	}
	delete(d.earlyStates, l.id)
	d.mu.Unlock()
	d.statusChanged()
}

// writeFrames opens a stream and writes the link's frames to it, until that fails or ctx ends.
func (d *Service) writeFrames(ctx context.Context, l *link) error {
	s, err := l.open(ctx, Locks)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	defer s.Close()
	if _, err := s.Write(frameOf(frameProcess, []byte(ownProcess()))); err != nil {
		return err
	}
	d.announceTo(l)
	d.wake()
	for {
		select {
		case <-ctx.Done():
			return nil
		case f := <-l.out:
			if _, err := s.Write(f); err != nil {
				return err
			}
		}
	}
}

// Accept serves a stream that a member has opened, until the stream ends. A Raft stream is passed to the quorum, and
// Accept returns at once.
func (d *Service) Accept(ctx context.Context, id locking.NodeID, kind Kind, s io.ReadWriteCloser) error {
	if kind == Log {
		if err := d.quorum.Accept(nameOf(id), s); err != nil {
			s.Close()
			return err
		}
		return nil
	}
	defer s.Close()
	defer context.AfterFunc(ctx, func() { s.Close() })()
	defer context.AfterFunc(d.ctx, func() { s.Close() })()
	d.mu.Lock()
	delete(d.disconnected, id) // the node is alive, and may be another process now
	delete(d.processes, id)
	d.mu.Unlock()
	return d.readFrames(id, s)
}

// readFrames reads and handles a member's frames.
func (d *Service) readFrames(id locking.NodeID, s io.Reader) error {
	r := bufio.NewReader(s)
	var head [5]byte
	for {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return ended(err)
		}
		n := binary.BigEndian.Uint32(head[:])
		if n == 0 || n > maxFrame && (head[4] != frameCopy || n > 1+quorum.MaxCopy) {
			return fmt.Errorf("peer %s: lock frame of %d bytes: %w", nameOf(id), n, locking.ErrFormat)
		}
		content, err := readContent(r, int(n-1))
		if err != nil {
			return ended(err)
		}
		if handle := handlers[head[4]]; handle != nil {
			if err := handle(d, id, content); err != nil {
				return fmt.Errorf("peer %s: %w", nameOf(id), err)
			}
		}
	}
}

// readContent reads n bytes. Beyond the size of an ordinary frame, it allocates memory only as data arrives.
func readContent(r io.Reader, n int) (content []byte, err error) {
	for len(content) < n && err == nil {
		have := len(content)
		content = append(content, make([]byte, min(n-have, int(maxFrame)))...)
		_, err = io.ReadFull(r, content[have:])
	}
	return content, err
}

// ended returns err, or nil if err only means that the stream has ended.
func ended(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// handlers has the method that handles each kind of frame from a member.
var handlers = map[byte]func(*Service, locking.NodeID, []byte) error{
	frameMemberState: (*Service).handleMemberState,
	frameMessage:     (*Service).handleMessage,
	frameAsk:         (*Service).handleQuery,
	frameClaims:      (*Service).handleClaims,
	frameCarry:       (*Service).handleCarry,
	frameRelayed:     (*Service).handleRelayed,
	frameReturn:      (*Service).handleReturn,
	frameHandBack:    (*Service).handleHandBack,
	frameHanding:     (*Service).handleHanding,
	framePass:        (*Service).handlePass,
	framePassed:      (*Service).handlePassed,
	frameProcess:     (*Service).setProcess,
	frameOwner:       (*Service).handleOwner,
	frameSubscribe:   func(d *Service, id locking.NodeID, content []byte) error { return d.handleSubscribe(id, id, content) },
	frameNews:        (*Service).handleNews,
	frameCopy:        (*Service).handleCopy,
	frameStored:      (*Service).offerStored,
	frameVouch:       (*Service).handleVouch,
	frameRetire:      (*Service).handleRetire,
	frameRetired:     (*Service).handleRetired,
	frameRouted:      (*Service).handleRouted,
}

// handleMessage handles a holder's message if this node is the leader, and otherwise a message from the leader.
func (d *Service) handleMessage(id locking.NodeID, content []byte) error {
	m, err := locking.DecodeMessage(content)
	if err != nil {
		return err
	}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.wake()
	switch {
	case d.server != nil:
		d.toServer(now, id, m)
	case d.isTowardsLeader(id):
		if a, ok := m.(*locking.Answer); ok {
			d.lastIndex = max(d.lastIndex, a.Index)
		}
		d.toHolder(now, m)
	} // in any other case, the sender is mistaken about who leads
	return nil
}

// toServer passes another node's message to this node's server. The caller holds the mutex.
//
// Before the first such message, the table is durably marked as shared. A table without that mark is discarded as soon
// as its node learns of a shared one, which would drop the other node's locks.
func (d *Service) toServer(now time.Duration, id locking.NodeID, m locking.Message) {
	if d.shared {
		d.server.Receive(now, id, m)
		return
	}
	if len(d.deferred) < maxDeferred { // the holder resends a request that is dropped here
		d.deferred = append(d.deferred, request{id, m})
	}
	d.share()
}

// A request is a message from a node's holder to this node as the leader.
type request struct {
	from    locking.NodeID
	message locking.Message
}

// maxDeferred is how many requests of other nodes can wait while the leader records on disk that its table is shared
// with them.
const maxDeferred = 64

// share records in the background that other nodes use the table, and then handles the requests that have waited for
// that. The caller holds the mutex.
func (d *Service) share() {
	if d.sharing || d.closed {
		return
	}
	d.sharing = true
	d.wg.Go(func() {
		err := d.quorum.Share()
		d.mu.Lock()
		d.sharing, d.shared = false, err == nil
		now, messages := d.now(), d.deferred
		d.deferred = nil
		for _, l := range messages {
			if err == nil && d.server != nil {
				d.server.Receive(now, l.from, l.message)
			}
		}
		d.mu.Unlock()
		d.wake()
		if err != nil {
			d.log.Warn("cannot save state, so no locks are granted to other nodes", "cause", err)
		}
	})
}

// leader returns the link to the leader of this node's table, or nil if none is known. The caller holds the mutex.
func (d *Service) leader() *link {
	// What Raft knows is more current than the members' announcements, unless the leader has removed this node.
	if d.status.Role == quorum.Voter && !d.isLeftOut(d.status) {
		return d.links[nodeOf(d.status.Leader)]
	}
	var latest *link // a frozen leader still claims to lead, but its successor has the longer log
	for _, l := range d.links {
		leads := l.announced.leads && l.announced.Table == d.status.Table && l.announced.Table != (quorum.TableID{})
		if leads && (latest == nil || l.announced.Index > latest.announced.Index) {
			latest = l
		}
	}
	return latest
}

// ErrEnded is returned after this node's lock service has shut down.
var ErrEnded = errors.New("this node is stopping")
