package barriers

import (
	"slices"
	"testing"
	"time"

	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/loop"
	"resonate/syncproto"
)

// A fakePeer notes what it is sent.
type fakePeer struct {
	id       merkle.NodeID
	compared bool
	silence  Silence
	sent     []*syncproto.Barrier
	passed   []uint64
}

func (p *fakePeer) ID() merkle.NodeID        { return p.id }
func (p *fakePeer) RTT() time.Duration       { return 0 }
func (p *fakePeer) Silence() *Silence        { return &p.silence }
func (p *fakePeer) Compared() bool           { return p.compared }
func (p *fakePeer) Compare() bool            { return false }
func (p *fakePeer) Send(m syncproto.Message) { p.sent = append(p.sent, m.(*syncproto.Barrier)) }
func (p *fakePeer) SendPassed(id uint64)     { p.passed = append(p.passed, id) }
func (p *fakePeer) Close(error)              {}

// A fakeHost has peers, and no incoming versions.
type fakeHost []Peer

func (h fakeHost) Peers() []Peer                           { return slices.Clone(h) }
func (fakeHost) Expect()                                   {}
func (fakeHost) ToRelay(Peer, *syncproto.Barrier) []string { return nil }
func (fakeHost) Relays(Peer, string) bool                  { return false }

func (h fakeHost) Peer(id merkle.NodeID) Peer {
	if i := slices.IndexFunc(h, func(p Peer) bool { return p.ID() == id }); i >= 0 {
		return h[i]
	}
	return nil
}

func newSet(t *testing.T, peers ...Peer) *Set {
	return New(merkle.NodeID{9}, new(catalog.Catalog), loop.New(t.Context()), fakeHost(peers))
}

func TestPeerIsAskedOnceItIsCompared(t *testing.T) {
	p := &fakePeer{id: merkle.NodeID{1}}
	bs := newSet(t, p)
	b := bs.AskAll(locking.Scope{})
	if bs.TakeAnswer(p, &syncproto.Barrier{ID: b.ID(), Passed: true}); len(p.sent) > 0 || b.Passed() {
		t.Fatalf("before the comparison: %d barriers sent, passed = %v, want 0 and false", len(p.sent), b.Passed())
	}
	p.compared = true
	bs.Tend(b.since)
	bs.TakeAnswer(p, &syncproto.Barrier{ID: b.ID(), Passed: true})
	if len(p.sent) != 1 || !b.Passed() || len(b.Answered()) != 1 {
		t.Errorf("%d barriers sent, passed = %v, answered by %v, want 1, true and the peer", len(p.sent), b.Passed(), b.Answered())
	}
}

func TestSilentPeerIsGivenUp(t *testing.T) {
	bs := newSet(t, &fakePeer{id: merkle.NodeID{1}, compared: true})
	b := bs.AskAll(locking.Scope{})
	if bs.Tend(b.since.Add(AnswerTime - 1)); b.Passed() {
		t.Error("the barrier has passed before its time")
	}
	if bs.Tend(b.since.Add(AnswerTime)); !b.Passed() || len(b.Answered()) > 0 || bs.Len() > 0 {
		t.Errorf("passed = %v, answered by %v, %d open, want true, nobody and 0", b.Passed(), b.Answered(), bs.Len())
	}
}

func TestAnswerWaitsForPeersThatWereNotAsked(t *testing.T) {
	asker, third := &fakePeer{id: merkle.NodeID{1}, compared: true}, &fakePeer{id: merkle.NodeID{2}, compared: true}
	bs := newSet(t, asker, third)
	bs.Answer(asker, &syncproto.Barrier{ID: 7, Asked: []merkle.NodeID{asker.id}})
	if bs.SendReplies(); len(asker.passed) > 0 || len(third.sent) != 1 {
		t.Fatalf("answered %v after asking the third node %d times, want no answer and once", asker.passed, len(third.sent))
	}
	bs.TakeAnswer(third, &syncproto.Barrier{ID: third.sent[0].ID, Passed: true})
	if bs.SendReplies(); !slices.Equal(asker.passed, []uint64{7}) {
		t.Errorf("answered %v, want 7", asker.passed)
	}
}
