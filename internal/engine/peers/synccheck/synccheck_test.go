package synccheck

import (
	"testing"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/fixture"
	"resonate/syncproto"
)

type fakeHost struct {
	Host
	lastID uint64
	sent   int
}

func (h *fakeHost) Send(*session.Peer, syncproto.Message) { h.sent++ }
func (h *fakeHost) NewBarrierID() uint64                  { h.lastID++; return h.lastID }

func newCaller(t *testing.T) (*Caller, *fakeHost, *session.Peer) {
	f, h := fixture.New(t), new(fakeHost)
	sessions := fakepeer.Sessions(t, f)
	return New(f.Loop, sessions, h), h, fakepeer.Add(sessions, "server", nil)
}

func TestWhichAnswersConfirm(t *testing.T) {
	for _, row := range []struct {
		name   string
		answer syncproto.Barrier
		want   bool
	}{
		{"confirmed", syncproto.Barrier{ID: 2, Passed: true, Confirm: true}, true},
		{"to an earlier wait", syncproto.Barrier{ID: 1, Passed: true, Confirm: true}, false},
		{"interim", syncproto.Barrier{ID: 2, Comes: true}, false},
		{"obstacle", syncproto.Barrier{ID: 2, Passed: true, Confirm: true, Obstacle: "held"}, false},
	} {
		c, _, p := newCaller(t)
		earlier, call := c.ForChanges(""), c.ForChanges("")
		if earlier.Missing() == nil || call.Missing() == nil {
			t.Fatal("confirmed without an answer")
		}
		c.TakeAnswer(p, &row.answer)
		if err := call.Missing(); (err == nil) != row.want {
			t.Errorf("%s: got %v, want confirmed: %v", row.name, err, row.want)
		}
	}
}

func TestPeersAreAskedOnlyAfterASleep(t *testing.T) {
	c, h, p := newCaller(t)
	now := time.Now()
	detectAfter := func(d time.Duration, checking bool, sent int) {
		t.Helper()
		now = now.Add(d)
		if c.DetectSleep(now); c.Checking(p) != checking || h.sent != sent {
			t.Fatalf("checking: %v after %d questions, want %v after %d", c.Checking(p), h.sent, checking, sent)
		}
	}
	for range 1000 {
		detectAfter(4500*time.Millisecond, false, 0)
	}
	detectAfter(time.Hour, true, 1)
	detectAfter(time.Hour, true, 2)
	c.TakeAnswer(p, &syncproto.Barrier{ID: 1, Passed: true}) // from before the second sleep
	detectAfter(time.Second, true, 2)
	c.TakeAnswer(p, &syncproto.Barrier{ID: 2, Passed: true})
	detectAfter(time.Second, false, 2)
}
