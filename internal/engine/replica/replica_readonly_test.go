package replica

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/lock/readonly"
	"resonate/locking"
)

// hasModes waits until files of n have these modes.
func (n *node) hasModes(what string, want map[string]fs.FileMode) {
	n.t.Helper()
	eventually(n.t, what, func() string {
		for path, mode := range want {
			if !hasModes && mode&0o200 != 0 {
				mode = 0o666 // how package os shows a file without the read-only attribute
			}
			if info, err := os.Lstat(n.path(path)); err != nil || info.Mode() != mode {
				return fmt.Sprintf("%s is %v, %v; want %v", path, info, err, mode)
			}
		}
		return ""
	})
}

func treeScope(path string) locking.Scope { return locking.Scope{Kind: locking.Tree, Path: path} }

// The files under other locks still become read-only. The limit also applies if later files exceed it.
func TestLockOnTooManyFilesMakesNoneReadOnly(t *testing.T) {
	t.Parallel()
	const most = 2 * readonly.PerTurn
	files := tree{"small/f": "f"}
	for i := range most {
		files[fmt.Sprintf("big/%d", i)] = ""
	}
	a := startNode(t, "a", files)
	settled(t, a)
	a.inLoop(func(r *Replica) { r.readOnly.Limit = most })
	a.replica().MarkLocked([]locking.Scope{treeScope("big"), treeScope("small")})
	a.hasModes("all are protected", map[string]fs.FileMode{"small/f": 0o444, "big/0": 0o444, fmt.Sprintf("big/%d", most-1): 0o444})
	a.write("big/more", "one more")
	a.hasModes("none is protected", map[string]fs.FileMode{"small/f": 0o444, "big/0": 0o644, fmt.Sprintf("big/%d", most-1): 0o644, "big/more": 0o644})
	if !strings.Contains(a.log.String(), "too many files") {
		t.Error("the log does not say so")
	}
	a.replica().MarkLocked(nil)
	a.hasModes("none is protected", map[string]fs.FileMode{"small/f": 0o644})
	a.replica().MarkLocked([]locking.Scope{treeScope("big"), treeScope("small")})
	a.hasModes("one is protected", map[string]fs.FileMode{"small/f": 0o444, "big/0": 0o644})
}

// A check of the folder finds no damage, and the next start restores the modes. A clean stop restores them too.
func TestReadOnlyFilesBecomeWritableAgainAfterAKill(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "f", "dir/g": "g"})
	settled(t, a)
	root := a.status().Roots
	protected, free := map[string]fs.FileMode{"f": 0o444, "dir/g": 0o444}, map[string]fs.FileMode{"f": 0o644, "dir/g": 0o644}
	a.replica().MarkLocked([]locking.Scope{treeScope("")})
	a.hasModes("protected", protected)
	settled(t, a)
	a.kill()
	a.hasModes("still protected", protected)
	o := Options{Dir: a.o.Dir, StateHome: a.o.StateHome, Log: a.o.Log}
	report := func(rep control.CheckReport) error {
		if rep.Difference != nil {
			t.Errorf("found: %+v", rep.Difference)
		}
		return nil
	}
	err := a.onceReleased(func() error { return CheckAlone(t.Context(), o, control.CheckOptions{Read: true}, report) })
	if err != nil {
		t.Fatal(err)
	}
	a.start()
	settled(t, a)
	a.hasModes("undone", free)
	if got := a.status().Roots; got != root {
		t.Errorf("the tree is %+v, and was %+v", got, root)
	}
	a.replica().MarkLocked([]locking.Scope{treeScope("")})
	a.hasModes("protected", protected)
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.hasModes("undone at the end", free)
}
