package barriers

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto"
)

// A fakeHost notes what each peer is sent, and has no incoming versions.
type fakeHost struct {
	Host
	sent   map[*session.Peer][]*syncproto.Barrier
	passed map[*session.Peer][]uint64
}

func (h fakeHost) Send(p *session.Peer, m syncproto.Message) {
	h.sent[p] = append(h.sent[p], m.(*syncproto.Barrier))
}

func (h fakeHost) SendPassed(p *session.Peer, m *syncproto.Barrier) {
	h.passed[p] = append(h.passed[p], m.ID)
}
func (fakeHost) Expect()                                            {}
func (fakeHost) ToRelay(*session.Peer, *syncproto.Barrier) []string { return nil }

func newSet(t *testing.T, peers ...*session.Peer) (*Set, fakeHost) {
	h := fakeHost{sent: make(map[*session.Peer][]*syncproto.Barrier), passed: make(map[*session.Peer][]uint64)}
	byID := make(map[merkle.NodeID]*session.Peer)
	for _, p := range peers {
		byID[p.ID] = p
	}
	return New(merkle.NodeID{9}, new(catalog.Catalog), loop.New(t.Context()), byID, h), h
}

func TestPeerIsAskedOnceItIsCompared(t *testing.T) {
	p := &session.Peer{ID: merkle.NodeID{1}}
	bs, h := newSet(t, p)
	b := bs.AskAll(locking.Scope{})
	if bs.TakeAnswer(p, &syncproto.Barrier{ID: b.ID(), Passed: true}); len(h.sent[p]) > 0 || b.Passed() {
		t.Fatalf("before the comparison: %d barriers sent, passed = %v, want 0 and false", len(h.sent[p]), b.Passed())
	}
	p.Compared = true
	bs.Expire(b.since)
	bs.TakeAnswer(p, &syncproto.Barrier{ID: b.ID(), Passed: true})
	if len(h.sent[p]) != 1 || !b.Passed() || len(b.Answered()) != 1 {
		t.Errorf("%d barriers sent, passed = %v, answered by %v, want 1, true and the peer", len(h.sent[p]), b.Passed(), b.Answered())
	}
}

func TestWitnessThatIsNeverComparedHoldsNothingUp(t *testing.T) {
	witness := &session.Peer{ID: merkle.NodeID{1}}
	witness.SendOnly = true
	if bs, _ := newSet(t, witness); !bs.AskAll(locking.Scope{}).Passed() {
		t.Error("the barrier waits for the witness")
	}
}

func TestSilentPeerIsGivenUp(t *testing.T) {
	bs, _ := newSet(t, &session.Peer{ID: merkle.NodeID{1}, Compared: true})
	b := bs.AskAll(locking.Scope{})
	if bs.Expire(b.since.Add(AnswerTime - 1)); b.Passed() {
		t.Error("the barrier has passed before its time")
	}
	if bs.Expire(b.since.Add(AnswerTime)); !b.Passed() || len(b.Answered()) > 0 || bs.Len() > 0 {
		t.Errorf("passed = %v, answered by %v, %d open, want true, nobody and 0", b.Passed(), b.Answered(), bs.Len())
	}
}

func TestAnswerWaitsForPeersThatWereNotAsked(t *testing.T) {
	asker, third := &session.Peer{ID: merkle.NodeID{1}, Compared: true}, &session.Peer{ID: merkle.NodeID{2}, Compared: true}
	bs, h := newSet(t, asker, third)
	bs.Answer(asker, &syncproto.Barrier{ID: 7, Asked: []merkle.NodeID{asker.ID}})
	if bs.SendReplies(); len(h.passed[asker]) > 0 || len(h.sent[third]) != 1 {
		t.Fatalf("answered %v after asking the third node %d times, want no answer and once", h.passed[asker], len(h.sent[third]))
	}
	bs.TakeAnswer(third, &syncproto.Barrier{ID: h.sent[third][0].ID, Passed: true})
	if bs.SendReplies(); !slices.Equal(h.passed[asker], []uint64{7}) {
		t.Errorf("answered %v, want 7", h.passed[asker])
	}
}

func TestPersistentBarrierWaitsForAPeerThatStillReceives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &session.Peer{ID: merkle.NodeID{1}, Compared: true}
		bs, h := newSet(t, p)
		b := bs.AskAll(locking.Scope{})
		b.Persist()
		for asked := 1; time.Since(b.since) < 3*ContentTime; asked++ {
			if len(h.sent[p]) != asked || b.Passed() {
				t.Fatalf("after %v: asked %d times, passed = %v, want %d and false", time.Since(b.since), len(h.sent[p]), b.Passed(), asked)
			}
			bs.TakeAnswer(p, &syncproto.Barrier{ID: b.ID(), Comes: true})
			time.Sleep(askAgain)
			bs.Expire(time.Now())
		}
		if bs.Expire(time.Now().Add(ContentTime)); !b.Passed() {
			t.Error("the barrier still waits for a peer that has fallen silent")
		}
	})
}
