package replica

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// synced returns the paths that a node takes for synced and live.
func (n *node) synced() (out []string) {
	n.t.Helper()
	n.inLoop(func(r *Replica) {
		for path, e := range r.tree.All("") {
			if e.Live() {
				out = append(out, path)
			}
		}
	})
	slices.Sort(out)
	return out
}

// settledAs waits until all nodes have settled with exactly the given paths live in their trees, and each folder as
// wanted.
func settledAs(t testing.TB, live []string, want map[*node]tree) {
	t.Helper()
	settledWith(t, slices.Collect(maps.Keys(want)), func() string {
		for n, tr := range want {
			if d := n.tree().diff(tr); d != "" {
				return n.name + ": " + d
			}
			if got := n.synced(); !slices.Equal(got, live) {
				return n.name + " has agreed on " + strings.Join(got, " ")
			}
		}
		return ""
	})
}

func (n *node) problemAt(path string) (cause string) {
	for _, p := range n.status().Problems {
		if p.Path == path {
			cause = p.Cause
		}
	}
	return cause
}

const rule = ignore.Name

func TestRulesApplyFromTheFirstScan(t *testing.T) {
	t.Parallel()
	a := newNode(t, "a", tree{
		rule: "*.log\nnode_modules/\n", "x.log": "x", "f": "f", "d/y.log": "y", "node_modules/m/i.js": "m",
		"d/" + rule: "!y.log\n", "node_modules/" + rule: "!*\n", "e/node_modules": "a file of that name",
	})
	a.start()
	b := startNode(t, "b", tree{"y.log": "of b"})
	until(t, "b has scanned", func() bool { return slices.Contains(b.synced(), "y.log") })
	connect(a, b)
	synced := tree{rule: "*.log\nnode_modules/\n", "f": "f", "d/y.log": "y", "d/" + rule: "!y.log\n", "e/node_modules": "a file of that name"}
	atA, atB := maps.Clone(synced), maps.Clone(synced)
	maps.Copy(atA, tree{"x.log": "x", "node_modules/m/i.js": "m", "node_modules/" + rule: "!*\n"})
	atB["y.log"] = "of b" // b had no rules when it was found
	settledAs(t, []string{rule, "d", "d/" + rule, "d/y.log", "e", "e/node_modules", "f", "y.log"}, map[*node]tree{a: atA, b: atB})
	if w := a.replica().watcher.Status(); w.Watched != 3 {
		t.Errorf("%d directories are watched, want the folder, d and e alone", w.Watched)
	}
}

// A peer deletes a directory file by file, and the rule file early. The files that it ignores here must not be sent.
func TestRuleFileIsDeletedAfterItsDirectorysFiles(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"d/" + rule: "*.log\n"})
	settled(t, n)
	now := time.Now()
	for _, row := range []struct {
		reported, changed time.Duration // ago
		waits             bool
	}{{0, time.Hour, true}, {10 * time.Second, time.Second, true}, {10 * time.Second, 10 * time.Second, false}, {time.Minute, 0, false}} {
		n.inLoop(func(r *Replica) {
			r.sessions.LastChange = now.Add(-row.changed)
			in := &incoming{path: "d/" + rule, theirs: &merkle.Entry{Kind: merkle.Tombstone}, receivedAt: now.Add(-row.reported)}
			r.paths.setIncoming(in.path, []*incoming{in})
			defer r.paths.setIncoming(in.path, nil)
			if got := r.planner.next(in.path, now).For == reconcile.ForRules; got != row.waits {
				t.Errorf("reported %v ago, last change %v ago: waits %t, want %t", row.reported, row.changed, got, row.waits)
			}
		})
	}
}

func TestIgnoredByNamesTheRule(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"d/" + rule: "# logs\n*.log\n!keep.log\n"})
	if _, err := a.replica().Ignore(t.Context(), []string{"*.tmp"}); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		path    string
		by      ignore.Rule
		ignored bool
	}{
		{"d/x.log", ignore.Rule{Source: "d/" + rule, Line: 2, Pattern: "*.log"}, true},
		{"d/keep.log", ignore.Rule{Source: "d/" + rule, Line: 3, Pattern: "!keep.log", Negated: true}, false},
		{"x.log", ignore.Rule{}, false},
		{"d/x.tmp", ignore.Rule{Source: filepath.Join(a.replica().State(), "ignore"), Line: 1, Pattern: "*.tmp"}, true},
	} {
		a.inLoop(func(r *Replica) {
			if by, ignored := r.rules.Match(row.path, false); by != row.by || ignored != row.ignored {
				t.Errorf("%s: got %+v, %v, want %+v, %v", row.path, by, ignored, row.by, row.ignored)
			}
		})
	}
}

func TestInvalidPatternsAreRejected(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", nil)
	for _, p := range []string{"", "# x", "a\nb", "/", "[a", "   "} {
		if n, err := a.replica().Ignore(t.Context(), []string{"ok", p}); n != 0 || !errors.Is(err, control.ErrBadArgument) {
			t.Errorf("Ignore %q: got %d, %v, want ErrBadArgument", p, n, err)
		}
	}
	if got, _ := a.replica().Ignored(t.Context()); len(got) != 0 {
		t.Errorf("patterns were added: %q", got)
	}
}

func TestIgnoredFileKeepsItsDirectoryFromBecomingAFile(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{rule: "*.key\n", "d/f": "f", "d/my.key": "secret"}), startNode(t, "b", nil)
	connect(a, b)
	until(t, "b has the directory", func() bool { return b.has("d/f", "f") })
	b.remove("d")
	b.write("d", "a file")
	until(t, "a says what to do", func() bool {
		return slices.ContainsFunc(a.status().Problems, func(p control.Problem) bool {
			return p.Path == "d" && strings.Contains(p.Remedy, "move the ignored")
		})
	})
	a.contains("d/my.key", "secret")
	a.remove("d/my.key")
	synced := tree{rule: "*.key\n", "d": "a file"}
	settledAs(t, []string{rule, "d"}, map[*node]tree{a: synced, b: synced})
}
