package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/network/members"
	"resonate/internal/network/relay"
	"resonate/internal/test/level"
)

// testRelay is a relay on loopback that can be restarted.
type testRelay struct {
	t       *testing.T
	keys    relay.Keys
	at      string
	address string
	stop    func()
}

func newRelay(t *testing.T) *testRelay {
	keys, err := relay.LoadKeys(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r := &testRelay{t: t, keys: keys, at: "127.0.0.1:0"}
	r.start()
	a, _ := keys.Address(r.at)
	r.address = a.Text()
	return r
}

func (r *testRelay) start() {
	var ln net.Listener
	eventually(r.t, "the relay's port is free", func() string {
		var err error
		if ln, err = net.Listen("tcp", r.at); err != nil {
			return err.Error()
		}
		return ""
	})
	r.at = ln.Addr().String()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { relay.NewServer(r.keys, relay.DefaultLimits, slog.New(slog.DiscardHandler)).Run(ctx, ln) })
	r.stop = func() { cancel(); running.Wait() }
	r.t.Cleanup(r.stop)
}

// TestRelay has two machines that listen only on loopback, and so announce no address of their own.
func TestRelay(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	r := newRelay(t)
	a, b := newMachine(t, "a", map[string]string{"first": "1"}), newMachine(t, "b", nil)
	if _, err := b.Join(t.Context(), r.address, a.invite(), yes); !errors.Is(err, relay.ErrAbsent) || b.Relay() != nil {
		t.Errorf("join of a node that is not at the relay: got %v, and relay %v", err, b.Relay())
	}
	if err := a.UseRelay(t.Context(), r.address); err != nil {
		t.Fatal(err)
	}
	made, err := a.Invite(t.Context(), time.Minute)
	if err != nil || made.Addresses[0] != r.address {
		t.Fatalf("got invitation %v, %v; want the relay first", made, err)
	}
	code, _ := members.ParseCode(made.Code)
	if _, err := b.Join(t.Context(), r.address, code, yes); err != nil {
		t.Fatal(err)
	}
	for _, restart := range []func(){
		func() {},
		func() { r.stop(); r.start() },
		func() { b.end(); b.start() },
	} {
		restart()
		text := time.Now().String()
		b.write("next", text)
		eventually(t, "the file arrives through the relay", func() string {
			_, peers := a.network()
			if got, _ := os.ReadFile(a.dir + "/next"); string(got) != text || len(peers) != 1 || peers[0].Route != "relay" {
				return "not yet"
			}
			return ""
		})
	}
	eventually(t, "b announces its relay", func() string {
		if m, _ := a.replica.Members().Member(b.replica.Members().Key().ID()); !slices.Equal(m.Addresses, []string{"relay/" + r.at}) {
			return strings.Join(m.Addresses, " ")
		}
		return ""
	})
	secret, _, _ := strings.Cut(strings.TrimPrefix(r.address, "relay://"), "@")
	if strings.Contains(a.log.String()+b.log.String(), secret) {
		t.Error("the relay's secret is in a log")
	}
}

func TestWhichRelayIsRemembered(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	m := newMachine(t, "a", nil)
	for _, step := range []struct {
		name, relay      string
		configured, want bool
	}{
		{"a flag", r.address, false, true},
		{"the start after it", "", false, true},
		{"off", RelayOff, false, false},
		{"the start after off", "", false, false},
		{"a flag again", r.address, false, true},
		{"a configuration", r.address, true, true},
		{"the key is removed from it", "", false, false},
	} {
		m.end()
		m.tune = []func(*Options){func(o *Options) { o.Relay, o.RelayConfigured = step.relay, step.configured }}
		m.start()
		if got := m.Relay() != nil; got != step.want {
			t.Errorf("%s: has a relay: %v, want %v", step.name, got, step.want)
		}
	}
	if r.stop(); m.UseRelay(t.Context(), r.address) == nil || m.Relay() != nil {
		t.Error("a relay that does not answer was accepted")
	}
}
