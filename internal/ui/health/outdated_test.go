package health

import (
	"testing"
	"time"

	"resonate/internal/control"
)

func TestOutdatedPeerAsksForAnUpgrade(t *testing.T) {
	now := time.Now()
	for _, row := range []struct{ folder, peer string }{
		{"no peer connected", "refused"}, {"no peer connected", "away"}, {"no peer connected", "connecting"}, {"in sync", "refused"},
	} {
		r := Assess([]Facts{synced("/a", func(_ *Facts, s *control.Status) {
			s.State, s.Machine, s.Locks = row.folder, "desktop", "unavailable"
			s.Peers[1] = control.Peer{ID: "s", Machine: "server", State: row.peer, Since: now.Add(-time.Hour), Outdated: true}
		})}, now)
		if got := r.Folders[0].State; got != "upgrade server" {
			t.Errorf("%v: got the state %q, want %q", row, got, "upgrade server")
		}
		if len(r.Problems) != 1 || r.Problems[0].Title != "Upgrade resonate on server" || r.Whereabouts != "" {
			t.Errorf("%v: got %+v and %q, want only the advice to upgrade", row, r.Problems, r.Whereabouts)
		}
	}
}
