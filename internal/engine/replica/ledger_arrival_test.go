package replica

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/network/members"
)

func TestNewMemberGetsNoVersionThatEndedBeforeItJoined(t *testing.T) {
	t.Parallel()
	for name, isAway := range map[string]bool{"from a member that was there": false, "from one that was away": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, ab := sharing(t, tree{"deleted": "secret", "dir/f": "secret", "edited": "secret", "old": "old"})
			secret := b.entry("deleted")
			if isAway {
				ab.cut()
			}
			a.remove("deleted")
			a.remove("dir")
			a.write("edited", "public")
			want := tree{"edited": "public", "old": "old"}
			if until(t, "a has published its changes", func() bool {
				return !a.entry("deleted").Live() && !a.entry("dir").Live() && a.entry("edited").Content != secret.Content
			}); !isAway {
				holds(t, want, a, b)
			}
			c := startNode(t, "c", nil)
			ac := connect(a, c)
			holds(t, want, a, c)
			c.write("edited", "later")
			c.remove("old")
			want = tree{"edited": "later"}
			if holds(t, want, a, c); isAway {
				ab.restore()
			}
			holds(t, want, a, b, c)
			ac.cut()
			connect(b, c)
			holds(t, want, b, c)

			all := c.allHistory("")
			for _, v := range all.Versions {
				var content strings.Builder
				if err := c.replica().ReadVersion(t.Context(), v, &content); err != nil || content.String() == "secret" {
					t.Errorf("c reads %q, %v in %+v", &content, err, v)
				}
			}
			if hint := "(b) keeps versions from before this machine joined"; !strings.Contains(strings.Join(all.Unasked, "\n"), hint) {
				t.Errorf("got the hints %q, want %q", all.Unasked, hint)
			}
			for n, found := range map[*node]bool{a: true, c: false} {
				asker := &peer{ID: n.replica().Node()}
				if err := (blocksHost{b.replica()}).Search(asker, "deleted", secret.Content, secret.Size); (err == nil) != found {
					t.Errorf("%s searches by hash: got %v", n.name, err)
				}
			}
			c.restores("old", time.Time{})
			a.restores("deleted", time.Time{})
		})
	}
}

// host starts a guest that n has admitted.
func (n *node) host(name string) *node {
	n.t.Helper()
	g := startNode(n.t, name, nil)
	inviter, key := n.replica(), g.replica().Members().Key()
	err := errors.Join(inviter.ChangeMembers(n.t.Context(), func(set *members.Set) error {
		_, err := set.AdmitGuest(0, inviter.GuestArrival(), key, name, nil, "", time.Now())
		return err
	}), g.replica().ChangeMembers(n.t.Context(), func(set *members.Set) error {
		list, _ := members.Decode(inviter.Members().EncodeFor(key.ID()))
		_, admitErr := set.Admit(inviter.Members().Key(), "", time.Now())
		_, err := set.Merge(list)
		return errors.Join(admitErr, err)
	}), g.end())
	if err != nil {
		n.t.Fatal(err)
	}
	g.start()
	return g
}

func TestGuestGetsNoNamesFromBeforeItJoined(t *testing.T) {
	t.Parallel()
	a, away, aw := sharing(t, tree{"secret1": "x", "secret2": "moved", "dir/secret3": "x", "dir/f": "f", "later": "x", "last": "x"})
	aw.cut()
	a.remove("secret1")
	a.remove("dir/secret3")
	rename := func(from, to string) {
		if err := os.Rename(a.path(from), a.path(to)); err != nil {
			t.Fatal(err)
		}
		until(t, "a has published a move", func() bool { return !a.entry(from).Live() && a.entry(to).Live() })
	}
	rename("secret2", "public")
	until(t, "a has published its deletions", func() bool { return !a.entry("secret1").Live() && !a.entry("dir/secret3").Live() })
	a.host("secret guest")
	g := a.host("g")
	follows := func() {
		t.Helper()
		eventually(t, "the guest is in sync", func() string {
			if guests := a.status().Guests; !guests[1].InSync || g.status().State != "in sync" {
				return "it is " + g.status().State
			}
			return g.tree().diff(a.tree())
		})
	}
	ag := connect(a, g)
	follows()
	a.remove("later")
	rename("dir", "renamed") // which takes a tombstone along
	follows()
	ag.cut()
	a.remove("last")
	rename("renamed", "again")
	ag.restore()
	follows()

	// The other member hears of the guest while it still has the files.
	list, _ := members.Decode(a.replica().Members().Encode())
	if err := away.replica().ChangeMembers(t.Context(), func(set *members.Set) error { _, err := set.Merge(list); return err }); err != nil {
		t.Fatal(err)
	}
	connect(away, g)
	until(t, "it refuses the guest", func() bool { return strings.Contains(g.log.String(), "has yet to receive") })
	aw.restore()
	until(t, "it serves the guest", func() bool { return away.status().Guests[1].InSync })
	follows()

	state := g.replica().State()
	if err := g.end(); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{g.dir, state} {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			if content, _ := os.ReadFile(path); strings.Contains(path+string(content), "secret") {
				t.Errorf("%s has a name from before the guest came, or that of another guest", path)
			}
			return nil
		})
	}
}
