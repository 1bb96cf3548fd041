package replica

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/casefoldfs"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// newFolding makes a node, not started, on a file system that takes FOO and foo for one, and refuses names with a
// colon.
func newFolding(t testing.TB, name string, tr tree) *node {
	t.Helper()
	n := newNode(t, name, nil)
	err := casefoldfs.Mount(t, t.TempDir(), n.dir, casefoldfs.Options{Refuse: ":"})
	if err != nil {
		skip(t, "no mounts here: %v", err)
	}
	t.Cleanup(func() { n.end() }) // before the mount goes
	tr.write(t, n.dir)
	return n
}

func startFolding(t testing.TB, name string, tr tree) *node {
	t.Helper()
	n := newFolding(t, name, tr)
	n.start()
	return n
}

// tells waits until a node's status has announced a path, or not any more.
func (n *node) tells(path string, want bool) {
	n.t.Helper()
	eventually(n.t, fmt.Sprintf("%s tells of %q: %v", n.name, path, want), func() string {
		problems := n.status().Problems
		if slices.ContainsFunc(problems, func(p control.Problem) bool { return p.Path == path && p.Cause != "" && p.Remedy != "" }) == want {
			return ""
		}
		return fmt.Sprint(problems)
	})
}

// compared has a node compare its whole folder with what it knows, and checks that nothing follows from it.
func (n *node) compared() {
	n.t.Helper()
	before := n.status().Roots
	n.inLoop(func(r *Replica) { r.scanner.startScan("", false) })
	until(n.t, "the folder was compared", func() (done bool) {
		n.inLoop(func(r *Replica) { done = r.scanner.scans == 0 && !r.backlog.busy(changing) })
		return done
	})
	if after := n.status().Roots; after != before {
		n.t.Errorf("%s: roots %v after a comparison of the whole folder, want %v as before", n.name, after, before)
	}
}

// silent checks that nodes whose trees are equal say nothing more.
func silent(t testing.TB, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		if err := n.replica().Wait(t.Context(), ""); err != nil {
			t.Errorf("wait at %s: %v", n.name, err)
		}
		var entries []string
		n.inLoop(func(r *Replica) {
			for path, e := range r.tree.All("") {
				if !e.Live() {
					entries = append(entries, path)
				}
			}
		})
		if len(entries) > 0 {
			t.Errorf("%s has deletions of %q", n.name, entries)
		}
	}
}

var big = strings.Repeat("a long file, which is not sent along but fetched in blocks. ", 20_000)

// passedOn waits until three nodes in a line have settled, and the outer ones hold the wanted tree.
func passedOn(t testing.TB, want tree, a, middle, c *node) {
	t.Helper()
	settledWith(t, []*node{a, middle, c}, func() string { return differing(want, []*node{a, c}) })
}

// The disk of the middle node treats two names as one. It stores one and reports the other, and the third node gets
// both.
func TestClashingNamesPassThroughAFoldingDisk(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, row := range []struct {
		name     string
		tree     tree
		reported []string // one of these
	}{
		{"case", tree{"FOO": "capital", "foo": "small"}, []string{"FOO", "foo"}},
		{"long files", tree{"FOO": big, "foo": big + "small"}, []string{"FOO", "foo"}},
		{"forms of Unicode", tree{"caf\u00e9": "one", "cafe\u0301": "two"}, []string{"caf\u00e9", "cafe\u0301"}},
		{"directories", tree{"Dir/a": "1", "Dir/sub/b": "2", "dir/a": "3", "dir/c": "4"}, []string{"Dir", "dir"}},
		{"file and directory", tree{"x/a": "1", "X": "file"}, []string{"X", "x"}},
		{"links", tree{"l": "-> one", "L": "-> two"}, []string{"l", "L"}},
		{"like our own", tree{".Resonate/tmp/x": "mine", "f": "f"}, []string{".Resonate"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b, c := startNode(t, "a", row.tree), startFolding(t, "b", nil), startNode(t, "c", nil)
			connect(a, b)
			connect(b, c)
			passedOn(t, row.tree, a, b, c)
			eventually(t, "equal trees", func() string {
				if x, y := a.status().Roots, b.status().Roots; x != y {
					return "roots differ"
				}
				return ""
			})
			eventually(t, "one of them is reported", func() string {
				problems := b.status().Problems
				if len(problems) == 1 && slices.Contains(row.reported, problems[0].Path) {
					return ""
				}
				return fmt.Sprint(problems)
			})
			for p, content := range b.tree() {
				if row.tree[p] != content {
					t.Errorf("b holds %.20q at %q, want %.20q", content, p, row.tree[p])
				}
			}
			b.compared()
			b.sound()
			silent(t, a, b, c)
			reported := b.status().Problems[0].Path
			if w, err := b.replica().Why(t.Context(), control.WhyQuery{Path: reported}); err != nil || w.State != "not here" || w.Remedy == "" {
				t.Errorf("why %q: %+v, %v", reported, w, err)
			}
		})
	}
}

// The spelling is changed on either side.
func TestRespelledNameKeepsItsContent(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	base := tree{"foo": "content", "dir/a": "1", "dir/sub/b": "2"}
	want := tree{"FOO": "content", "Dir/a": "1", "Dir/sub/b": "2"}
	for _, row := range []struct {
		name string
		away bool
		do   func(a, b *node)
	}{
		{"elsewhere", false, func(a, _ *node) { a.rename("foo", "FOO"); a.rename("dir", "Dir") }},
		{"elsewhere, while away", true, func(a, _ *node) { a.rename("foo", "FOO"); a.rename("dir", "Dir"); settled(t, a) }},
		{"here", false, func(_, b *node) {
			for from, to := range map[string]string{"foo": "FOO", "dir": "Dir"} { // rename(2) does nothing where both are one
				b.rename(from, "through")
				b.rename("through", to)
			}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b, c := startNode(t, "a", base), startFolding(t, "b", nil), startFolding(t, "c", nil)
			ab, bc := connect(a, b), connect(b, c)
			holds(t, base, a, b, c)
			if row.away {
				ab.cut()
				bc.cut()
			}
			row.do(a, b)
			if row.away {
				ab.restore()
				bc.restore()
			}
			holds(t, want, a, b, c)
			b.write("Dir/new", "noticed")
			want := tree{"FOO": "content", "Dir/a": "1", "Dir/sub/b": "2", "Dir/new": "noticed"}
			holds(t, want, a, b, c)
			b.write("DIR/sub/B", "written under another spelling")
			want["Dir/sub/b"] = "written under another spelling"
			holds(t, want, a, b, c)
			if n := len(b.status().Problems) + len(c.status().Problems); n > 0 {
				t.Errorf("%d problems are reported, want none", n)
			}
			b.sound()
		})
	}
}

// This is TestDirectoryDeletionIsForwardedAfterItsContents on a disk that refuses the directory's name.
func TestRefusedDirectoryDeletionIsForwardedLast(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	checkDirDeletedLast(t, startFolding(t, "a", tree{"stays": "s"}), "d:")
}

// A user on a disk that ignores case creates a name while a peer creates another spelling of it. The user then edits
// and removes the file through further spellings.
func TestConcurrentClashingNamesAreBothKept(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := startNode(t, "a", nil), startFolding(t, "b", nil)
	w := connect(a, b)
	until(t, "they have met", func() bool { return a.status().State == "in sync" })
	w.cut()
	a.write("Readme", "by a")
	b.write("README", "by b")
	settled(t, a)
	settled(t, b)
	w.restore()
	holds(t, tree{"Readme": "by a", "README": "by b"}, a)
	b.tells("Readme", true)
	b.write("readme", "written by b under a third spelling")
	holds(t, tree{"Readme": "by a", "README": "written by b under a third spelling"}, a)
	if d := b.tree().diff(tree{"README": "written by b under a third spelling"}); d != "" {
		t.Error(d)
	}
	b.sound()
	b.remove("reaDME")
	holds(t, tree{"Readme": "by a"}, a, b)
	b.rename("README", "moved")
	holds(t, tree{"moved": "by a"}, a, b)
	b.write("Dir/x", "in a directory")
	holds(t, tree{"moved": "by a", "Dir/x": "in a directory"}, a, b)
	b.remove("DIR")
	holds(t, tree{"moved": "by a"}, a, b)
	b.sound()
}

// Names that differ only in case are written, renamed and removed at random on three nodes. The middle one has a disk
// that ignores case, and is killed once. The trees must become equal, the outer nodes must have all files, and the
// middle one must have one spelling of each name.
func TestRandomTwins(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rnd := rand.New(rand.NewPCG(seed, 7))
			a, b, c := startNode(t, "a", nil), startFolding(t, "b", nil), startNode(t, "c", nil)
			ab, bc := connect(a, b), connect(b, c)
			until(t, "they have met", func() bool { return b.status().State == "in sync" && a.status().State == "in sync" })
			names := []string{"foo", "FOO", "Foo", "d/x", "D/x", "d/X", "D/y", "d", "n:o", "caf\u00e9", "cafe\u0301"}
			for i := range 60 {
				n, p := []*node{a, b, c}[rnd.IntN(3)], names[rnd.IntN(len(names))]
				switch rnd.IntN(6) { // any of them may fail: then nothing is done
				case 0:
					_ = os.RemoveAll(n.path(p))
				case 1:
					_ = os.Rename(n.path(p), n.path(names[rnd.IntN(len(names))]))
				default:
					_ = os.Mkdir(filepath.Dir(n.path(p)), 0o755)
					_ = os.WriteFile(n.path(p), fmt.Append(nil, "content ", i), 0o644)
				}
				switch i {
				case 20:
					ab.cut()
					bc.cut()
				case 30:
					b.kill()
					b.start()
				case 40:
					ab.restore()
					bc.restore()
				default:
					if rnd.IntN(4) == 0 {
						settled(t, n)
					}
				}
			}
			var tr tree
			eventually(t, "equal trees", func() string {
				x, y, z := a.status(), b.status(), c.status()
				tr = a.tree()
				if x.State != "in sync" || y.State != "in sync" || z.State != "in sync" {
					return fmt.Sprint(x.State, ", ", y.State, ", ", z.State, x.Problems, y.Problems, z.Problems)
				}
				return c.tree().diff(tr)
			})
			here := b.tree()
			for p, content := range here {
				if tr[p] != content {
					t.Errorf("b holds %q at %q, want %q", content, p, tr[p])
				}
			}
			for p := range tr {
				first, _, _ := strings.Cut(p, "/") // below a twin of a directory there may be anything
				if _, err := os.Lstat(b.path(first)); err != nil && !strings.HasPrefix(first, "n:o") {
					safety.Errorf(t, "b holds neither %q nor a twin of it, but %q", first, here)
				}
			}
			a.sound()
			b.sound()
			c.sound()
		})
	}
}
