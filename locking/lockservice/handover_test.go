package lockservice

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/locking"
	"resonate/locking/quorum"
)

// TestLaptopReturnsTheVote stops the node that is always on. The laptop votes until that one is back, and keeps its
// lock.
func TestLaptopReturnsTheVote(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		desktop := &node{t: t, id: locking.NodeID{1}, dir: t.TempDir(), long: locking.MaxLength}
		laptop := &node{t: t, id: locking.NodeID{2}, dir: t.TempDir(), long: locking.MaxLength, mobile: true}
		desktop.run()
		laptop.run()
		connect(desktop, laptop)
		until(t, "the desktop leads", func() bool { return oneTable(t, desktop, laptop) == desktop })
		held := laptop.mustLock(name("x"), 0)
		until(t, "the laptop votes", func() bool { // on a machine that stalls, a hand-over may run out of time
			desktop.releaseAll()
			return laptop.d.Status().Role == quorum.Voter
		})
		desktop.kill()
		laptop.mustLock(name("y"), 0)
		turn := laptop.d.quorum.TableState().Turn
		desktop.run()
		connect(desktop, laptop)
		until(t, "the desktop leads again", func() bool {
			laptop.d.mu.Lock()
			if l := laptop.d.links[desktop.id]; l != nil {
				l.nextOffer = 0
			}
			laptop.d.mu.Unlock()
			return oneTable(t, desktop, laptop) == desktop
		})
		if got := desktop.d.quorum.TableState().Turn; got <= turn {
			t.Errorf("turn %d, want it above %d: the vote was not handed over", got, turn)
		}
		if !laptop.d.Check(name("x"), held.Grant.Token) {
			t.Error("the laptop has lost its lock")
		}
	})
}

// TestRolledBackVoterIsDetected takes entries from the voter's log, and leaves all else, as a snapshot of a file system
// does.
func TestRolledBackVoterIsDetected(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		connect(a, b)
		voter, client := oneTable(t, a, b), a
		if voter == a {
			client = b
		}
		voter.kill()
		segments, _ := filepath.Glob(filepath.Join(voter.dir, "log-*", "*.wal"))
		if len(segments) != 1 {
			t.Fatalf("the log has the segments %v, want one", segments)
		}
		old, err := os.ReadFile(segments[0])
		if err != nil {
			t.Fatal(err)
		}
		voter.run()
		connect(a, b)
		oneTable(t, a, b)
		for range 30 { // more entries than a start adds
			client.unlock(client.mustLock(name("x"), leaderTimeout), name("x"))
		}
		voter.kill()
		if err := os.WriteFile(segments[0], old, 0o600); err != nil {
			t.Fatal(err)
		}
		voter.run()
		connect(a, b)
		until(t, "the voter has withdrawn", func() bool { s := voter.d.Status(); return s.Restored && !s.Guaranteed && s.Role == quorum.Client })
	})
}
