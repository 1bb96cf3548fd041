package replica

import (
	"strings"
	"testing"
	"time"
)

func TestNewMemberGetsNothingThatEndedBeforeItCame(t *testing.T) {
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
			if hint := "b keeps versions from before this machine joined"; !strings.Contains(strings.Join(all.Unasked, "\n"), hint) {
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
