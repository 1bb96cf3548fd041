package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/control"
	"resonate/internal/level"
)

// agreed returns what m has agreed of a path.
func (m *machine) agreed(path string) *control.Agreed {
	m.t.Helper()
	w, err := m.Replica().Why(m.t.Context(), path)
	if err != nil {
		m.t.Fatal(err)
	}
	return w.Agreed
}

// read returns what m has at a path, "" if there is nothing.
func (m *machine) read(path string) string {
	b, _ := os.ReadFile(filepath.Join(m.dir, path))
	return string(b)
}

// names returns the paths of all files of m's folder.
func (m *machine) names() (out []string) {
	m.t.Helper()
	err := filepath.WalkDir(m.dir, func(path string, d os.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == ".resonate":
			return filepath.SkipDir
		case !d.IsDir():
			out = append(out, strings.TrimPrefix(path, m.dir+"/"))
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return out
}

// lockable waits until all machines have locks of one table.
func lockable(t testing.TB, ms ...*machine) {
	t.Helper()
	eventually(t, "one lock table", func() string {
		first := ms[0].desk.Status()
		for _, m := range ms {
			s := m.desk.Status()
			if !m.desk.Sure() || s.Table != first.Table {
				return fmt.Sprintf("%s: sure %v, %+v", m.name, m.desk.Sure(), s)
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
		token := m.agreed("f").Token
		if token == "0" || token == last {
			t.Errorf("change %d: token %q after %q", i, token, last)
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
	for _, m := range []*machine{a, b} {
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
			t.Errorf("%s: kept %d times as a's, %d times as b's", path, found["a's "+path], found["b's "+path])
		}
		locked = locked || a.agreed(path).Token != "0"
	}
	if !locked { // not each: on a busy machine nobody may grant locks in time
		t.Error("no file has a token")
	}
}

// TestAFirstSyncAsksSeldom runs a first sync of many files. Files that are found while the first lock is being granted
// are sent under that same lock.
func TestAFirstSyncAsksSeldom(t *testing.T) {
	level.E2E(t)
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
func (m *machine) locks(path string, wait time.Duration) control.Lock {
	m.t.Helper()
	plain, below := strings.CutSuffix(path, "/")
	resource := control.Resource{Path: plain, Below: below}
	l, err := m.Locks().Lock(m.t.Context(), control.LockRequest{Resource: resource, TTL: time.Hour, Wait: wait, Why: "release"})
	if err != nil {
		m.t.Fatalf("lock %s on %s: %v", path, m.name, err)
	}
	return l
}

// TestChangedWhileDownUnderALock has a file changed while its daemon is down, and another machine lock it meanwhile:
// the change is set aside.
func TestChangedWhileDownUnderALock(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "base"})
	a, b = keeperFirst(a, b) // which stays up here
	b.end()
	a.locks("f", time.Hour)
	b.write("f", "b's")
	b.peers = []string{a.address()} // which may have known b, and not the other way round
	b.start()
	eventually(t, "b's change is set aside", func() string {
		names := b.names()
		if b.read("f") == "base" && slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, "f.conflict-") && b.read(n) == "b's" }) {
			return ""
		}
		return fmt.Sprintf("%q holds %q", names, b.read("f"))
	})
	if got := a.read("f"); got != "base" {
		t.Errorf("f, which a has locked, holds %q", got)
	}
}

// TestLockWithoutAWait has a machine lock what another has just changed, which keeps the lock ready until somebody
// asks: nobody holds it.
func TestLockWithoutAWait(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "f"})
	for _, pair := range [][2]*machine{{a, b}, {b, a}} {
		by, other := pair[0], pair[1]
		by.write("f", by.name)
		other.comes("f", by.name)
		l := other.locks("f", 0)
		if err := other.Locks().Unlock(t.Context(), l.ID); err != nil {
			t.Fatal(err)
		}
	}
}

// comes waits until m has a content at a path.
func (m *machine) comes(path, want string) {
	m.t.Helper()
	eventually(m.t, fmt.Sprintf("%s has %s", m.name, path), func() string {
		if got := m.read(path); got != want {
			return fmt.Sprintf("it has %q, and not %q", got, want)
		}
		return ""
	})
}

// TestLockedElsewhere changes files that another machine has locked. An edit is set aside, a deletion and a mode change
// are undone, and a new file waits. The status names the holder.
func TestLockedElsewhere(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a", map[string]string{"f": "base", "gone": "kept", "mode": "mode"}), newMachine(t, "b", nil)
	if err := os.Mkdir(filepath.Join(a.dir, "dir"), 0o755); err != nil {
		t.Fatal(err)
	}
	a.write("dir/old", "old")
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	for _, path := range []string{"f", "gone", "mode"} {
		a.locks(path, 0)
	}
	dir := a.locks("dir/", 0)
	b.write("f", "b's")
	eventually(t, "the edit is set aside", func() string {
		for _, m := range []*machine{a, b} {
			if names := m.names(); m.read("f") != "base" || !slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, "f.conflict-") && m.read(n) == "b's" }) {
				return fmt.Sprintf("%s has %q in f, of %q", m.name, m.read("f"), names)
			}
		}
		return ""
	})
	if err := os.Remove(filepath.Join(b.dir, "gone")); err != nil {
		t.Fatal(err)
	}
	b.comes("gone", "kept")
	if err := os.Chmod(filepath.Join(b.dir, "mode"), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the mode is undone", func() string {
		if info, err := os.Stat(filepath.Join(b.dir, "mode")); err != nil || info.Mode().Perm() != 0o644 {
			return fmt.Sprint(info, err)
		}
		return ""
	})
	b.write("dir/new", "new")
	told := func() string {
		s, err := b.Replica().Status(t.Context())
		if err != nil {
			return err.Error()
		}
		if !slices.ContainsFunc(s.Problems, func(p control.Problem) bool {
			return p.Path == "dir/new" && strings.Contains(p.Cause, "holds a lock on dir/ (release)")
		}) || s.State != "waiting" {
			return fmt.Sprintf("%s, and the problems are %+v", s.State, s.Problems)
		}
		return ""
	}
	eventually(t, "the user is told", told)
	b.write("dir/new", "newer")
	eventually(t, "who waits for the peers is told", func() string {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		err := b.Replica().Wait(ctx, "")
		if err == nil || !strings.Contains(err.Error(), "dir/new: not sent to any peer yet: ") || !strings.Contains(err.Error(), "holds a lock on dir/ (release)") {
			return fmt.Sprintf("it is told %v", err)
		}
		return ""
	})
	eventually(t, "the user is told of what he goes on with, too", told)
	if a.read("dir/new") != "" {
		t.Error("what is new went out under a lock of another")
	}
	a.write("dir/old", "a's, under its own lock")
	b.comes("dir/old", "a's, under its own lock")
	if err := a.Locks().Unlock(t.Context(), dir.ID); err != nil {
		t.Fatal(err)
	}
	a.comes("dir/new", "newer")
	settled(t, a, b)
	if s, err := b.Replica().Status(t.Context()); err != nil || len(s.Problems) > 0 {
		t.Errorf("in the end: %+v, %v", s.Problems, err)
	}
	if !strings.Contains(b.log.String(), "vm:a holds a lock on f (release)") && !strings.Contains(b.log.String(), "holds a lock on f (release)") {
		t.Error("the log of b does not name the holder")
	}
}

// TestWhatWaitsMayMove renames a new directory while it waits for another node's lock. It is sent under its final name.
func TestWhatWaitsMayMove(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a", map[string]string{"f": "base"}), newMachine(t, "b", nil)
	mkdir := func(m *machine, path string) {
		if err := os.Mkdir(filepath.Join(m.dir, path), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	mkdir(a, "dir")
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	dir := a.locks("dir/", 0)
	waits := func(path string) {
		b.write(path, "new")
		eventually(t, path+" waits", func() string {
			s, err := b.Replica().Status(t.Context())
			if err != nil || !slices.ContainsFunc(s.Problems, func(p control.Problem) bool { return p.Path == path }) {
				return fmt.Sprintf("the problems are %+v, %v", s.Problems, err)
			}
			return ""
		})
	}
	mkdir(b, "dir/first")
	waits("dir/first/f")
	if err := os.Rename(filepath.Join(b.dir, "dir/first"), filepath.Join(b.dir, "dir/then")); err != nil {
		t.Fatal(err)
	}
	waits("dir/g") // by then the rename was seen
	if err := a.Locks().Unlock(t.Context(), dir.ID); err != nil {
		t.Fatal(err)
	}
	a.comes("dir/then/f", "new")
	a.comes("dir/g", "new")
	settled(t, a, b)
	for _, m := range []*machine{a, b} {
		if got := m.agreed("dir/first/f"); got != nil && got.Kind == "file" {
			t.Errorf("%s: dir/first/f, which is there no more, is agreed to be %+v", m.name, got)
		}
	}
}

// TestLockBringsTheNewest has a machine lock what another has just changed: when it has the lock, it has the change.
func TestLockBringsTheNewest(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "base"})
	for i := range 10 {
		from, to := a, b
		if i%2 == 1 {
			from, to = b, a
		}
		held := from.locks("f", 10*time.Second)
		want := fmt.Sprintf("%s writes %d", from.name, i)
		from.write("f", want)
		if err := from.Locks().Unlock(t.Context(), held.ID); err != nil {
			t.Fatal(err)
		}
		held = to.locks("f", 10*time.Second)
		if got := to.read("f"); got != want {
			t.Fatalf("%d: %s has the lock, and %q in place of %q", i, to.name, got, want)
		}
		if err := to.Locks().Unlock(t.Context(), held.ID); err != nil {
			t.Fatal(err)
		}
	}
	if got := a.names(); !slices.Equal(got, []string{"f"}) {
		t.Errorf("there are %q", got)
	}
}

func (m *machine) stat(path string) os.FileInfo {
	m.t.Helper()
	info, err := os.Lstat(filepath.Join(m.dir, path))
	if err != nil {
		m.t.Fatal(err)
	}
	return info
}

// TestMovesAreLocked has a machine rename a directory while another edits in it: nothing is lost.
func TestMovesAreLocked(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	for i := range 20 {
		if err := os.MkdirAll(filepath.Join(a.dir, "d"), 0o755); err != nil {
			t.Fatal(err)
		}
		a.write(fmt.Sprintf("d/f%d", i), "base")
	}
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	b.write("d/f0", "b's") // b has the delegation
	a.comes("d/f0", "b's")
	settled(t, a, b) // a directory that is renamed while a file arrives in it is sent file by file
	before := b.stat("d")
	if err := os.Rename(filepath.Join(a.dir, "d"), filepath.Join(a.dir, "e")); err != nil {
		t.Fatal(err)
	}
	b.comes("e/f0", "b's")
	settled(t, a, b)
	if !os.SameFile(b.stat("e"), before) {
		t.Error("b has made another directory instead of renaming its own")
	}
	if token := a.agreed("e/f0").Token; token == "0" {
		t.Error("the move has no token")
	}
}

// TestBatch changes many files under a batch lock. Peers see none before the release, and then all as one operation.
func TestBatch(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a", map[string]string{"f": "f"}), newMachine(t, "b", nil)
	for _, dir := range []string{"d", "e"} {
		if err := os.Mkdir(filepath.Join(a.dir, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	held, err := a.Locks().Lock(t.Context(), control.LockRequest{Resource: control.Resource{Path: "d", Below: true}, TTL: time.Hour, Batch: true})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		a.write(fmt.Sprintf("d/%d", i), "new")
	}
	a.write("e/elsewhere", "elsewhere")
	b.comes("e/elsewhere", "elsewhere") // it was written last
	if entries, err := os.ReadDir(filepath.Join(b.dir, "d")); err != nil || len(entries) > 0 {
		t.Errorf("b sees %d of the batch, %v", len(entries), err)
	}
	soon, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := a.Replica().Wait(soon, "d/7"); !errors.Is(err, control.ErrTimeout) || !strings.Contains(err.Error(), "d/7 was changed by a command under a lock") {
		t.Errorf("to wait for what gathers ends with %v", err)
	}
	if err := a.Locks().Unlock(t.Context(), held.ID); err != nil {
		t.Fatal(err)
	}
	b.comes("d/49", "new")
	settled(t, a, b)
	stamp := a.agreed("d/0").Author.Stamp
	for i := range 50 {
		if got := a.agreed(fmt.Sprintf("d/%d", i)); got.Author.Stamp != stamp || got.Token == "0" {
			t.Errorf("d/%d: stamp %v, token %s; want stamp %v, and a token", i, got.Author.Stamp, got.Token, stamp)
		}
	}
}

// TestBatchOfAKilledCommand stops renewing a batch lock for which another machine waits. That machine gets the changes
// with the lock, without a conflict. An earlier renewal postpones sending them.
func TestBatchOfAKilledCommand(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "before"})
	on := control.Resource{Path: "f"}
	killed, err := a.Locks().Lock(t.Context(), control.LockRequest{Resource: on, TTL: 3 * time.Second, Batch: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.Locks().Renew(t.Context(), killed.ID, 9*time.Second); err != nil {
		t.Fatal(err)
	}
	a.write("f", "mine")
	wants := control.LockRequest{Resource: on, TTL: time.Minute, Wait: 3 * time.Second}
	if _, err := b.Locks().Lock(t.Context(), wants); !errors.Is(err, control.ErrHeldElsewhere) || b.read("f") != "before" {
		t.Errorf("while the lock is renewed, b gets %v, and reads %q", err, b.read("f"))
	}
	wants.Wait = time.Minute
	held, err := b.Locks().Lock(t.Context(), wants)
	if err != nil {
		t.Fatal(err)
	}
	if got := b.read("f"); got != "mine" {
		t.Errorf("b has the lock, and reads %q", got)
	}
	if err := b.Locks().Unlock(t.Context(), held.ID); err != nil {
		t.Fatal(err)
	}
	settled(t, a, b)
	if names := a.names(); !slices.Equal(names, []string{"f"}) {
		t.Errorf("afterwards there are %q", names)
	}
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
	for _, m := range []*machine{a, b, c} {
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
			t.Errorf("%s has %q", path, content)
		}
	}
	sent := func() (n uint64) {
		for _, m := range []*machine{a, b, c} {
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
