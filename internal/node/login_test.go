package node

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

func TestParseLogin(t *testing.T) {
	for addr, want := range map[string]login{
		"ssh://host/a/b":                  {"", "host", "", "/a/b"},
		"ssh://me@host.example:222/~/dir": {"me", "host.example", "222", "dir"},
		"ssh://[fe80::1]/it's here":       {"", "fe80::1", "", "/it's here"},
	} {
		if got, err := parseLogin(addr); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", addr, got, err, want)
		}
	}
	for _, addr := range []string{
		"ssh://", "ssh://host", "ssh://host/", "ssh:///dir", "ssh://-oProxyCommand=x/dir", "ssh://-x@host/dir", "ssh://me:secret@host/dir",
		"ssh://host/dir?x", "ssh://host/dir#x", "ssh://host/%00", "ssh://ho st/dir", "ssh://host:port/dir",
		"ssh://host/~/C#", "ssh://host/why?", "ssh://host/~", "ssh://host/~/", "ssh://host/~//etc", "ssh://host/~you/dir",
	} {
		if got, err := parseLogin(addr); err == nil || !strings.Contains(err.Error(), "peer address") {
			t.Errorf("%s: got %+v, %v, want an error that names it", addr, got, err)
		}
	}
}

func TestLoginCommand(t *testing.T) {
	l, err := parseLogin("ssh://me@host:222/it's here")
	if err != nil {
		t.Fatal(err)
	}
	argv := l.script(l.nodeRequest("").Script)
	if want := []string{"-p", "222", "-l", "me", "--", "host"}; !slices.Equal(argv[len(argv)-len(want)-1:len(argv)-1], want) {
		t.Errorf("got %q, want %q before the last", argv, want)
	}
	for _, option := range []string{"ClearAllForwardings=yes", "ControlMaster=no", "RemoteCommand=none", "PermitLocalCommand=no"} {
		if !slices.Contains(argv, option) {
			t.Errorf("got %q, want %s to override ssh_config", argv, option)
		}
	}
}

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
	f.Add(greeting(sshconn.AuthorizedKey(key)))
	f.Add("Welcome to host\n" + greeting(sshconn.AuthorizedKey(key)))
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
	hello := greeting(sshconn.AuthorizedKey(key))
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

func TestLoginFailureHasARemedy(t *testing.T) {
	_, err := readGreeting(iotest.ErrReader(errors.New("command ssh ended: Host key verification failed.")))
	want := `command ssh ended: Host key verification failed. Run "ssh -p 22 me@host" once: it must log in without a prompt`
	if got := (login{user: "me", host: "host", port: "22"}).explain(err).Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTrustWithCarriageReturns(t *testing.T) {
	a, b, c := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "c", nil)
	keys := sshconn.AuthorizedKey(b.replica.Members().Key()) + " b\r" + sshconn.AuthorizedKey(c.replica.Members().Key()) + " c\r"
	if got, err := a.Trust(t.Context(), keys); err != nil || len(got) != 2 || got[0].Name != "b" {
		t.Errorf("got %+v, %v; want the members b and c", got, err)
	}
}
