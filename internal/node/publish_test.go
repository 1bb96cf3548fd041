package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// synced returns what m has synced of a path.
func (m *testNode) synced(path string) *control.SyncedEntry {
	m.t.Helper()
	w, err := m.Replica().Why(m.t.Context(), control.WhyQuery{Path: path})
	if err != nil {
		m.t.Fatal(err)
	}
	return w.Synced
}

// read returns what m has at a path, "" if there is nothing.
func (m *testNode) read(path string) string {
	b, _ := os.ReadFile(filepath.Join(m.dir, path))
	return string(b)
}

// names returns the paths of all files of m's folder.
func (m *testNode) names() (out []string) {
	m.t.Helper()
	err := filepath.WalkDir(m.dir, func(path string, d os.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == ".resonate":
			return filepath.SkipDir
		case !d.IsDir():
			out = append(out, filepath.ToSlash(path[len(m.dir)+1:]))
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return out
}

// lockable waits until all machines have locks of one table.
func lockable(t testing.TB, ms ...*testNode) {
	t.Helper()
	eventually(t, "one lock table", func() string {
		first := ms[0].lockService.Status()
		for _, m := range ms {
			s := m.lockService.Status()
			if !m.lockService.Guaranteed() || s.Table != first.Table {
				return fmt.Sprintf("%s: sure %v, %+v", m.name, m.lockService.Guaranteed(), s)
			}
		}
		return ""
	})
}

// TestChangesCarryTokens has two machines take turns changing a file. Each change has a higher token than the previous
// one, and there is no conflict.
func TestChangesCarryTokens(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "base"})
	last := "0"
	for i := range 6 {
		m, other := a, b
		if i%2 == 1 {
			m, other = b, a
		}
		want := fmt.Sprintf("%d", i)
		m.write("f", want)
		eventually(t, "the other has it", func() string {
			if got := other.read("f"); got != want {
				return "it has " + got
			}
			return ""
		})
		settled(t, a, b)
		token := m.synced("f").Token
		if token == "0" || token == last {
			safety.Errorf(t, "change %d: token %q after %q", i, token, last)
		}
		last = token
	}
	if got := a.names(); !slices.Equal(got, []string{"f"}) {
		t.Errorf("there are %q", got)
	}
}

// TestBothEditTheSameFiles has two machines edit the same files within the same moments: nothing is lost, no content is
// kept twice, and all is equal in the end.
func TestBothEditTheSameFiles(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	const count = 1000
	files := make(map[string]string)
	for i := range count {
		files[fmt.Sprintf("f%04d", i)] = fmt.Sprint("base ", i)
	}
	a, b := pairOf(t, files)
	var wg sync.WaitGroup
	for _, m := range []*testNode{a, b} {
		wg.Go(func() {
			for path := range files {
				m.write(path, m.name+"'s "+path)
			}
		})
	}
	wg.Wait()
	settled(t, a, b)
	found, locked := make(map[string]int), false
	for _, path := range a.names() {
		found[a.read(path)]++
	}
	for path := range files {
		if found["a's "+path]+found["b's "+path] == 0 || found["a's "+path] > 1 || found["b's "+path] > 1 {
			safety.Errorf(t, "%s: kept %d times as a's, %d times as b's", path, found["a's "+path], found["b's "+path])
		}
		locked = locked || a.synced(path).Token != "0"
	}
	if !locked { // not each: on a busy machine nobody may grant locks in time
		t.Error("no file has a token")
	}
}

// TestAFirstSyncAsksSeldom runs a first sync of many files. Files that are found while the first lock is being granted
// are sent under that same lock.
func TestAFirstSyncAsksSeldom(t *testing.T) {
	level.Soak(t)
	if testing.Short() {
		t.Skip("makes 10,000 files")
	}
	t.Parallel()
	files := make(map[string]string)
	for i := range 10_000 {
		files[fmt.Sprint("f", i)] = fmt.Sprint(i)
	}
	a, _ := pairOf(t, files)
	if n := strings.Count(a.log.String(), "msg=locked "); n > 8 {
		t.Errorf("10,000 files: got %d requests, want a handful", n)
	}
}

// locks locks a path on m; with a slash at its end, all below it, too.
func (m *testNode) locks(path string, wait time.Duration) control.Lock {
	m.t.Helper()
	plain, below := strings.CutSuffix(path, "/")
	resource := control.Resource{Path: plain, Below: below}
	l, err := m.Locks().Lock(m.t.Context(), control.LockRequest{Resource: resource, TTL: time.Hour, Wait: wait, Why: "release"})
	if err != nil {
		m.t.Fatalf("lock %s on %s: %v", path, m.name, err)
	}
	return l
}

// comes waits until m has a content at a path.
func (m *testNode) comes(path, want string) {
	m.t.Helper()
	eventually(m.t, fmt.Sprintf("%s has %s", m.name, path), func() string {
		if got := m.read(path); got != want {
			return fmt.Sprintf("it has %q, and not %q", got, want)
		}
		return ""
	})
}

// TestManyWritersOnThreeMachines has programs on three machines write the same files again and again: all is equal in
// the end, each file has what somebody wrote, and then nothing is said any more.
func TestManyWritersOnThreeMachines(t *testing.T) {
	level.Soak(t) // the gate has TestRandomClusters of package sim
	t.Parallel()
	const files, writers, rounds = 10, 3, 15
	content := make(map[string]string)
	for i := range files {
		content[fmt.Sprintf("f%d", i)] = "base"
	}
	a, b, c := newMachine(t, "a", content), newMachine(t, "b", nil), newMachine(t, "c", nil)
	b.joins(a)
	c.joins(a)
	allKnow(t, "a b c", a, b, c)
	settled(t, a, b, c)
	lockable(t, a, b, c)
	var wg sync.WaitGroup
	for _, m := range []*testNode{a, b, c} {
		for w := range writers {
			wg.Go(func() {
				for i := range rounds {
					for f := range files {
						m.write(fmt.Sprintf("f%d", f), fmt.Sprintf("%s %d %d", m.name, w, i))
					}
				}
			})
		}
	}
	wg.Wait()
	settled(t, a, b, c)
	for _, path := range a.names() {
		var name string
		var w, i int
		content := a.read(path)
		truncated := content == "" && strings.Contains(path, ".conflict-") // as a writer has it for a moment
		if n, err := fmt.Sscanf(content, "%s %d %d", &name, &w, &i); !truncated && (n != 3 || err != nil) {
			safety.Errorf(t, "%s has %q", path, content)
		}
	}
	sent := func() (n uint64) {
		for _, m := range []*testNode{a, b, c} {
			s, err := m.Replica().Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			n += s.MessagesSent
		}
		return n
	}
	before, since := sent(), time.Now()
	eventually(t, "nothing is said for a second", func() string {
		if now := sent(); now != before {
			before, since = now, time.Now()
		}
		if time.Since(since) < time.Second {
			return "something was said"
		}
		return ""
	})
	t.Logf("%d files", len(a.names()))
}
