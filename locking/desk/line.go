package desk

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
)

// A Kind says what a stream between two members is for.
type Kind uint8

// The kinds of streams.
const (
	Locks Kind = iota // what is asked of the leader, and told by it
	Log               // of the voters
)

// Opener opens a stream to a member. Closing the stream ends what reads or writes it, and so does the end of the session.
type Opener func(ctx context.Context, kind Kind) (io.ReadWriteCloser, error)

// A line leads to one member: what is sent goes over a stream that this node has opened, what comes over one that the other has.
type line struct {
	id    locking.NodeID
	open  Opener
	out   chan []byte // frames
	place standing    // what the other tells of itself; of the desk's mutex
	epoch uint64      // of this node's session, as the other was last told; of the desk's mutex

	// Of the desk's mutex, too.
	copied    quorum.Copy      // the latest that was sent, without its state
	stored    quorum.LogID     // the latest offer of the vote that the other has stored
	vouches   []locking.NodeID // of its last frameVouch
	nextOffer time.Duration    // see passVote
}

// standing is what a node tells of itself.
type standing struct {
	quorum.Standing
	leads    bool // it leads the table
	mobile   bool // it goes away
	witness  bool // it is there to vote
	inherits bool // it stores copies of the table, and takes a vote that is handed over
	leaving  bool // it is about to stop or pause
}

// Frames: length (4 bytes, big-endian) of what follows, kind (1 byte), content. Kinds that are not known are skipped.
const (
	frameStanding byte = 1 // flags (1 byte), then the standing
	frameMessage  byte = 2
	frameAsk      byte = 3 // number (8 bytes), kind of a scope (1 byte), its path; or 0 and the ID of a request
	frameClaims   byte = 4 // number (8 bytes), fate of the request (1 byte), then claims
	frameCarry    byte = 5 // a message for the leader, from a node that has no line to it
	frameCarried  byte = 6 // its node (16 bytes), the message: from who carries it
	frameReturn   byte = 7 // the node that it is for (16 bytes), a message of the leader's: to who carries it
	frameHandBack byte = 8 // ID of a request: who holds that is to let it go
	frameHanding  byte = 9 // the same: its holder sees to that

	framePass   byte = 10 // the node that it is for (16 bytes), kind (1 byte), content of one of the last two, or of frameNews: to who may have a line there
	framePassed byte = 11 // the node that it is of (16 bytes), the same

	frameProcess byte = 12 // which process the node is: text, see ownProcess

	frameHear byte = 13 // number (8 bytes), what is to be told first (1 byte), a place: news are wanted
	frameNews byte = 14 // number (8 bytes), a report

	frameCopy   byte = 15 // a copy of the table: an extract, or an offer of the vote
	frameStored byte = 16 // ID of an offer: it is on the disk
	frameVouch  byte = 17 // nodes (16 bytes each) that a restored node need not wait for

	frameOwner byte = 18 // epoch of the node's session (8 bytes), then which process owns it

	flagLeads    = 1
	flagMobile   = 2
	flagWitness  = 4
	flagInherits = 8
	flagLeaving  = 16

	maxFrame = locking.MaxMessage + 1 + uint32(len(locking.NodeID{}))
	maxOut   = 256 // frames that wait to be sent: what is beyond is lost, and said again
)

// send queues a frame, or loses it and returns false.
func (l *line) send(kind byte, content []byte) bool {
	select {
	case l.out <- frameOf(kind, content):
		return true
	default:
		return false
	}
}

func frameOf(kind byte, content []byte) []byte {
	f := make([]byte, 0, 5+len(content))
	f = binary.BigEndian.AppendUint32(f, uint32(1+len(content)))
	return append(append(f, kind), content...)
}

// firstRetry and lastRetry are how long to wait before a stream is opened again; each time twice as long. Where two nodes have just met, one of them may not
// serve locks yet, and until they have said what tables they have, changes wait.
const (
	firstRetry = 10 * time.Millisecond
	lastRetry  = time.Second
)

// Meet keeps up a line to a member while a session with it lasts, which ctx tells.
func (d *Desk) Meet(ctx context.Context, id locking.NodeID, open Opener) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()
	l := &line{id: id, open: open, out: make(chan []byte, maxOut)}
	d.mu.Lock()
	l.place = d.early[id]
	delete(d.early, id)
	d.lines[id] = l
	d.mu.Unlock()
	defer d.part(l)
	for retry := firstRetry; ctx.Err() == nil; retry = min(2*retry, lastRetry) {
		if err := d.speak(ctx, l); err != nil && ctx.Err() == nil {
			d.log.Debug("nothing can be said to a member about locks", "peer", nameOf(id), "cause", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(retry):
		}
	}
}

// part forgets a line, unless another has taken its place.
func (d *Desk) part(l *line) {
	d.mu.Lock()
	if d.lines[l.id] == l {
		delete(d.lines, l.id)
		if delete(d.missed, l.id); l.place.Voter {
			d.missed[l.id] = l.place.Table
		}
		d.fallsSilent(l.id)
	}
	delete(d.early, l.id)
	d.mu.Unlock()
	d.standsOtherwise()
}

// speak writes frames to a stream of its own until that ends.
func (d *Desk) speak(ctx context.Context, l *line) error {
	s, err := l.open(ctx, Locks)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	defer s.Close()
	if _, err := s.Write(tellProcess()); err != nil {
		return err
	}
	d.tellStanding(l)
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

// Accept takes in a stream that a member has opened, and returns when it has ended; one of the log it hands on.
func (d *Desk) Accept(ctx context.Context, id locking.NodeID, kind Kind, s io.ReadWriteCloser) error {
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
	d.comes(id)
	d.mu.Unlock()
	return d.listen(id, s)
}

// listen takes in the frames of a member.
func (d *Desk) listen(id locking.NodeID, s io.Reader) error {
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
		if err := d.frame(id, head[4], content); err != nil {
			return fmt.Errorf("peer %s: %w", nameOf(id), err)
		}
	}
}

// readContent reads n bytes. Beyond the size of an ordinary frame, it takes memory only for what has come.
func readContent(r io.Reader, n int) (content []byte, err error) {
	for len(content) < n && err == nil {
		have := len(content)
		content = append(content, make([]byte, min(n-have, int(maxFrame)))...)
		_, err = io.ReadFull(r, content[have:])
	}
	return content, err
}

// ended tells why no frame came; nothing, where the stream has ended.
func ended(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// frame takes in one frame.
func (d *Desk) frame(id locking.NodeID, kind byte, content []byte) error {
	switch kind {
	case frameStanding:
		return d.standingOf(id, content)
	case frameMessage:
		m, err := locking.DecodeMessage(content)
		if err != nil {
			return err
		}
		d.message(id, m)
	case frameAsk:
		return d.askedFor(id, content)
	case frameClaims:
		return d.claimsCame(id, content)
	case frameCarry:
		return d.carry(id, content)
	case frameCarried:
		return d.carried(id, content)
	case frameReturn:
		return d.returned(id, content)
	case frameHandBack:
		return d.toHandBack(id, content)
	case frameHanding:
		return d.handedBack(content)
	case framePass:
		return d.pass(id, content)
	case framePassed:
		return d.passed(id, content)
	case frameProcess:
		d.isProcess(id, content)
	case frameOwner:
		return d.ownerCame(id, content)
	case frameHear:
		return d.wantsNews(id, id, content)
	case frameNews:
		return d.newsCame(id, content)
	case frameCopy:
		return d.copyCame(id, content)
	case frameStored:
		return d.offerStored(id, content)
	case frameVouch:
		return d.vouched(id, content)
	}
	return nil
}

// message takes in what a member's holder says, where this node leads, or what the leader says.
func (d *Desk) message(id locking.NodeID, m locking.Message) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.wake()
	switch {
	case d.keeper != nil:
		d.said(now, id, m)
	case d.speaksFor(id):
		if a, ok := m.(*locking.Answer); ok {
			d.lastIndex = max(d.lastIndex, a.Index)
		}
		d.holder.Receive(now, m)
	} // else it is of one that thinks that this node leads, or that it does itself
}

// said takes in what a node's holder says, where this node leads. The caller holds the mutex.
func (d *Desk) said(now time.Duration, id locking.NodeID, m locking.Message) {
	if d.shared {
		d.keeper.Receive(now, id, m)
		return
	}
	if len(d.unheard) < maxUnheard { // else it is said again
		d.unheard = append(d.unheard, letter{id, m})
	}
	d.share()
}

// A letter is what a node's holder has said to this one, which leads.
type letter struct {
	from    locking.NodeID
	message locking.Message
}

// maxUnheard is how many letters wait until it is written down that others use the table.
const maxUnheard = 64

// share notes that others use the table. The caller holds the mutex.
func (d *Desk) share() {
	if d.sharing || d.closed {
		return
	}
	d.sharing = true
	d.wg.Go(func() {
		err := d.quorum.Share()
		d.mu.Lock()
		d.sharing, d.shared = false, err == nil
		now, letters := d.now(), d.unheard
		d.unheard = nil
		for _, l := range letters {
			if err == nil && d.keeper != nil {
				d.keeper.Receive(now, l.from, l.message)
			}
		}
		d.mu.Unlock()
		d.wake()
		if err != nil {
			d.log.Warn("no other node is granted a lock: it cannot be written down", "cause", err)
		}
	})
}

// leader returns the line to the member that leads this node's table; nil: none is known. The caller holds the mutex.
func (d *Desk) leader() *line {
	// The log knows better than what was told last, unless the leader has left it out.
	if d.status.Role == quorum.Voter && !d.isLeftOut(d.status) {
		return d.lines[nodeOf(d.status.Leader)]
	}
	var latest *line // a frozen leader still says that it leads, and its successor has the longer log
	for _, l := range d.lines {
		leads := l.place.leads && l.place.Table == d.status.Table && l.place.Table != (quorum.TableID{})
		if leads && (latest == nil || l.place.Index > latest.place.Index) {
			latest = l
		}
	}
	return latest
}

// ErrEnded: this node's locks have been ended.
var ErrEnded = errors.New("this node is ending")
