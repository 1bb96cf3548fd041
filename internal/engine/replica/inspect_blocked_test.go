package replica

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"resonate/internal/folder/ignore"
	"resonate/internal/test/level"
)

// isBlocked waits until status and wait both name a cause.
func (n *node) isBlocked(cause string) {
	n.t.Helper()
	until(n.t, n.name+" is blocked by "+cause, func() bool {
		s := n.status()
		return s.State == "waiting" && strings.Contains(s.Blocked, cause) && !s.Peers[0].InSync
	})
	n.wantWaitTimeout("", cause)
}

// isFree waits until status says "in sync", and wait returns.
func (n *node) isFree() {
	n.t.Helper()
	until(n.t, n.name+" is in sync", func() bool { return n.status().State == "in sync" })
	if err := n.wait("", maxWait); err != nil {
		n.t.Fatal(err)
	}
}

var tooManyRules = strings.Repeat("# comment\n", ignore.MaxSize/10+1)

func TestOversizedRuleFileBlocksTheSync(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/" + ignore.Name: tooManyRules, "d/f": "f", "g": "g"}), startNode(t, "b", nil)
	connect(a, b)
	a.isBlocked("longer than 1 MiB")
	a.wantWaitTimeout("d/f", "longer than 1 MiB")
	if err := a.wait("g", maxWait); err != nil {
		t.Errorf("wait for a path that the rule file is not about: %v", err)
	}
	a.write("d/"+ignore.Name, "*.o\n")
	holds(t, tree{"d/" + ignore.Name: "*.o\n", "d/f": "f", "g": "g"}, a, b)
	a.isFree()
	b.isFree()
}

// The node that cannot read its rules does not acknowledge what it leaves out, so the sender is not in sync either.
func TestUnreadableRuleFileAtThePeerBlocksBothNodes(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	base := tree{ignore.Name: "*.o\n"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	b.end()
	f, err := os.OpenFile(b.path(ignore.Name), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b.start()
	if !b.replica().busyWriting(ignore.Name) {
		skip(t, "this system does not tell who writes")
	}
	a.write("f", "f")
	b.isBlocked("open for writing")
	a.wantWaitTimeout("", "is not up to date yet")
	f.Close()
	holds(t, tree{ignore.Name: "*.o\n", "f": "f"}, a, b)
	a.isFree()
	b.isFree()
}

func TestBlockEndsWithItsDirectory(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/" + ignore.Name: tooManyRules}), startNode(t, "b", nil)
	connect(a, b)
	a.isBlocked("longer than 1 MiB")
	b.isBlocked("longer than 1 MiB")
	a.takeOut("d")
	a.isFree()
	b.isFree()
}

func TestVersionThatCannotBeAppliedBlocksTheSync(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	var repaired atomic.Bool
	b.on("fetch.create", func() error {
		if repaired.Load() {
			return nil
		}
		return syscall.EROFS
	})
	connect(a, b)
	a.write("f", "f")
	b.isBlocked("cannot be applied")
	repaired.Store(true)
	holds(t, tree{"f": "f"}, a, b)
	b.isFree()
}

// The lost+found of a file system blocks nothing, and a wait for a file that was never readable ends at once.
func TestLostAndFoundAndNeverReadableFilesBlockNoWait(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", nil)
	settled(t, a)
	a.inLoop(func(r *Replica) { // so no event is handled meanwhile
		for _, row := range []struct {
			path, at string
			blocks   bool
		}{{"lost+found", "", false}, {"secret", "secret", false}, {"secret", "", true}} {
			if err := os.MkdirAll(a.path(row.path), 0o700); err != nil {
				t.Error(err)
			}
			r.reportUnreadable(row.path, "permission denied")
			if err := r.blockedAt(row.at); (err != nil) != row.blocks {
				t.Errorf("%s is unreadable, and a wait for %q gets %v; want it blocked: %v", row.path, row.at, err, row.blocks)
			}
		}
	})
}
