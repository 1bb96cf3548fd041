package node

import (
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
)

func TestNeighbourAddresses(t *testing.T) {
	for _, row := range []struct{ name, text, want string }{
		{"one", "here boot net\n127.0.0.1:7373\n", "127.0.0.1:7373"},
		{"several", "here boot net\n127.0.0.1:7373\n[::1]:7373\n", "127.0.0.1:7373 [::1]:7373"},
		{"another machine that has the same home", "there boot net\n127.0.0.1:7373\n", ""},
		{"before the machine was restarted", "here earlier net\n127.0.0.1:7373\n", ""},
		{"a container", "here boot other\n127.0.0.1:7373\n", ""},
		{"no loopback", "here boot net\n192.0.2.1:7373\nlocalhost:7373\n", ""},
		{"nothing", "", ""},
		{"half", "here boot net", ""},
	} {
		if got := neighbourAddresses(row.text, "here boot net"); !slices.Equal(got, strings.Fields(row.want)) {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}

// TestNeighboursFindEachOther has three daemons of one user, two of which name the first alone: they go on without it.
func TestNeighboursFindEachOther(t *testing.T) {
	first := newMachine(t, "first", map[string]string{"f": "base"})
	atHome := func(m *testNode) { m.home, m.peers = first.home, []string{first.address()} }
	b, c := newMachine(t, "b", nil, atHome), newMachine(t, "c", nil, atHome)
	eventually(t, "those that do not name each other are connected", func() string {
		for _, p := range statusOf(t, b).Peers {
			if p.ID == c.Replica().Node().String() && p.State == "connected" {
				return ""
			}
		}
		return "not yet"
	})
	first.end()
	b.write("f", "changed by b")
	settled(t, b, c)
}

func statusOf(t *testing.T, m *testNode) control.Status {
	t.Helper()
	s, err := m.Replica().Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}
