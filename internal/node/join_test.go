package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
)

// TestJoin has a second machine join the first, and a third the second: all know each other, and have everything.
func TestJoin(t *testing.T) {
	t.Parallel()
	port := freePort(t) // c knows no other way to b, which listens on loopback
	a := newMachine(t, "a", map[string]string{"f": "a's", "same": "same"})
	b := newMachine(t, "b", map[string]string{"f": "b's", "same": "same", "only b": "b's"},
		tuned(func(o *Options) { o.Port = port }))
	c := newMachine(t, "c", nil)
	var seen Preview
	_, err := b.Join(t.Context(), a.address(), a.invite(), func(p Preview) (bool, error) { seen = p; return true, nil })
	if err != nil {
		t.Fatal(err)
	}
	if got := seen.Compared; got.Same != 1 || got.OnlyHere.Count != 1 || got.OnlyThere.Count != 0 || got.Differing.Count != 1 || seen.Files != 2 {
		t.Errorf("preview: got %+v", seen)
	}
	settled(t, a, b)
	c.joins(b)
	allKnow(t, "a b c", a, b, c)
	settled(t, a, b, c)
	if entries, _ := os.ReadDir(c.dir); len(entries) != 5 { // .resonate, f, its conflict copy, same, only b
		t.Errorf("c has %v", entries)
	}

	// After a restart the nodes still know each other, and reconnect without configuration.
	b.end()
	b.start()
	b.write("later", "later")
	a.comes("later", "later")
	c.comes("later", "later")
	settled(t, a, b, c)
}

// TestJoinsAfterReading joins two machines that have just started with a large file. The preview includes the files of
// both.
func TestJoinsAfterReading(t *testing.T) {
	level.E2E(t)
	long := map[string]string{"long": strings.Repeat("0123456789abcdef", 8<<20)}
	a, b := newMachine(t, "a", long), newMachine(t, "b", long)
	var seen Preview
	if _, err := b.Join(t.Context(), a.address(), a.invite(), func(p Preview) (bool, error) { seen = p; return true, nil }); err != nil {
		t.Fatal(err)
	}
	if seen.Compared.Same != 1 || seen.Files != 1 {
		t.Errorf("preview: got %+v, want one file that both have", seen)
	}
}

// TestCodeServesOnce shows a code twice, a wrong one, one of another node, and one that was cancelled.
func TestCodeServesOnce(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "c", nil)
	used := a.invite()
	if _, err := b.Join(t.Context(), a.address(), used, yes); err != nil {
		t.Fatal(err)
	}
	refused := func(what string, code members.Code, want string) {
		t.Helper()
		if _, err := c.Join(t.Context(), a.address(), code, yes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", what, err, want)
		}
	}
	refused("used", used, "refused")
	wrong := a.invite()
	wrong.Secret[0] ^= 1
	refused("wrong secret", wrong, "code is wrong")
	refused("another node's", b.invite(), "the invitation code does not match")
	cancelled := a.invite()
	if done, err := a.CancelInvitation(t.Context(), ""); !done.Cancelled || err != nil {
		t.Errorf("cancel: got %v, %v", done, err)
	}
	refused("cancelled", cancelled, "refused")
	allKnow(t, "a b", a, b)
	c.joins(a)
	allKnow(t, "a b c", a, b, c)
}

// TestDeclinedJoin declines after the preview. Nothing changes, and the code stays valid.
func TestDeclinedJoin(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", map[string]string{"f": "a's"})
	b := newMachine(t, "b", map[string]string{"g": "b's"})
	code := a.invite()
	_, err := b.Join(t.Context(), a.address(), code, func(Preview) (bool, error) { return false, nil })
	if !errors.Is(err, ErrDeclined) {
		t.Fatalf("got %v, want %v", err, ErrDeclined)
	}
	allKnow(t, "a", a)
	allKnow(t, "b", b)
	eventually(t, "the code serves again", func() string {
		if _, err := b.Join(t.Context(), a.address(), code, yes); err != nil {
			return err.Error()
		}
		return ""
	})
	settled(t, a, b)
}

// TestJoinAgain drops the connection during the question, unnoticed by the inviter. The code works again for the same
// machine, and then for nobody.
func TestJoinAgain(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", map[string]string{"f": "a's"})
	b, c := newMachine(t, "b", map[string]string{"g": "b's"}), newMachine(t, "c", nil)
	code := a.invite()
	asked, answer, first := make(chan bool), make(chan bool), make(chan error, 1)
	go func() {
		_, err := b.Join(t.Context(), a.address(), code, func(Preview) (bool, error) { close(asked); return <-answer, nil })
		first <- err
	}()
	select {
	case <-asked:
	case err := <-first:
		t.Fatalf("first join: %v", err)
	}
	if _, err := c.Join(t.Context(), a.address(), code, yes); err == nil {
		t.Error("another machine joins while the code is taken")
	}
	_, err := b.Join(t.Context(), a.address(), code, yes)
	answer <- true
	if err != nil {
		t.Errorf("again: %v", err)
	}
	if err := <-first; err == nil {
		t.Error("the first connection still serves")
	}
	if _, err := c.Join(t.Context(), a.address(), code, yes); err == nil {
		t.Error("the code serves another machine, too")
	}
	allKnow(t, "a b", a, b)
}

// TestSharedFolderDoesNotJoin has a machine join that shares its folder with another already.
func TestSharedFolderDoesNotJoin(t *testing.T) {
	t.Parallel()
	a, b, c, d := newMachine(t, "a", nil), newMachine(t, "b", nil), newMachine(t, "c", nil), newMachine(t, "d", nil)
	b.joins(a)
	d.joins(c)
	allKnow(t, "a b", a, b)
	allKnow(t, "c d", c, d)
	eventually(t, "both folders are shared", func() string {
		for _, m := range []*testNode{a, c} {
			if s, err := m.Replica().Status(t.Context()); err != nil || !s.Folder.Shared {
				return fmt.Sprintf("%s is not: %v", m.name, err)
			}
		}
		return ""
	})
	if _, err := c.Join(t.Context(), a.address(), a.invite(), yes); err == nil || !strings.Contains(err.Error(), "cannot be merged") {
		t.Errorf("got %v, want a refusal", err)
	}
}

// TestJoinFusesNoFolders has machines join a new folder, although somebody else has access to their own.
func TestJoinFusesNoFolders(t *testing.T) {
	t.Parallel()
	private := newMachine(t, "private", map[string]string{"salary": "secret"})
	for kind, invite := range map[string]func(*Node, context.Context, time.Duration) (control.Invitation, error){
		"member": (*Node).Invite, "visitor": (*Node).InviteGuest,
	} {
		owner, other := newMachine(t, "owner", nil), newMachine(t, kind, nil)
		made, err := invite(owner.Node, t.Context(), time.Hour)
		code, _ := members.ParseCode(made.Code)
		if err == nil {
			_, err = other.Join(t.Context(), owner.address(), code, yes)
		}
		if err != nil {
			t.Fatal(err)
		}
		_, err = owner.Join(t.Context(), private.address(), private.invite(), yes)
		if !errors.Is(err, ErrOtherFolder) || !strings.Contains(err.Error(), "already shared with ") {
			t.Errorf("with a %s: got %v, want a refusal that names it", kind, err)
		}
	}
	allKnow(t, "private", private)
}

// TestForget has one member forget another. Its sessions close, all refuse it with the reason, and its changes are not
// synced. It rejoins as a new node.
func TestForget(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a", map[string]string{"f": "base"}), newMachine(t, "b", nil), newMachine(t, "c", nil)
	b.joins(a)
	c.joins(a)
	allKnow(t, "a b c", a, b, c)
	settled(t, a, b, c)
	begun := time.Now()
	if m, err := a.Forget(t.Context(), b.Replica().Node().String()[:6]); err != nil || m.State != "forgotten" {
		t.Fatalf("forget: got %+v, %v", m, err)
	}
	eventually(t, "the session with b ends", func() string {
		s, err := a.Replica().Status(t.Context())
		if err != nil {
			return err.Error()
		}
		if slices.ContainsFunc(s.Peers, func(p control.Peer) bool { return p.ID == b.Replica().Node().String() && p.State == "connected" }) {
			return "it is connected"
		}
		return ""
	})
	t.Logf("the session ended after %v", time.Since(begun).Round(time.Millisecond))
	allKnow(t, "(b) a c", a, c)
	b.write("f", "b's, after it was forgotten")
	a.write("g", "a's")
	settled(t, a, c)
	eventually(t, "b is notified", func() string { // in the last message of the session, or when it dials again
		list, err := b.Members(t.Context())
		if err != nil {
			return err.Error()
		}
		if !slices.ContainsFunc(list, func(m control.Member) bool { return strings.Contains(m.Error, "was forgotten") }) {
			return fmt.Sprintf("it sees %+v", list)
		}
		return ""
	})
	if got, _ := os.ReadFile(filepath.Join(a.dir, "f")); string(got) != "base" {
		t.Errorf("a forgotten node's change came through: %q", got)
	}
	if err := os.Remove(filepath.Join(a.dir, "g")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a deletion does not wait for a forgotten node", func() string {
		for _, m := range []*testNode{a, c} {
			page, err := m.Replica().Tree(t.Context(), control.TreeQuery{Deleted: true})
			if err != nil {
				return err.Error()
			}
			if i := slices.IndexFunc(page.Entries, func(e control.TreeEntry) bool { return e.Path == "g" }); i >= 0 {
				return fmt.Sprintf("%s has %+v", m.name, page.Entries[i])
			}
		}
		return ""
	})
	if _, err := a.Forget(t.Context(), "nobody"); !errors.Is(err, control.ErrNotFound) {
		t.Errorf("forget nobody: got %v", err)
	}

	c.end() // members that learned of it from others refuse it too, also after a restart
	c.start()
	if err := c.trusted(b.replica.Identity().PublicKey()); err == nil || !strings.Contains(err.Error(), "forgotten") {
		t.Errorf("c trusts a forgotten key: %v", err)
	}
}

// TestForgottenWhileAway forgets an offline node. When it returns it gets the right remedy, and no useless one.
func TestForgottenWhileAway(t *testing.T) {
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	b.joins(a)
	allKnow(t, "a b", a, b)
	b.end()
	if _, err := a.Forget(t.Context(), b.Replica().Node().String()); err != nil {
		t.Fatal(err)
	}
	b.start()
	helps := func(err string) bool {
		return strings.Contains(err, "forgotten") && strings.Contains(err, "resonate invite")
	}
	eventually(t, "b is notified", func() string {
		s, err := b.Replica().Status(t.Context())
		if err != nil {
			return err.Error()
		}
		if !slices.ContainsFunc(s.Peers, func(p control.Peer) bool { return helps(p.Error) }) {
			return fmt.Sprintf("it sees %+v", s.Peers)
		}
		return ""
	})
	if _, err := b.Join(t.Context(), a.address(), a.invite(), yes); !errors.Is(err, ErrForgotten) {
		t.Errorf("join with the key that was forgotten: got %v, want ErrForgotten", err)
	}
}

// TestLeave has a node leave, and the others learn of it.
func TestLeave(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a", map[string]string{"f": "base"}), newMachine(t, "b", nil), newMachine(t, "c", nil)
	b.joins(a)
	c.joins(a)
	allKnow(t, "a b c", a, b, c)
	if err := b.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	allKnow(t, "(b) a c", a, b, c)
	if s, err := b.Replica().Status(t.Context()); err != nil || s.State != "forgotten" {
		t.Errorf("b is %q, %v, want forgotten", s.State, err)
	}
}

// TestMemberWithTheSameAddress has a member announce an address that this machine has too, as with container networks.
// The node must not dial it, and then log its own refusal.
func TestMemberWithTheSameAddress(t *testing.T) {
	a := newMachine(t, "a", nil)
	_, private, _ := ed25519.GenerateKey(nil)
	gone := members.New(private)
	if _, err := gone.Profile("gone", []string{a.address()}, false, time.Now()); err != nil {
		t.Fatal(err)
	}
	err := a.Replica().ChangeMembers(t.Context(), func(set *members.Set) error {
		list, err := members.Decode(gone.Encode())
		if err == nil {
			_, err = set.Admit(gone.Key(), "", time.Now())
		}
		if err == nil {
			_, err = set.Merge(list)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "it is known whether the member can be dialled", func() string {
		s, err := a.Replica().Status(t.Context())
		if err != nil || len(s.Peers) != 1 || s.Peers[0].Error == "" {
			return fmt.Sprintf("%+v, %v", s.Peers, err)
		}
		if want := "no known address"; !strings.Contains(s.Peers[0].Error, want) {
			t.Errorf("got %q, want %q", s.Peers[0].Error, want)
		}
		return ""
	})
	if log := a.log.String(); strings.Contains(log, "refused a connection") || strings.Contains(log, "not paired") {
		t.Errorf("it has dialled itself, and logs:\n%s", log)
	}
}

// TestTrust makes members of two nodes by their keys alone.
func TestTrust(t *testing.T) {
	a, b := newMachine(t, "a", map[string]string{"f": "base"}), newMachine(t, "b", nil)
	for _, pair := range [][2]*testNode{{a, b}, {b, a}} {
		if _, err := pair[0].Trust(t.Context(), "# by hand\n"+pair[1].replica.Identity().AuthorizedKey()+" x:"+pair[1].name+"\n"); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.SetPeers([]string{a.address()}); err != nil {
		t.Fatal(err)
	}
	settled(t, a, b)
	allKnow(t, "a b", a, b)
	if _, err := a.Trust(t.Context(), "ssh-rsa AAAA"); !errors.Is(err, control.ErrBadArgument) {
		t.Errorf("bad key: got %v", err)
	}
}

// TestRename gives a member a name that all know.
func TestRename(t *testing.T) {
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	b.joins(a)
	allKnow(t, "a b", a, b)
	if _, err := a.Rename(t.Context(), b.Replica().Node().String(), "x:laptop"); err != nil {
		t.Fatal(err)
	}
	allKnow(t, "a laptop", a, b)
	if _, err := a.Rename(t.Context(), "x:laptop", "bad\nname"); !errors.Is(err, control.ErrBadArgument) {
		t.Errorf("bad name: got %v", err)
	}
}

func TestReach(t *testing.T) {
	state := t.TempDir()
	want := listenState{open: true, joined: []string{"a.example:1", "[::1]:2"}, last: map[string]string{"b:3": "id"}}
	if err := want.save(state); err != nil {
		t.Fatal(err)
	}
	got, err := loadReach(statefile.Reach, state)
	if err != nil || got.open != want.open || !slices.Equal(got.joined, want.joined) || got.last["b:3"] != "id" {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if got := parseReach([]byte("later\njoined nonsense\n")); got.open || len(got.joined) > 0 {
		t.Errorf("unknown lines: got %+v", got)
	}
}

// FuzzJoinTalk parses any bytes as a joiner's messages.
func FuzzJoinTalk(f *testing.F) {
	f.Add([]byte(`{"protocol":1,"name":"x"}` + "\n" + `{"join":true}` + "\n"))
	f.Add([]byte(`{"entries":[{"path":"a","kind":"file"}],"more":true}` + "\n"))
	f.Add([]byte("\n\n{"))
	f.Fuzz(func(t *testing.T, data []byte) {
		talk := newJoinConn(struct {
			*bytes.Reader
			discard
		}{Reader: bytes.NewReader(data)})
		var hello joinHello
		var page control.TreePage
		var admitted joinAdmission
		for _, v := range []any{&hello, &page, &admitted} {
			if talk.receive(v) != nil {
				return
			}
		}
		_, _ = members.Decode(admitted.Members)
	})
}

type discard struct{}

func (discard) Write(p []byte) (int, error) { return len(p), nil }
