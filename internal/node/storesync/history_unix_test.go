//go:build unix

package storesync_test

import (
	"os"
	"testing"
)

func TestFolderIsRestoredToATimeFromTheStore(t *testing.T) {
	large := noise("large", 1, 600<<10)
	onEachMachine(t, []string{"f=0", "good=0", "gone=0", "renamed=r"}, func(a *machine) func(*machine) {
		a.must(os.Symlink("f", a.path("link")))
		noon := a.change("f=1", "good=1", "d/new=1", "d/empty=", large, "gone")
		a.change("f=bad", "large=bad", "d", "link", "later=bad", "renamed>r.locked")
		a.change("f=worse", "later", "r.locked=bad")
		return func(m *machine) {
			m.restore("", noon)
			m.has("f=1", "good=1", "d/new=1", "d/empty=", large, "renamed=r", "r.locked=bad")
			if target, err := os.Readlink(m.path("link")); target != "f" {
				m.t.Errorf("the link leads to %q: %v", target, err)
			}
		}
	})
}
