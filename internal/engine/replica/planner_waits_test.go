package replica

import (
	"errors"
	"os"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// The file waits for the directory to be empty, and a deletion in the directory would wait for the same content to
// arrive under its new name.
func TestFileReplacesItsOwnDirectoryWithoutDeadlock(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name       string
		base, want tree
		change     func(a *node)
	}{
		{"its own", tree{"r/r": "text"}, tree{"r": "text"}, func(a *node) {
			a.rename("r", "x")
			a.rename("x/r", "r")
			a.remove("x")
		}},
		{"from further below, and elsewhere", tree{"r/s/r": "text", "r/s/t": "other"}, tree{"r": "text", "s": "text"}, func(a *node) {
			a.rename("r", "x")
			a.rename("x/s/r", "r")
			a.remove("x")
			a.write("s", "text")
		}},
		{"each other's", tree{"a/f": "of a", "b/f": "of b"}, tree{"a": "of b", "b": "of a"}, func(a *node) {
			a.rename("a", "x")
			a.rename("b", "y")
			a.rename("y/f", "a")
			a.rename("x/f", "b")
			a.remove("x")
			a.remove("y")
		}},
		{"a link", tree{"r/f": "text"}, tree{"r": "-> s/f", "s/f": "text"}, func(a *node) {
			a.rename("r", "s")
			if err := os.Symlink("s/f", a.path("r")); err != nil {
				t.Error(err)
			}
		}},
	} {
		if row.name == "a link" && !hasSymlinks {
			continue
		}
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", row.base), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, row.base, a, b)
			w.cut()
			row.change(a)
			settled(t, a)
			w.restore()
			eventually(t, "b is as a", func() string {
				b.inLoop(func(r *Replica) {
					for _, queue := range r.paths.queues() {
						if in := queue[0]; !in.theirs.Live() { // it would give up waiting after a time
							in.receivedAt = time.Now()
						}
					}
				})
				return b.tree().diff(row.want)
			})
			holds(t, row.want, a, b)
		})
	}
}

// takeDeletion enters the deletion of a directory without waiting for its files. It reports whether that has arrived.
func takeDeletion(r *Replica, dir string) bool {
	if in := r.at(dir).first(); in != nil {
		r.paths.mark(dir, deletePending)
		r.setSynced(dir, in.theirs, nil)
		r.receiver.endIncoming(in)
	}
	return !r.tree.Get(dir).Live()
}

// The peer cannot delete one of the files for a while. That must not count as a user keeping the directory.
func TestDirectoryStaysDeletedWhenAFileInItIsDeletedLate(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, first := range []string{"the file", "the directories"} {
		t.Run(first+" first", func(t *testing.T) {
			t.Parallel()
			base := tree{"d/e/f": "text", "g": "stays"}
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			connect(a, b)
			holds(t, base, a, b)
			b.on("apply.away", func() error { return errors.New("it cannot go") })
			a.remove("d")
			until(t, "b has tried more than once", func() (tried bool) {
				b.inLoop(func(r *Replica) {
					queue := r.at("d/e/f").incoming
					tried = len(queue) > 0 && queue[0].tries > 2
				})
				return tried
			})
			if first == "the directories" {
				until(t, "b has heard of them", func() (heard bool) {
					b.inLoop(func(r *Replica) { heard = takeDeletion(r, "d/e") && takeDeletion(r, "d") })
					return heard
				})
				until(t, "b has settled", func() (settled bool) {
					b.inLoop(func(r *Replica) { settled = r.paths.count(deletePending) == 0 })
					return settled
				})
			}
			b.on("apply.away", nil)
			holds(t, tree{"g": "stays"}, a, b)
		})
	}
}

// The node that deleted a directory leaves before it has announced the deletions of the files. No other node may
// announce the directory again, or it would come back on the deleter.
func TestDeletedDirectoryIsNotRevivedWhileItsDeleterIsAway(t *testing.T) {
	t.Parallel()
	base := tree{"d/f": "text", "g": "stays"}
	a, b, c := startNode(t, "a", base), startNode(t, "b", nil), startNode(t, "c", nil)
	wire := connect(a, b)
	connect(b, c)
	holds(t, base, a, b, c)
	b.on("apply.away", func() error { return errors.New("it cannot go") })
	a.remove("d")
	until(t, "b has heard of it", func() (heard bool) {
		b.inLoop(func(r *Replica) {
			file := r.at("d/f").first()
			if heard = file != nil && takeDeletion(r, "d"); heard {
				r.receiver.endIncoming(file) // as if the file's deletion had not been reported
			}
		})
		return heard
	})
	wire.cut()
	until(t, "b has settled", func() (settled bool) {
		b.inLoop(func(r *Replica) { settled = r.paths.count(deletePending) == 0 })
		return settled
	})
	b.inLoop(func(r *Replica) {
		if r.tree.Get("d").Live() {
			t.Error("b has made the directory known again")
		}
	})
	b.on("apply.away", nil)
	wire.restore()
	holds(t, tree{"g": "stays"}, a, b, c)
}
