package replica

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"resonate/internal/engine/safety/reread"
	"resonate/internal/test/level"
)

func inodeOf(t testing.TB, full string) uint64 {
	t.Helper()
	inode, err := inodeAt(full)
	if err != nil {
		t.Fatal(err)
	}
	return inode
}

// One sync fails. The success of the next says nothing about earlier writes, so those files are read from the disk.
func TestWritesLostByAFailedSyncAreRepeated(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	long := strings.Repeat("0123456789abcdef", 8<<10)
	want := tree{"kept": "kept", "lost": "lost", "long": long, "own": "own"}
	for _, row := range []struct {
		name   string
		killed bool // before a sync goes well again
	}{{"running on", false}, {"killed", true}} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"kept": "kept"}), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, tree{"kept": "kept"}, a, b)
			var broken, failed atomic.Bool
			broken.Store(true)
			a.on("commit.sync", func() error {
				if broken.Load() {
					failed.Store(true)
					return syscall.EIO
				}
				return nil
			})
			var reads atomic.Int32
			a.on("commit.reread", func() error { // as if the disk had something else
				reads.Add(1)
				return syscall.EIO
			})
			a.write("own", "own")
			b.write("lost", "lost")
			b.write("long", long)
			holds(t, want, a, b)
			sameFolders(t, a, b)
			until(t, "the sync has failed, and what was written is in doubt", func() (all bool) {
				a.inLoop(func(r *Replica) {
					all = failed.Load() && r.reread.Has("lost", reread.FailedSync) && r.reread.Has("long", reread.FailedSync) && r.reread.Has("own", reread.FailedSync)
				})
				return all
			})
			inodes := make(map[string]uint64)
			for p := range want {
				inodes[p] = inodeOf(t, a.path(p))
			}
			if row.killed {
				w.cut()
				a.kill()
			}
			broken.Store(false)
			if row.killed {
				a.start()
				w.restore()
			}
			until(t, "what was lost is written again", func() bool {
				for _, p := range []string{"lost", "long", "own"} { // an emulated swap leaves the name absent for a moment
					if inode, err := inodeAt(a.path(p)); err != nil || inode == inodes[p] {
						return false
					}
				}
				return true
			})
			a.on("commit.reread", func() error { return nil })
			holds(t, want, a, b)
			until(t, "nothing is held, or in doubt", func() (done bool) {
				a.inLoop(func(r *Replica) { done = r.reread.Len(reread.FailedSync)+r.paths.count(onHold) == 0 })
				return done
			})
			if inodeOf(t, a.path("kept")) != inodes["kept"] {
				t.Error("a file that was synced before was written again")
			}
			for _, p := range []string{"lost", "long"} {
				if e := a.entry(p); e.Version.Author == a.replica().self {
					t.Errorf("%s was published as an edit", p)
				}
			}
		})
	}
}

func TestFailedSyncWithoutLossRewritesNothing(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("0123456789abcdef", 1<<17) + "end" // more than is read at a time
	want := tree{"short": "short", "long": long, "empty": ""}
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	sameFolders(t, a, b)
	var failed atomic.Bool
	a.on("commit.sync", func() error {
		if len(a.tree()) >= len(want) && failed.CompareAndSwap(false, true) {
			return syscall.EIO
		}
		return nil
	})
	want.write(t, b.dir)
	holds(t, want, a, b)
	a.write("touch", "")
	before := inodeOf(t, a.path("long"))
	until(t, "all was read again", func() (done bool) {
		a.inLoop(func(r *Replica) { done = failed.Load() && r.reread.Len(reread.FailedSync) == 0 && !r.rereads.unsynced })
		return done
	})
	if inodeOf(t, a.path("long")) != before || strings.Contains(a.log.String(), "the disk lost") {
		t.Error("what is there was taken for lost")
	}
}
