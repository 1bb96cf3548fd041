package health

import (
	"testing"
	"time"

	"resonate/internal/control"
)

func TestPasses(t *testing.T) {
	now := time.Now()
	for _, row := range []struct {
		name   string
		change func(*control.Status)
		want   bool
	}{
		{"in sync", func(*control.Status) {}, true},
		{"busy", func(s *control.Status) { s.State, s.Peers[0].InSync = "syncing", false }, true},
		{"a conflict", func(s *control.Status) { s.Conflicts = 1 }, true},
		{"peers select some files", func(s *control.Status) { s.Peers[0].NotStored, s.Peers[1].NotStored = 1, 1 }, true},
		{"a member is away", func(s *control.Status) { s.Peers[1].State = "away" }, false},
		{"busy, and a member is away", func(s *control.Status) { s.State, s.Peers[1].State = "syncing", "away" }, false},
		{"busy, and blocked", func(s *control.Status) { s.State, s.Blocked = "syncing", "a: permission denied" }, false},
		{"a peer is blocked", func(s *control.Status) { s.Peers[0].Blocked, s.Peers[0].InSync = "a: permission denied", false }, false},
		{"alone", func(s *control.Status) { s.State, s.Peers = "alone", nil }, false},
		{"paused", func(s *control.Status) { s.State, s.Paused = "paused", new(control.Paused) }, false},
		{"no locks", func(s *control.Status) { s.Locks = "unavailable: no majority" }, false},
		{"busy, and a hook has failed", func(s *control.Status) { s.State, s.Hooks = "syncing", []control.Hook{{Error: "code 1"}} }, false},
	} {
		peer := control.Peer{State: "connected", InSync: true, Since: now.Add(-time.Hour)}
		st := control.Status{State: "in sync", Peers: []control.Peer{peer, peer}}
		if row.change(&st); Passes(st, now) != row.want {
			t.Errorf("%s: got %v, want %v", row.name, !row.want, row.want)
		}
	}
}
