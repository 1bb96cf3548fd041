package health

import (
	"testing"
	"time"

	"resonate/internal/control"
)

func TestFolderWithStore(t *testing.T) {
	level := control.Store{Joined: true, Running: true, Uploaded: true}
	away := control.Store{Joined: true, Running: true, Problems: []control.StoreProblem{{Cause: "unplugged"}}}
	stopped := away
	stopped.Stopped = true
	off, on := []control.Peer{{Name: "office", State: "away"}}, []control.Peer{{Name: "office", State: "connected", InSync: true}}
	for _, c := range []struct {
		state    string
		store    control.Store
		peers    []control.Peer
		want     Level
		headline string
	}{
		{"in sync", level, nil, Good, "Everything is in sync"},
		{"in sync", level, off, Idle, "Everything is uploaded"},
		{"syncing", control.Store{Joined: true, Running: true}, off, Busy, "Syncing…"},
		{"no peer connected", away, off, Warn, "1 thing needs your attention"},
		{"in sync", away, on, Warn, "1 thing needs your attention"},
		{"in sync", stopped, on, Bad, "1 thing needs your attention"},
		{"in sync", control.Store{}, on, Good, "Everything is in sync"},
	} {
		r := Assess([]Facts{{Status: &control.Status{State: c.state, Store: &c.store, Peers: c.peers}}}, time.Now())
		if got := r.Folders[0]; got.Level != c.want || r.Label != c.headline {
			t.Errorf("%s, %+v: got %+v and %q, want %s and %q", c.state, c.store, got.Verdict, r.Label, c.want, c.headline)
		}
	}
}
