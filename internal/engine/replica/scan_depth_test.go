package replica

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/level"
)

// deepest is a directory whose contents are too deep.
var deepest = strings.Repeat("d/", folder.MaxDepth-1) + "d"

func (n *node) reportsTooDeep() bool {
	return slices.ContainsFunc(n.ours().Problems, func(p control.Problem) bool {
		return p.Path == deepest && p.Cause == folder.TooDeepCause
	})
}

// contains fails unless the file at path has the content want. "" stands for no file.
func (n *node) contains(path, want string) {
	n.t.Helper()
	if got, _ := os.ReadFile(n.path(path)); string(got) != want {
		n.t.Errorf("%s has %q in ...%s, want %q", n.name, got, path[max(0, len(path)-20):], want)
	}
}

func TestTooDeepIsReportedAndLeftAlone(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	last, below := deepest+"-file", deepest+"/e/f"
	a, b := newNode(t, "a", tree{last: "synced", below: "too deep"}), newNode(t, "b", nil)
	a.start()
	b.start()
	connect(a, b)
	settled(t, a, b)
	b.contains(last, "synced")
	b.contains(below, "")
	a.contains(below, "too deep")
	if !a.reportsTooDeep() || b.reportsTooDeep() {
		t.Errorf("reported by a: %v, by b: %v; want only by a", a.reportsTooDeep(), b.reportsTooDeep())
	}
	side, err := a.replica().AfterPass(t.Context(), b.replica().Node().String(), time.Now())
	if d := side.Differences; err != nil || len(d) != 1 || d[0].Path != deepest || !strings.Contains(d[0].Cause, folder.TooDeepCause) {
		t.Errorf("a pass lists %+v, %v; want the deepest directory", d, err)
	}
	if err := os.Rename(a.path(deepest+"/e"), a.path("e")); err != nil {
		t.Fatal(err)
	}
	settled(t, a, b)
	b.contains("e/f", "too deep")
	if a.reportsTooDeep() {
		t.Error("it is still reported after it has moved up")
	}
}

// Node a has synced the deep paths under an earlier release, b still runs that, and c is new.
func TestTooDeepPathOfAnEarlierReleaseIsLeftAlone(t *testing.T) {
	level.Soak(t)
	t.Parallel()
	below := deepest + "/e/f"
	a, b, c := newNode(t, "a", tree{below: "old"}), newNode(t, "b", nil), newNode(t, "c", nil)
	a.sendsAll()
	b.sendsAll()
	a.start()
	b.start()
	w := connect(a, b)
	settled(t, a, b)
	w.cut()
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.tune = nil
	a.start()
	w.restore()
	c.start()
	connect(b, c)
	settled(t, a, b, c)
	a.contains(below, "old")
	b.contains(below, "old")
	c.contains(below, "")
	if !a.reportsTooDeep() || !c.reportsTooDeep() {
		t.Errorf("reported by a: %v, by c: %v; want by both", a.reportsTooDeep(), c.reportsTooDeep())
	}
	a.write(below, "of a")
	b.write(below, "of b")
	settled(t, a, b, c)
	a.contains(below, "of a")
	b.contains(below, "of b")
}
