package health

import (
	"testing"
	"time"

	"resonate/internal/control"
)

func TestAnAddressIsNoSecondMachine(t *testing.T) {
	now := time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
	address := control.Peer{Address: "desktop:7373", State: "away", Since: now}
	member := control.Peer{ID: "other", Name: "desktop:photos", State: "away", Since: now.Add(-50 * time.Hour)}
	for want, peers := range map[string][]control.Peer{
		"desktop was last seen 2 days ago": {address, member},
		"desktop:7373 is not connected":    {address},
	} {
		facts := Facts{Status: &control.Status{State: "no peer connected", Peers: peers}}
		if got := Assess([]Facts{facts}, now).Whereabouts; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
