package node

import (
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// TestMeet has another node answer at an address than before.
func TestMeet(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "c", nil)
	const addr = "ssh://host/dir"
	for range 2 {
		if err := a.meet(t.Context(), addr, b.replica.Members().Key()); err != nil {
			t.Fatal(err)
		}
		a.end() // it is remembered
		a.start()
	}
	if err := a.meet(t.Context(), addr, c.replica.Members().Key()); err == nil || !strings.Contains(err.Error(), "the node at this address has changed") {
		t.Errorf("got %v, want a refusal", err)
	}
	if !a.replica.Members().Is(b.replica.Members().Key()) || a.replica.Members().Is(c.replica.Members().Key()) {
		t.Error("want the first a member, and nobody else")
	}
}

// FuzzGreeting parses any bytes as the start of a connection.
func FuzzGreeting(f *testing.F) {
	key := members.Key{1, 2, 3}
	f.Add(greeting(control.Login{Key: sshconn.AuthorizedKey(key)}))
	f.Add("Welcome to host\n" + greeting(control.Login{Key: sshconn.AuthorizedKey(key)}))
	f.Add(greeting(control.Login{Key: sshconn.AuthorizedKey(key), Disposable: true, Patterns: []string{"a", "b"}}))
	f.Add(greetingWord + strings.Repeat("x", 2*maxGreeting) + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		g, err := readGreeting(strings.NewReader(text))
		if err == nil && (g.rest == nil || g.key.ID().IsZero()) {
			t.Errorf("%q: got %v without an error", text, g.key)
		}
	})
}

// An ssh:// peer is dialled again after a start without -peer, until it is replaced, removed or forgotten.
func TestLoginIsRemembered(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // no ssh is run
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	key := b.replica.Members().Key()
	connect := func(addr string) {
		t.Helper()
		if err := errors.Join(a.SetPeers([]string{addr}), a.meet(t.Context(), addr, key)); err != nil {
			t.Fatal(err)
		}
	}
	afterRestart := func(want ...string) {
		t.Helper()
		a.end()
		a.start()
		var got []string
		for _, addr := range a.dialled() {
			got = append(got, addr.Name)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("dials %q, want %q", got, want)
		}
	}
	connect("ssh://old/dir")
	afterRestart("ssh://old/dir")
	connect("ssh://new/dir")
	afterRestart("ssh://new/dir")

	connect("ssh://new/dir")
	if err := a.SetPeers(nil); err != nil {
		t.Fatal(err)
	}
	afterRestart()

	connect("ssh://new/dir")
	if _, err := a.Forget(t.Context(), key.ID().String()); err != nil {
		t.Fatal(err)
	}
	afterRestart()
}

func TestGreetingFollowsLoginOutput(t *testing.T) {
	key := members.Key{1, 2, 3}
	hello := greeting(control.Login{Key: sshconn.AuthorizedKey(key)})
	got, err := readGreeting(strings.NewReader("Welcome\n" + strings.Repeat("=", 3*maxGreeting) + "\n" + hello + "data"))
	if err != nil || got.key != key {
		t.Fatalf("got %v, %v; want %v", got.key, err, key)
	}
	if data, _ := io.ReadAll(got.rest); string(data) != "data" {
		t.Errorf("got %q after the greeting, want %q", data, "data")
	}
	for _, output := range []string{"\nno shell\n", strings.Repeat("no shell\n", maxLoginOutput) + hello} {
		if _, err := readGreeting(strings.NewReader(output)); err == nil || !strings.Contains(err.Error(), `"no shell"`) {
			t.Errorf("%.20q: got %v, want an error that quotes the output", output, err)
		}
	}
}

func TestGreetingCarriesPatterns(t *testing.T) {
	want := control.Login{Key: sshconn.AuthorizedKey(members.Key{1}), Established: true, Disposable: true, Patterns: []string{"node_modules", "my *.o"}}
	got, err := readGreeting(strings.NewReader(greeting(want) + "data"))
	if data, _ := io.ReadAll(got.rest); err != nil || !reflect.DeepEqual(got.Login, want) || string(data) != "data" {
		t.Errorf("got %+v, %v, and then %q; want %+v", got.Login, err, data, want)
	}
	old := struct {
		io.Reader
		io.WriteCloser // nil: nothing may be sent
	}{Reader: strings.NewReader(greetingWord + want.Key + "\n")}
	if _, err := greet(t.Context(), old, want, ""); !errors.Is(err, errCannotDispose) {
		t.Errorf("from an earlier release: got %v, want %v", err, errCannotDispose)
	}
}

func TestTrustWithCarriageReturns(t *testing.T) {
	a, b, c := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "c", nil)
	keys := sshconn.AuthorizedKey(b.replica.Members().Key()) + " b\r" + sshconn.AuthorizedKey(c.replica.Members().Key()) + " c\r"
	if got, err := a.Trust(t.Context(), keys); err != nil || len(got) != 2 || got[0].Name != "b" {
		t.Errorf("got %+v, %v; want the members b and c", got, err)
	}
}
