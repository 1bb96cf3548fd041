package inuse

import (
	"log/slog"
	"testing"
	"time"

	"resonate/internal/engine/state/problems"
	"resonate/merkle"
)

type fakeHost struct{ closed, applied bool }

func (h *fakeHost) IsOpen(string) bool                { return !h.closed }
func (h *fakeHost) Awaits(string, merkle.Vector) bool { return !h.applied }

func TestWaitOutlastsItsVersion(t *testing.T) {
	for _, c := range []struct {
		name  string
		host  fakeHost
		why   Reason
		stays bool
	}{
		{"still open", fakeHost{}, Reason{File: "db"}, true},
		{"closed", fakeHost{closed: true}, Reason{File: "db"}, false},
		{"applied", fakeHost{applied: true}, Reason{File: "db"}, false},
		{"for a peer", fakeHost{}, Reason{File: "db", Peer: "laptop"}, false},
	} {
		reported := false
		ws := NewWaits(&c.host, problems.New(func(_ string, has bool) { reported = has }, slog.New(slog.DiscardHandler)))
		start := time.Unix(1000, 0)
		if retry := ws.Note("db-wal", nil, c.why, start).Sub(start); reported || retry != often {
			t.Errorf("%s: at first reported = %v, retry at %v; want false, %v", c.name, reported, retry, often)
		}
		if retry := ws.Note("db-wal", nil, c.why, start.Add(quiet+often)).Sub(start); !reported || retry != quiet+pause {
			t.Errorf("%s: later reported = %v, retry at %v; want true, %v", c.name, reported, retry, quiet+pause)
		}
		ws.Expire(start.Add(time.Hour))
		if reported != c.stays || (len(ws.Files()) == 1) != c.stays {
			t.Errorf("%s: after an hour reported = %v with files %v, want %v", c.name, reported, ws.Files(), c.stays)
		}
	}
}
