package replica

import (
	"errors"
	"slices"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/safefs"
)

// TestChangePublishedBeforeAKillCausesNoConflict kills a node when a peer has made something of a change that the node
// has reported and not yet written to its index: the change is not taken for one that was made without knowing that.
func TestChangePublishedBeforeAKillCausesNoConflict(t *testing.T) {
	t.Parallel()
	base := tree{"f": "base", "d/in": "inside", "rest": "rest"}
	for _, row := range []struct {
		name string
		here func(a *node)
		path string // which the peer then writes to
		want tree
	}{
		{"edit", func(a *node) { a.write("f", "edited") }, "f", tree{"f": "on top", "d/in": "inside", "rest": "rest"}},
		{"new file", func(a *node) { a.write("new", "new") }, "new", tree{"f": "base", "new": "on top", "d/in": "inside", "rest": "rest"}},
		{"new file in a new directory", func(a *node) { a.write("e/new", "new") }, "e/new", tree{"f": "base", "e/new": "on top", "d/in": "inside", "rest": "rest"}},
		{"renamed file", func(a *node) { a.rename("f", "g") }, "g", tree{"g": "on top", "d/in": "inside", "rest": "rest"}},
		{"renamed directory", func(a *node) { a.rename("d", "e") }, "e/in", tree{"f": "base", "e/in": "on top", "rest": "rest"}},
		{"edited, and renamed", func(a *node) { a.write("f", "edited"); settled(t, a); a.rename("f", "g") }, "g", tree{"g": "on top", "d/in": "inside", "rest": "rest"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, base, a, b)
			a.on("commit.sync", func() error { return errors.New("not yet") })
			row.here(a)
			until(t, "b has it", func() bool { return b.entry(row.path).Live() && b.entry(row.path).Version.Author == a.replica().self })
			sameFolders(t, a, b)
			w.cut()
			a.kill()
			b.write(row.path, "on top")
			settled(t, b)
			a.on("commit.sync", nil)
			a.start()
			settled(t, a)
			w.restore()
			holds(t, row.want, a, b)
		})
	}
}

// TestPutThatNobodyKnowsOfIsUndone kills a node that has a script's content in place and has notified nobody of it.
// What another node puts there meanwhile meets no conflict.
func TestPutThatNobodyKnowsOfIsUndone(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, path string
		at         safefs.Label // "": when the script has its answer
		peer       bool         // changes the file meanwhile
	}{
		{"before what was there is in the history", "f", "history.move", true},
		{"after that", "f", "publish.intent", true},
		{"new", "new", "publish.intent", true},
		{"and nothing else is put", "f", "publish.intent", false},
		{"but for the script", "f", "", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
			withLocks(a)
			a.start()
			w := connect(a, b)
			holds(t, tree{"f": "base"}, a, b)
			w.cut()
			a.on(row.at, func() error {
				a.dead.Store(true)
				return errKilled
			})
			_, _, err := a.put(control.FilePut{Path: row.path}, "put")
			if row.at == "" && err != nil || row.at != "" && !a.dead.Load() {
				t.Fatalf("put: got %v, and the node is killed: %v", err, a.dead.Load())
			}
			a.kill()
			a.on(row.at, nil)
			want := tree{"f": "base"}
			if row.at == "" {
				want["f"] = "put"
			}
			if row.peer {
				b.write(row.path, "of the peer")
				settled(t, b)
				want[row.path] = "of the peer"
			}
			a.start()
			w.restore()
			holds(t, want, a, b)
			if got := a.history()[row.path]; row.at != "" && !slices.Contains(got, "put") {
				safety.Errorf(t, "what was put is not in the history, which has %q", got)
			}
		})
	}
}
