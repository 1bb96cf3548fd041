package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/internal/level"
	"resonate/locking"
)

// waitsFor waits until m reports that a path waits for another node's lock.
func (m *machine) waitsFor(path string) {
	m.t.Helper()
	eventually(m.t, path+" waits", func() string {
		s, err := m.Replica().Status(m.t.Context())
		if err != nil || !slices.ContainsFunc(s.Problems, func(p control.Problem) bool { return p.Path == path && strings.Contains(p.Cause, "holds a lock on") }) {
			return fmt.Sprintf("the problems are %.500v, %v", s.Problems, err)
		}
		return ""
	})
}

// TestWhatWaitsHoldsUpNobody has a machine make a large directory that another has locked before it was there: what
// waits for that lock is not in the way of changes elsewhere in the folder.
func TestWhatWaitsHoldsUpNobody(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b, c := newMachine(t, "a", map[string]string{"f": "base"}), newMachine(t, "b", nil), newMachine(t, "c", nil)
	b.joins(a)
	c.joins(a)
	allKnow(t, "a b c", a, b, c)
	settled(t, a, b, c)
	lockable(t, a, b, c)
	build := a.locks("build/", 0)
	made := filepath.Join(b.home, "made")
	for i := range 1200 { // more than one request names
		if err := os.MkdirAll(filepath.Join(made, fmt.Sprint("d", i)), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(made, filepath.Join(b.dir, "build")); err != nil {
		t.Fatal(err)
	}
	b.waitsFor("build")
	for i, m := range []*machine{c, a} {
		m.write("f", fmt.Sprint("edit ", i))
		b.comes("f", fmt.Sprint("edit ", i))
	}
	if err := a.Locks().Unlock(t.Context(), build.ID); err != nil {
		t.Fatal(err)
	}
	eventually(t, "what has waited comes", func() string {
		if found, err := os.ReadDir(filepath.Join(a.dir, "build")); err != nil || len(found) != 1200 {
			return fmt.Sprint(len(found), " are there, ", err)
		}
		return ""
	})
	settled(t, a, b, c)
}

// TestManyWaitForOneLock keeps creating files in a directory that another machine has locked. They wait together, each
// is reported, and all are sent after the release.
func TestManyWaitForOneLock(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "base"})
	dir := a.locks("dir/", 0)
	if err := os.Mkdir(filepath.Join(b.dir, "dir"), 0o755); err != nil {
		t.Fatal(err)
	}
	const rounds = locking.MaxWaiters + 10
	for i := range rounds {
		b.write(fmt.Sprintf("dir/%d", i), "new")
		b.write(fmt.Sprintf("dir/%d too", i), "new")
		b.waitsFor(fmt.Sprintf("dir/%d too", i))
	}
	claims, err := a.desk.Claims(t.Context(), locking.Scope{Kind: locking.Tree, Path: "dir"})
	if err != nil || len(claims) > 10 {
		t.Errorf("%d claims are in the table, %v; want a handful", len(claims), err)
	}
	if err := a.Locks().Unlock(t.Context(), dir.ID); err != nil {
		t.Fatal(err)
	}
	a.comes(fmt.Sprintf("dir/%d too", rounds-1), "new")
	settled(t, a, b)
	if n := len(a.names()); n != 2*rounds+1 {
		t.Errorf("a has %d files, want %d", n, 2*rounds+1)
	}
	if s, err := b.Replica().Status(t.Context()); err != nil || len(s.Problems) > 0 {
		t.Errorf("in the end: %+v, %v", s.Problems, err)
	}
}

// TestWhatWaitsGoesOutWithoutAMajority has two of three who vote on locks end, one of which had a lock on what another
// wants to make: nobody is left to send that it is over, and the change goes out without, as all others do then.
func TestWhatWaitsGoesOutWithoutAMajority(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	short := func(m *machine) { m.session = 3 * time.Second }
	voters := trio(t, short)
	holder, other, stays := voters[0], voters[1], voters[2]
	d := newMachine(t, "d", nil, short, func(m *machine) { m.peers = []string{holder.address(), other.address(), stays.address()} })
	d.joins(holder)
	allKnow(t, "a b c d", append(voters, d)...)
	lockable(t, append(voters, d)...)
	holder.locks("dir/", 0)
	if err := os.Mkdir(filepath.Join(stays.dir, "dir"), 0o755); err != nil {
		t.Fatal(err)
	}
	stays.write("dir/new", "new")
	stays.waitsFor("dir/new")
	holder.end()
	other.end()
	d.comes("dir/new", "new")
}

// TestWrittenOnceMoreWhereLocked has a machine write to a file that another has locked, and once more in the instant
// before that is undone: both are kept beside the file.
func TestWrittenOnceMoreWhereLocked(t *testing.T) {
	t.Parallel()
	var armed atomic.Bool
	var a, b *machine
	a, b = pairOf(t, map[string]string{"f": "base"}, func(o *Options) {
		o.Folder.Fault = func(l beneath.Label) error {
			if l == "apply.new" && armed.CompareAndSwap(true, false) {
				b.write("f", "second")
			}
			return nil
		}
	})
	a.locks("f", 0)
	armed.Store(true)
	b.write("f", "first")
	for _, m := range []*machine{a, b} {
		eventually(t, "both are beside it at "+m.name, func() string {
			var beside []string
			for _, name := range m.names() {
				if name != "f" {
					beside = append(beside, m.read(name))
				}
			}
			if slices.Sort(beside); m.read("f") != "base" || !slices.Equal(beside, []string{"first", "second"}) {
				return fmt.Sprintf("%q in f, of %q: %q", m.read("f"), m.names(), beside)
			}
			return ""
		})
	}
}

// TestRenamedWhereLocked has a machine rename what another has locked: it has its old name again, and no other.
func TestRenamedWhereLocked(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ name, lock, from, to string }{
		{"file", "f", "f", "g"},
		{"directory", "d/", "d", "e"},
		{"file in a directory", "d/", "d/in", "d/renamed"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newMachine(t, "a", map[string]string{"f": "base"}), newMachine(t, "b", nil)
			if err := os.Mkdir(filepath.Join(a.dir, "d"), 0o755); err != nil {
				t.Fatal(err)
			}
			a.write("d/in", "inside")
			b.joins(a)
			allKnow(t, "a b", a, b)
			settled(t, a, b)
			lockable(t, a, b)
			a.locks(row.lock, 0)
			before := b.stat(row.from)
			if err := os.Rename(filepath.Join(b.dir, row.from), filepath.Join(b.dir, row.to)); err != nil {
				t.Fatal(err)
			}
			eventually(t, "it has its old name", func() string {
				if info, err := os.Lstat(filepath.Join(b.dir, row.from)); err != nil || !os.SameFile(info, before) {
					return fmt.Sprintf("there is %v, %v", info, err)
				}
				return ""
			})
			settled(t, a, b)
			for _, m := range []*machine{a, b} {
				if got := m.read("f") + " " + m.read("d/in"); len(m.names()) != 2 || got != "base inside" || m.agreed(row.to) != nil {
					t.Errorf("%s has %q with %q; of %s is agreed %+v", m.name, m.names(), got, row.to, m.agreed(row.to))
				}
			}
			if !strings.Contains(b.log.String(), "renamed here while another node holds a lock on it") {
				t.Error("nobody is told")
			}
		})
	}
}

// TestRestartWhileSetAside stops a machine after it has set aside an edit of a locked file, before the synced version
// is back. That version arrives after the restart, although the lock has ended.
func TestRestartWhileSetAside(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	full.Store(true)
	noRoom := func(o *Options) {
		o.Folder.Fault = func(l beneath.Label) error {
			if l == "fetch.create" && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		}
	}
	a, b := newMachine(t, "a", map[string]string{"f": "base"}), newMachine(t, "b", nil)
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	if b.desk.Status().Leads == locking.NodeID(b.Replica().Node()) { // one of two keeps the locks, and stays up here
		a, b = b, a
	}
	b.end()
	b.peers = []string{a.address()} // which may have known b, and not the other way round
	b.tune = append(b.tune, noRoom)
	b.start()
	settled(t, a, b)
	lockable(t, a, b)
	lock := a.locks("f", 0)
	b.write("f", "b's")
	eventually(t, "the edit is set aside", func() string {
		if names := b.names(); len(names) != 1 || !strings.HasPrefix(names[0], "f.conflict-") {
			return fmt.Sprintf("there are %q", names)
		}
		return ""
	})
	if err := a.Locks().Unlock(t.Context(), lock.ID); err != nil {
		t.Fatal(err)
	}
	b.end()
	full.Store(false)
	b.start()
	b.comes("f", "base")
	settled(t, a, b)
	if got := a.read("f"); got != "base" {
		t.Errorf("f holds %q where it was locked", got)
	}
}
