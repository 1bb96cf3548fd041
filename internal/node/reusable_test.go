package node

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/network/members"
	"resonate/internal/node/clone"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// inviteMany returns a reusable code, once the other members know it.
func (m *testNode) inviteMany(terms control.InviteOptions, others ...*testNode) members.Code {
	m.t.Helper()
	terms.TTL = time.Hour
	made, err := m.InviteReusable(m.t.Context(), terms)
	if err != nil {
		m.t.Fatal(err)
	}
	code, _ := members.ParseCode(made.Code)
	eventually(m.t, "the code spreads", func() string {
		for _, other := range others {
			if !other.replica.Members().HasCode(code) {
				return other.name + " lacks it"
			}
		}
		return ""
	})
	return code
}

// TestReusableCode has more machines than are served at once join at a member, while the maker is off.
func TestReusableCode(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b, stranger := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "x", nil)
	b.joins(a)
	code, forGuests := a.inviteMany(control.InviteOptions{}, b), a.inviteMany(control.InviteOptions{ReadOnly: true}, b)
	a.end()
	var boots sync.WaitGroup
	for i := range 6 {
		m := newMachine(t, fmt.Sprint(i), nil)
		boots.Go(func() {
			if _, err := m.Join(t.Context(), b.address(), code, yes); err != nil {
				t.Error(err)
			}
		})
	}
	boots.Wait()
	allKnow(t, "0 1 2 3 4 5 a b", b)
	g := newMachine(t, "g", nil)
	if _, err := g.Join(t.Context(), stranger.address(), code, yes); !errors.Is(err, errNotInviter) {
		t.Errorf("at a stranger: got %v, want %v", err, errNotInviter)
	}
	if _, err := g.Join(t.Context(), b.address(), forGuests, yes); err != nil || !isGuest(g.replica.Members()) || g.replica.Members().HasCode(code) {
		t.Errorf("with the read-only code: got %v, or no guest, or one that knows a code", err)
	}
	if done, err := b.CancelInvitation(t.Context(), code.ReusableID()); !done.Cancelled || len(done.Unheard) == 0 || err != nil {
		t.Fatalf("cancel: got %+v, %v, want that a has not heard of it", done, err)
	}
	if open := b.reusables.open(); len(open) != 1 || open[0].ID() != forGuests.ReusableID() {
		t.Errorf("got the open codes %v, want the read-only one", open)
	}
	if _, err := stranger.Join(t.Context(), b.address(), code, yes); err == nil {
		t.Error("a cancelled code admits")
	}
}

func TestEphemeralIsForgottenAndTold(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b, e := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "e", nil)
	b.joins(a)
	if _, err := e.Join(t.Context(), b.address(), a.inviteMany(control.InviteOptions{Ephemeral: 3 * time.Second}, b), yes); err != nil {
		t.Fatal(err)
	}
	e.write("upload", "photo")
	a.comes("upload", "photo")
	e.end()
	allKnow(t, "(e) a b", a, b)
	e.start()
	eventually(t, "it is told", func() string {
		var st control.Status
		if e.AddStatus(&st); st.State != "forgotten" {
			return "its state is " + st.State
		}
		return ""
	})
	a.comes("upload", "photo")
	e.comes("upload", "photo")
}

// TestEphemeralJoinsAgain has a forgotten node come back with an edit that it has not sent.
func TestEphemeralJoinsAgain(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, e := newMachine(t, "a", map[string]string{"page": "old"}), newMachine(t, "e", nil)
	code := a.inviteMany(control.InviteOptions{Ephemeral: time.Hour})
	if _, err := e.Join(t.Context(), a.address(), code, yes); err != nil {
		t.Fatal(err)
	}
	e.comes("page", "old")
	e.end()
	e.write("page", "edited")
	if err := clone.NoteRefused(e.replica.State(), clone.Expired); err != nil {
		t.Fatal(err)
	}
	e.tune = append(e.tune, func(o *Options) { o.Joining = true })
	e.start()
	if got := e.dialled(); len(got) > 0 {
		t.Errorf("before the join: got %v to dial, want nothing", got)
	}
	_, err := e.Join(t.Context(), a.address(), code, func(p Preview) (bool, error) {
		if !p.Returns || p.Yields {
			t.Errorf("got the preview %+v, want that of a returning node", p)
		}
		return true, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	a.comes("page", "edited")
}

func TestWildcardIsNoAddressToDial(t *testing.T) {
	for bound, want := range map[string]string{"[::]:7001": "127.0.0.1:7001", "0.0.0.0:7001": "127.0.0.1:7001", "[::1]:7001": "[::1]:7001"} {
		if got := onThisMachine(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(bound))); got != want {
			t.Errorf("%s: got %s, want %s", bound, got, want)
		}
	}
}

// age restarts machines with the traces of so many further nodes that have changed the folder, and have left.
func age(t testing.TB, authors int, machines ...*testNode) {
	t.Helper()
	var gone merkle.Vector
	for i := range authors {
		id := merkle.HashBlock(fmt.Append(nil, i))
		gone = gone.With(merkle.NodeID(id[:]), merkle.Stamp(time.Now().UnixMicro()))
	}
	for _, m := range machines {
		m.end()
		x, err := index.Open(filepath.Join(m.replica.State(), "index.db"))
		if err != nil {
			t.Fatal(err)
		}
		meta := x.Meta()
		meta.Seen, meta.Horizon = meta.Seen.Join(gone), meta.Horizon.Join(gone)
		for i := range meta.Members {
			meta.Members[i].Seen = meta.Members[i].Seen.Join(gone)
		}
		if err := errors.Join(x.Commit(nil, &meta), x.Close()); err != nil {
			t.Fatal(err)
		}
		m.start()
		settled(t, machines...) // so that the next one knows the new port
	}
}

func TestReusableCodeEndsBeforeVectorsAreFull(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, last, late := newMachine(t, "a", nil), newMachine(t, "last", nil), newMachine(t, "late", nil)
	code, forGuests := a.inviteMany(control.InviteOptions{}), a.inviteMany(control.InviteOptions{ReadOnly: true})
	age(t, maxAuthors-1, a)
	if _, err := last.Join(t.Context(), a.address(), code, yes); err != nil {
		t.Fatal(err)
	}
	settled(t, a, last)
	last.write("upload", "photo")
	a.comes("upload", "photo")
	settled(t, a, last)
	if _, err := late.Join(t.Context(), a.address(), code, yes); err == nil || !strings.Contains(err.Error(), "to a new folder") {
		t.Fatalf("got %v, want a refusal that says what to do", err)
	}
	allKnow(t, "a last", a)
	if _, err := late.Join(t.Context(), a.address(), forGuests, yes); err != nil {
		t.Errorf("a guest: %v", err)
	}
}

func TestNoWriterIsAdmittedToAFullFolder(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b, late := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "late", nil)
	age(t, replica.MaxWriters-1, a)
	b.joins(a)
	settled(t, a, b)
	_, byCode := late.Join(t.Context(), a.address(), a.invite(), yes)
	_, byKey := a.Trust(t.Context(), late.replica.Identity().AuthorizedKey())
	byLogin := a.admit(t.Context(), late.replica.Members().Key(), "")
	for way, err := range map[string]error{"code": byCode, "key": byKey, "login": byLogin} {
		if err == nil || !strings.Contains(err.Error(), "to a new folder") {
			t.Errorf("by a %s: got %v, want a refusal that says what to do", way, err)
		}
	}
	b.end()
	c := cloneOf(b, `0123456789abcdef "another"`)
	b.start()
	c.start()
	eventually(t, "the clone is refused", func() string {
		if log := c.log.String(); !strings.Contains(log, "to a new folder") {
			return log
		}
		return ""
	})
	b.write("first", "of a member")
	a.comes("first", "of a member")
}

// TestCloneDoesNotUseTheOriginalsDaemon checks what keeps a clone's commands from the socket that its copy names.
func TestCloneDoesNotUseTheOriginalsDaemon(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", nil)
	a.end()
	c := cloneOf(a, `0123456789abcdef "another"`)
	state := filepath.Join(c.home, strings.TrimPrefix(a.replica.State(), a.home))
	if err := errors.Join(folder.NoteState(a.dir, state), folder.NoteState(c.dir, state)); err != nil {
		t.Fatal(err)
	}
	if original, copied := clone.IsUnsplit(a.dir), clone.IsUnsplit(c.dir); original || !copied {
		t.Errorf("got %v for the original and %v for the copy, want false and true", original, copied)
	}
}

// cloneOf copies a stopped machine, as if the original had run on the system of this line of the file "systems".
func cloneOf(m *testNode, system string) *testNode {
	m.t.Helper()
	c := prepareMachine(m.t, m.name, nil)
	state := filepath.Join(c.home, strings.TrimPrefix(m.replica.State(), m.home))
	err := os.CopyFS(c.home, os.DirFS(m.home))
	_ = filepath.WalkDir(c.home, func(path string, d os.DirEntry, _ error) error {
		original := filepath.Join(m.home, strings.TrimPrefix(path, c.home))
		if info, err := os.Stat(original); err == nil {
			_ = errors.Join(os.Chmod(path, info.Mode()), os.Chtimes(path, info.ModTime(), info.ModTime()))
		}
		return nil
	})
	err = errors.Join(err, os.WriteFile(filepath.Join(state, "place"), []byte(c.dir+"\n"), 0o600), os.WriteFile(filepath.Join(state, "systems"), []byte(system+"\n"), 0o600))
	if err != nil {
		m.t.Fatal(err)
	}
	return c
}

// TestCloneBecomesAMember starts an old image. It syncs beside its original, and brings no deleted file back.
func TestCloneBecomesAMember(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b := newMachine(t, "a", map[string]string{"old": "old", "page": "first"}), newMachine(t, "b", nil)
	b.joins(a)
	settled(t, a, b)
	b.end()
	c := cloneOf(b, `0123456789abcdef "another"`)
	b.start()
	if err := os.Remove(filepath.Join(a.dir, "old")); err != nil {
		t.Fatal(err)
	}
	a.write("page", "second")
	b.comes("page", "second")
	eventually(t, "the tombstone is dropped", func() string {
		if page, err := a.replica.Why(t.Context(), control.WhyQuery{Path: "old"}); err != nil || page.State != "unknown" {
			return fmt.Sprint(page, err)
		}
		return ""
	})
	c.start()
	c.comes("page", "second")
	b.write("upload", "photo")
	c.comes("upload", "photo")
	allKnow(t, "a b b", a, b, c)
	settled(t, a, c)
	if entries, _ := os.ReadDir(a.dir); len(entries) != 3 {
		t.Errorf("a has %v, want .resonate, page and upload", entries)
	}
}

// TestLockedOutCloneIsShown starts a clone that nothing distinguishes from its original.
func TestLockedOutCloneIsShown(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	b.joins(a)
	settled(t, a, b)
	b.end()
	c := cloneOf(b, "")
	b.start()
	settled(t, a, b)
	c.start()
	eventually(t, "a shows it", func() string {
		st, err := a.replica.Status(t.Context())
		if err != nil || st.State == "in sync" || st.Peers[0].InSync || !strings.Contains(st.Peers[0].Blocked, "locked out") {
			return fmt.Sprint(st.State, st.Peers, err)
		}
		return ""
	})
}
