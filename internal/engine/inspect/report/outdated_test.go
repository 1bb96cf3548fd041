package report

import (
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/merkle"
)

func TestOutdatedPeers(t *testing.T) {
	id := merkle.NodeID{1}
	for _, row := range []struct{ state, cause, want string }{
		{"refused", "session: too old", "too old"},
		{"connecting", "", "too old"},
		{"away", "no route", "at the last contact: too old; now: no route"},
		{"connected", "", ""},
	} {
		peers := []control.Peer{{ID: id.String(), State: row.state, Error: row.cause}}
		markOutdated(peers, map[merkle.NodeID]string{id: "too old"})
		if p := peers[0]; p.Error != row.want || p.Outdated != (row.want != "") {
			t.Errorf("%s: got %q, outdated %v; want %q", row.state, p.Error, p.Outdated, row.want)
		}
	}
	if got := remedyForAbsence(id, true); strings.Contains(got, "forget") {
		t.Errorf("got the remedy %q, want none that removes the member", got)
	}
}
