package machine

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
)

func id(name string) members.ID {
	var id members.ID
	copy(id[:], name)
	return id
}

func node(name string) string { return id(name).String() }

func at(seconds int) time.Time { return time.Unix(1_800_000_000+int64(seconds), 0) }

// plain returns a member without a claim.
func plain(name string) Member { return Member{ID: id(name), Name: name} }

// on returns a member with the claim of a machine. What follows a space in its name only tells its key from others.
func on(machine, name string, addresses ...string) Member {
	m := plain(name)
	copy(m.Claim.Machine[:], machine)
	m.Claim.Name, _, _ = strings.Cut(machine, " ")
	m.Claim.Time, m.Addresses = at(1), addresses
	return m
}

func forgotten(m Member) Member {
	m.Forgotten = true
	return m
}

// A home is a store whose folders report their members.
type home struct {
	t *testing.T
	Store
}

func newHome(t *testing.T) home { return home{t, Store{t.TempDir(), t.TempDir()}} }

// named returns a home with a name, so that the host's does not matter.
func named(t *testing.T, name string) home {
	h := newHome(t)
	if err := h.LockSettings(func() error { return os.WriteFile(h.SettingsPath(), fmt.Appendf(nil, "name = %q\n", name), 0o600) }); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h home) update(change func(*Known)) *Known {
	h.t.Helper()
	if _, err := h.Update(func(k *Known) error { change(k); return nil }); err != nil {
		h.t.Fatal(err)
	}
	lastParsed.Store(nil) // so that the result has been through the file
	k, err := h.Load()
	if err != nil {
		h.t.Fatal(err)
	}
	return k
}

func (h home) learn(folder string, list ...Member) *Known {
	h.t.Helper()
	if err := os.MkdirAll(filepath.Join(h.StateHome, "resonate", node(folder)), 0o700); err != nil {
		h.t.Fatal(err)
	}
	return h.update(func(k *Known) { k.Learn(Report{node(folder), "/" + folder, list}) })
}

// lists checks the machines, with the names of their nodes.
func (h home) lists(want string) {
	h.t.Helper()
	k, _ := h.Load()
	var got []string
	for _, m := range k.Others(members.Key{}) {
		var names []string
		for _, s := range k.Shares(m) {
			names = append(names, s.NodeName)
		}
		got = append(got, fmt.Sprint(m.Label(), names))
	}
	if strings.Join(got, " ") != want {
		h.t.Errorf("got %s, want %s", got, want)
	}
}

func (h home) warns(want string) {
	h.t.Helper()
	k, _ := h.Load()
	got := ""
	for _, s := range h.StillShared(k, "") {
		got += fmt.Sprint(s.Machine, s.Folders)
	}
	if got != want {
		h.t.Errorf("got the warning %q, want %q", got, want)
	}
}

func TestNameBelongsToTheFirstKey(t *testing.T) {
	h := named(t, "here")
	h.learn("a", forgotten(on("laptop sold", "s:a")), on("laptop", "l:a"), on("Laptop 2", "x:a"), plain("laptop"))
	h.learn("b", on("laptop", "l:b"), on("laptop 3", "y:b"))
	unclaimed := " laptop:" + node("laptop")[:7] + "[laptop]"
	h.lists("laptop[l:a l:b] Laptop-2[x:a] laptop-3[y:b]" + unclaimed)

	renamed := on("laptop", "l:b")
	renamed.Name = "other" // by peers rename
	h.learn("b", renamed)
	h.lists("laptop[l:a other] Laptop-2[x:a]" + unclaimed)

	renamed.Claim.Name, renamed.Claim.Time = "travel", at(2)
	h.learn("b", renamed)
	h.learn("a", on("laptop", "l:a"), on("Laptop 2", "x:a")) // with an older profile
	h.lists("Laptop-2[x:a] travel[l:a other]")

	h.update(func(k *Known) {
		for name, valid := range map[string]bool{"laptop-2": false, "a:b": false, "-x": false, "": false, "mine": true} {
			if err := k.Rename(k.Of(node("l:a")), name); (err == nil) != valid {
				t.Errorf("rename to %q: got %v", name, err)
			}
		}
	})
	renamed.Claim.Name, renamed.Claim.Time = "again", at(3)
	h.learn("b", renamed)
	h.lists("Laptop-2[x:a] mine[l:a other]")
}

func TestOwnNameIsTaken(t *testing.T) {
	h := named(t, "laptop")
	k := h.learn("a", on("laptop", "l:a"))
	h.lists("laptop-2[l:a]")
	if got := Match(k.Machines, "laptop", h.Name()); len(got) != 1 {
		t.Errorf("got %v for this machine's own name, want the namesake", got)
	}
}

func TestFirstClaimLinksForGood(t *testing.T) {
	h := named(t, "here")
	h.learn("a", on("laptop", "l:a", "laptop:1"), on("server", "s:a"))
	h.learn("a", plain("l:a"), on("server", "s:a"))
	h.lists("laptop[l:a] server[s:a]")
	k := h.learn("a", on("thief", "l:a", "thief:1"), on("server", "s:a"))
	if err := h.Link(node("l:a"), node("s:a")); err != nil {
		t.Fatal(err)
	}
	h.lists("laptop[l:a] server[s:a]")
	if got := k.Of(node("l:a")).Addresses(); !slices.Equal(got, []string{"laptop:1"}) {
		t.Errorf("got the addresses %q", got)
	}
}

func TestOfferLinksUntilThereIsAClaim(t *testing.T) {
	h := named(t, "here")
	h.learn("a", plain("l:a"))
	for _, name := range []string{"l:b", "s:c"} {
		if err := h.Link(node(name), node("l:a")); err != nil {
			t.Fatal(err)
		}
		h.learn(name[2:], plain(name))
	}
	h.lists("l:a[l:a l:b s:c]")
	h.learn("c", on("server", "s:c")) // the laptop has passed on the server's code, and must not become part of it
	h.lists("l:a[l:a l:b] server[s:c]")
	k := h.learn("a", on("laptop", "l:a"))
	h.lists("laptop[l:a l:b] server[s:c]")
	if got := k.Summarize(k.Of(node("l:a")), func(Share) string { return Connected }).Carriers(); len(got) != 1 || !got[0].Claimed {
		t.Errorf("got the carriers %+v, want only the node with a claim", got)
	}
}

func TestMatch(t *testing.T) {
	k := named(t, "here").learn("a", on("laptop", "l:a"), on("laptop 2", "laptop"), on("server", "host:a"), plain("old:a"), plain("old:b"))
	for wanted, want := range map[string]string{
		"laptop": "laptop", "LAPTOP-2": "laptop-2", "host:a": "server", node("host:a"): "server", k.Of(node("l:a")).ID()[:7]: "laptop",
		"old": "old:a old:b", "old:b": "old:b", "host": "", "": "",
	} {
		var got []string
		for _, m := range Match(k.Others(members.Key{}), wanted, "here") {
			got = append(got, m.Label())
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, want %q", wanted, got, want)
		}
	}
}

func TestAddressesAreShared(t *testing.T) {
	h := named(t, "here")
	joined, moved := on("server", "s:a", "10.0.0.1:1"), on("server", "s:b", "10.0.0.9:2")
	joined.Joined, moved.Reached, moved.Claim.Time = []string{"example.net:1"}, "10.0.0.7:7", at(2)
	h.learn("a", joined, on("server 2", "x:a", "10.6.6.6:6"))
	h.learn("b", moved)
	h.learn("c", on("server", "s:c", "10.0.0.1:3"))
	k := h.update(func(k *Known) { k.Of(node("s:c")).Address = "10.0.0.5:5" })
	got := strings.Join(k.Addresses(node("c"), node("s:c"), []string{"10.0.0.1:3"}), " ")
	if want := "10.0.0.5:5 10.0.0.5:3 10.0.0.1:3 example.net:1 10.0.0.7:7 10.0.0.9:2 10.0.0.1:1 example.net:3 10.0.0.7:3 10.0.0.9:3"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := k.Addresses(node("a"), node("x:a"), []string{"10.6.6.6:6"}); len(got) != 1 {
		t.Errorf("a machine of the same name is dialled at %q", got)
	}
	if got := h.learn("d", on("server", "s:d")).Addresses(node("d"), node("s:d"), nil); len(got) != 0 {
		t.Errorf("a node that does not listen is dialled at %q", got)
	}
}

func TestAddressOutlastsItsFolder(t *testing.T) {
	first := on("server", "s:a", "10.0.0.1:1")
	joined, reached := first, first
	joined.Joined, reached.Reached = []string{"192.0.2.1:1"}, "192.0.2.1:1"
	for name, end := range map[string]Report{
		"removed here":  {node("a"), "/a", nil},
		"removed there": {node("a"), "/a", []Member{forgotten(first)}},
		"begun again":   {node("fresh"), "/a", nil},
	} {
		for _, known := range []Member{joined, reached} {
			h := named(t, "here")
			h.learn("a", known)
			h.learn("b", on("server", "s:b", "10.0.0.2:1"))
			k := h.update(func(k *Known) { k.Learn(end) })
			got := k.Addresses(node("b"), node("s:b"), []string{"10.0.0.2:1"})
			if want := []string{"10.0.0.2:1", "192.0.2.1:1"}; !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	}
}

func TestNewAddressIsNotDisplacedByOldPorts(t *testing.T) {
	k := newKnown()
	var own []string
	for i := range 30 {
		stale := on("server", fmt.Sprint("s:", i), fmt.Sprint("10.0.0.1:", i))
		stale.Reached, own = stale.Addresses[0], append(own, fmt.Sprintf("10.1.0.%d:1", i))
		k.Learn(Report{node(fmt.Sprint(i)), fmt.Sprint("/", i), []Member{stale}})
	}
	k.Learn(Report{node("new"), "/new", []Member{on("server", "s:new", "10.0.0.2:1")}})
	if got := k.Addresses(node("0"), node("s:0"), own)[:2*half]; !slices.Contains(got, "10.0.0.2:1") {
		t.Errorf("got %q", got)
	}
}

func TestForgetWarnsButDoesNotSpread(t *testing.T) {
	h := named(t, "here")
	h.learn("bank", on("laptop", "l:bank"))
	left := forgotten(on("laptop", "l:left"))
	left.ForgottenBy = left.ID
	h.learn("left", left)
	h.learn("fresh", forgotten(on("laptop", "l:old")), on("laptop", "l:new"))
	h.warns("")
	if k := h.learn("docs", forgotten(on("laptop", "l:docs"))); k.IsRemoved(node("l:bank")) {
		t.Error("the forget has spread")
	}
	h.warns("laptop[/bank /fresh]")
	h.update(func(k *Known) { k.Keep(k.Of(node("l:bank"))) })
	h.learn("docs", forgotten(on("laptop", "l:docs")))
	h.warns("")
	h.learn("fresh", forgotten(on("laptop", "l:old")), forgotten(on("laptop", "l:new")))
	h.warns("laptop[/bank]")
}

func TestRemovalLastsUntilTheMachineIsPairedAgain(t *testing.T) {
	h := named(t, "here")
	admitted := func(m Member, by string, when int) Member {
		m.AdmittedBy, m.Since = id(by), at(when)
		return m
	}
	h.learn("a", admitted(on("laptop", "l:a"), "a", 99), on("server", "s:a"))
	h.update(func(k *Known) { k.Remove(k.Of(node("l:a")), at(10)) })
	k := h.learn("a", admitted(on("laptop", "l:a"), "a", 99), on("server", "s:a"), on("laptop new", "n:a"),
		admitted(on("laptop", "l:unseen"), "s:a", 5), admitted(on("laptop", "l:thief"), "l:a", 20))
	for name, want := range map[string]bool{"l:a": true, "l:unseen": true, "l:thief": true, "s:a": false, "n:a": false} {
		if k.IsRemoved(node(name)) != want {
			t.Errorf("%s: want removed %v", name, want)
		}
	}
	h.lists("laptop[n:a] server[s:a]")
	h.warns("")

	h.learn("a", forgotten(on("laptop", "l:a")), on("laptop new", "n:a"))
	k = h.learn("b", admitted(on("laptop", "l:b"), "b", 30))
	if k.IsRemoved(node("l:b")) || !k.IsRemoved(node("l:a")) {
		t.Errorf("after pairing again: got %s", k.encode())
	}
	h.lists("laptop[n:a] laptop-2[l:b]")
	h.warns("")
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	h := named(t, "here")
	var all sync.WaitGroup
	for _, folder := range []string{"a", "b", "c", "d"} {
		all.Go(func() {
			_, err := h.Update(func(k *Known) error {
				k.Learn(Report{node(folder), "/" + folder, []Member{on("laptop", "l:"+folder)}})
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	h.lists("laptop[l:a l:b l:c l:d]")
}

func TestDamagedFileIsNotReplaced(t *testing.T) {
	h := named(t, "here")
	h.learn("a", on("laptop", "l:a"))
	path := statefile.Known.Path(h.Dir())
	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := h.Update(func(k *Known) error { k.Learn(Report{Node: node("a"), Path: "/a"}); return nil })
	if text, _ := os.ReadFile(path); k == nil || err == nil || !strings.Contains(err.Error(), path) || string(text) != "{" {
		t.Errorf("got %v, %v, and the file %q", k, err, text)
	}
}

// FuzzKnown checks that any file that is accepted can be used, changed, and read again.
func FuzzKnown(f *testing.F) {
	k := newKnown()
	k.Learn(Report{node("a"), "/a", []Member{on("laptop", "l:a", "h:1"), forgotten(on("laptop", "l:x")), plain("s:a")}})
	f.Add(k.encode())
	f.Add([]byte(`{"folders":null,"machines":[null,{"key":"00"},{"nodes":[null]}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		k, err := parseKnown(text)
		if err != nil {
			return
		}
		for _, m := range k.Machines {
			k.Summarize(m, func(Share) string { return Stopped })
			Match(k.Others(members.Key{}), m.word(), "here")
		}
		Store{}.StillShared(k, node("a"))
		k.Learn(Report{node("a"), "/a", []Member{on("laptop", "s:a"), on("other", "l:x")}})
		k.link(node("n"), node("s:a"))
		k.Addresses(node("a"), node("n"), []string{"h:2"})
		if again, err := parseKnown(k.encode()); err != nil || !bytes.Equal(again.encode(), k.encode()) {
			t.Errorf("got %v after writing %s", err, k.encode())
		}
	})
}

func TestAdviceOnANamesake(t *testing.T) {
	k := named(t, "here").learn("a", on("laptop", "l:a"), on("laptop new", "n:a"), plain("p"))
	old := k.Of(node("l:a"))
	for _, m := range k.Machines {
		for _, state := range []string{Connected, NotConnected} {
			got := k.Summarize(m, func(Share) string { return state }).Advice
			if want := m == old && state == NotConnected; want != (got != "") || want != strings.HasSuffix(got, "remove laptop") {
				t.Errorf("%s, %s: got %q", m.Label(), state, got)
			}
		}
	}
	if got := k.RenameAdvice(old); !strings.HasSuffix(got, "rename laptop-2 laptop") {
		t.Errorf("got %q, want the command that renames laptop-2", got)
	}
}
