//go:build !portable

package replica

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/folder"
	"resonate/internal/test/level"
)

// From linux/ioprio.h.
const (
	ioprioWhoProcess = 1
	ioprioIdle       = 3 << 13
)

// idleThreads counts the threads of this process that come last at the disk.
func idleThreads(t testing.TB) (n int) {
	t.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		tid, err := strconv.Atoi(thread.Name())
		if err != nil {
			t.Fatal(err)
		}
		prio, _, errno := unix.Syscall(unix.SYS_IOPRIO_GET, ioprioWhoProcess, uintptr(tid), 0)
		if errno == 0 && prio>>13 == ioprioIdle>>13 {
			n++
		}
	}
	return n
}

func TestIdleIOPriorityIsSetAndRestored(t *testing.T) {
	turn := folder.CurrentIOPriority()
	if turn.Fixed {
		skip(t, "this thread's priority at the disk cannot be lowered: %+v", turn)
	}
	if n := idleThreads(t); n != 0 {
		t.Fatalf("before: got %d idle threads, want none", n)
	}
	end := turn.Last()
	if n := idleThreads(t); n != 1 {
		t.Errorf("meanwhile: got %d idle threads, want 1", n)
	}
	end()
	if n := idleThreads(t); n != 0 {
		t.Errorf("after it has ended: got %d idle threads, want none", n)
	}
}

// long makes a file of so many bytes, without holes: those are not read.
func (n *node) long(p string, size int64) { n.t.Helper(); n.write(p, strings.Repeat("x", int(size))) }

// Files that a walk has found are read with idle I/O priority, and files that an event has reported are not.
func TestScansReadAtIdlePriority(t *testing.T) { // not in parallel: it looks at all threads of the process
	level.E2E(t)
	if folder.CurrentIOPriority().Fixed {
		skip(t, "this process's priority at the disk cannot be lowered")
	}
	for _, row := range []struct {
		name    string
		files   int
		size    int64
		threads int // that are idle at the disk at some time
	}{
		{"long", 1, 128 << 20, 2}, // one that waits, and at least one that reads
		{"shorter", 20, longFile - 1, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			var n *node
			most := 0
			for try := 0; most < row.threads && try < 5; try++ { // on a busy machine this looks seldom
				n = newNode(t, "n", nil)
				for i := range row.files {
					n.long(fmt.Sprintf("scanned%d", i), row.size)
				}
				n.start()
				most = max(most, idleThreadsOfScan(t, n, row.files))
			}
			if most < row.threads {
				t.Errorf("while a scan reads: got at most %d idle threads, want %d", most, row.threads)
			}
			until(t, "the scan is over", func() bool { return n.status().State == "alone" && idleThreads(t) == 0 })
			aside := newNode(t, "aside", nil) // so that it is not reported by its end of writing alone, as what a scan may read
			aside.long("edited", min(row.size, 2*longFile))
			if err := os.Rename(aside.path("edited"), n.path("edited")); err != nil {
				t.Fatal(err)
			}
			until(t, "the edited file is read", func() bool {
				if got := idleThreads(t); got > 0 {
					t.Errorf("while a file is read that an event announced: got %d idle threads, want none", got)
				}
				return n.entry("edited").Live()
			})
		})
	}
}

// idleThreadsOfScan returns how many threads were idle at the disk at some time, until a node has read so many files.
func idleThreadsOfScan(t *testing.T, n *node, files int) (most int) {
	t.Helper()
	until(t, "a scan has listed the folder", func() (found bool) {
		n.inLoop(func(r *Replica) { found = r.paths.count(beingRead) > 0 || r.tree.Root().Files > 0 })
		return found
	})
	for end := time.Now().Add(2 * time.Minute); n.status().Files < files; time.Sleep(time.Millisecond) {
		if most = max(most, idleThreads(t)); time.Now().After(end) {
			t.Fatal("not all is read within two minutes") // with the race detector it is a long way
		}
	}
	return most
}

func TestScansListAtIdlePriority(t *testing.T) { // not in parallel, either
	if folder.CurrentIOPriority().Fixed {
		skip(t, "this process's priority at the disk cannot be lowered")
	}
	dirs := tree{}
	for i := range 300 {
		dirs[fmt.Sprintf("d%d/", i)] = ""
	}
	n := startNode(t, "n", dirs)
	until(t, "the first scan is over", func() bool { return n.status().State == "alone" })
	until(t, "a scan lists", func() bool {
		n.inLoop(func(r *Replica) {
			if r.scanner.scans == 0 {
				r.scanner.startScan("", false)
			}
		})
		return idleThreads(t) > 0
	})
}
