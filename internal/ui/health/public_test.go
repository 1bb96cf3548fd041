package health

import (
	"strings"
	"testing"

	"resonate/internal/control"
)

func TestWayOut(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*control.Status)
		want   string
	}{
		"private":       {func(*control.Status) {}, "run on nas: resonate config set -machine public=auto"},
		"second step":   {func(*control.Status) {}, "that it prints: resonate machines address nas ADDRESS"},
		"moved":         {func(s *control.Status) { s.Peers[0].Public = "203.0.113.7:7373" }, "machines address nas"},
		"reachable":     {func(s *control.Status) { s.Public.Addresses = []string{"203.0.113.7:7373"} }, ""},
		"relay":         {func(s *control.Status) { s.Relay = new(control.Relay) }, ""},
		"paused there":  {func(s *control.Status) { s.Peers[0].Paused = true }, ""},
		"only loopback": {func(s *control.Status) { s.Peers[0].OnlyLocal = false }, ""},
	} {
		st := control.Status{State: "no peer connected", Machine: "laptop"}
		st.Peers = []control.Peer{{ID: "a", Machine: "nas", State: "away", OnlyLocal: true}}
		row.change(&st)
		if got := WayOut(st); !strings.Contains(got, row.want) || row.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}
