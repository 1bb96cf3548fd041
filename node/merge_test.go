package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/locking"
	"resonate/reconcile"
)

// lines returns a text of ten lines, of which some are other ones.
func lines(others map[int]string) string {
	var b strings.Builder
	for i := range 10 {
		line := fmt.Sprintf("line %d", i)
		if other, ok := others[i]; ok {
			line = other
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}

// pairOf starts two machines that share files, and waits until they have locks.
func pairOf(t *testing.T, files map[string]string, tune ...func(*Options)) (a, b *machine) {
	t.Helper()
	a, b = newMachine(t, "a", files, tuned(tune...)), newMachine(t, "b", nil, tuned(tune...))
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	return a, b
}

// keeperFirst returns of two machines the one that keeps the locks, and then the other.
func keeperFirst(a, b *machine) (keeper, other *machine) {
	if b.desk.Status().Leads == locking.NodeID(b.Replica().Node()) {
		return b, a
	}
	return a, b
}

// keepBases waits until machines have kept what they hold.
func keepBases(t *testing.T, ms ...*machine) {
	t.Helper()
	eventually(t, "contents are kept", func() string {
		for _, m := range ms {
			if info, err := os.Stat(filepath.Join(m.Replica().State(), "bases", "texts.1")); err != nil || info.Size() < 30 {
				return m.name + " has kept none"
			}
		}
		return ""
	})
}

// kept reports whether the history of m has a content of a path.
func (m *machine) kept(path, content string) bool {
	m.t.Helper()
	list, err := m.Replica().History(m.t.Context(), path)
	if err != nil {
		m.t.Fatal(err)
	}
	return slices.ContainsFunc(list, func(k control.Kept) bool {
		b, err := os.ReadFile(filepath.Join(m.dir, k.File))
		return err == nil && string(b) == content
	})
}

// letsOut has m write a content, and waits until it has let that out.
func (m *machine) letsOut(path, content string) {
	m.t.Helper()
	before := m.agreed(path)
	m.write(path, content)
	eventually(m.t, m.name+" lets it out", func() string {
		if m.agreed(path).Entry == before.Entry {
			return "it has not yet"
		}
		return ""
	})
}

// whileOpen has m's user write a content in place, over what happens meanwhile elsewhere: the file is open.
func (m *machine) whileOpen(path, content string, meanwhile func()) {
	m.t.Helper()
	f, err := os.OpenFile(filepath.Join(m.dir, path), os.O_WRONLY, 0)
	if err != nil {
		m.t.Fatal(err)
	}
	defer f.Close()
	meanwhile()
	if _, err := f.WriteAt([]byte(content), 0); err != nil { // first: an empty file, if the node read it, would not merge
		m.t.Fatal(err)
	}
	if err := f.Truncate(int64(len(content))); err != nil {
		m.t.Fatal(err)
	}
}

// TestChangesOfOneTextAreMerged has two machines change different lines of a file at once, both connected and offline.
// The result is one file with both changes, and each original is in a history.
func TestChangesOfOneTextAreMerged(t *testing.T) {
	t.Parallel()
	base, as, bs := lines(nil), lines(map[int]string{1: "a's"}), lines(map[int]string{8: "b's"})
	both := lines(map[int]string{1: "a's", 8: "b's"})
	for _, row := range []struct {
		name string
		edit func(t *testing.T, a, b *machine)
	}{
		{"connected", func(_ *testing.T, a, b *machine) { b.whileOpen("f", bs, func() { a.letsOut("f", as) }) }},
		{"connected, the other way round", func(_ *testing.T, a, b *machine) { a.whileOpen("f", as, func() { b.letsOut("f", bs) }) }},
		{"one was stopped", func(_ *testing.T, a, b *machine) {
			b.end()
			b.write("f", bs)
			a.letsOut("f", as)
			b.start()
		}},
		{"the voter was stopped", func(_ *testing.T, a, b *machine) {
			a.end()
			a.write("f", as)
			b.letsOut("f", bs)
			a.peers = []string{b.address()} // it has another port now
			a.start()
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := pairOf(t, map[string]string{"f": base})
			keepBases(t, a, b)
			row.edit(t, a, b)
			for _, m := range []*machine{a, b} {
				m.comes("f", both)
			}
			settled(t, a, b)
			for _, m := range []*machine{a, b} {
				if got := m.names(); !slices.Equal(got, []string{"f"}) {
					t.Errorf("%s has %q", m.name, got)
				}
				if m.agreed("f").Token == "0" {
					t.Errorf("%s: what was merged has no token", m.name)
				}
			}
			if !a.kept("f", as) && !b.kept("f", as) || !a.kept("f", bs) && !b.kept("f", bs) {
				t.Error("what one of them has written is in no history")
			}
		})
	}
}

// beside returns the path of the one conflict copy that m has, and fails where there is another number of them.
func (m *machine) beside() string {
	m.t.Helper()
	var copies []string
	for _, name := range m.names() {
		if strings.Contains(name, ".conflict-") {
			copies = append(copies, name)
		}
	}
	if len(copies) != 1 {
		m.t.Fatalf("%s has %q, want one conflict copy", m.name, m.names())
	}
	return copies[0]
}

// follows has tune set the policy.
func follows(p reconcile.Policy) func(*Options) { return func(o *Options) { o.Folder.Policy = p } }

// TestConflictsThatAreNotMerged has two machines change a file in ways that cannot or must not be merged. The version
// sent last keeps the name, and the other becomes one conflict copy, or goes to the history.
func TestConflictsThatAreNotMerged(t *testing.T) {
	t.Parallel()
	text := lines(nil)
	for _, row := range []struct {
		name         string
		policy       reconcile.Policy
		base, as, bs string
		beside       bool
	}{
		{"the same line", reconcile.KeepMerged, text, lines(map[int]string{4: "a's"}), lines(map[int]string{4: "b's"}), true},
		{"no text", reconcile.KeepMerged, "base\x00" + text, "a's\x00" + text, "base\x00" + text + "b's\n", true},
		{"copies are wanted", reconcile.KeepCopy, text, lines(map[int]string{1: "a's"}), lines(map[int]string{8: "b's"}), true},
		{"the latest is wanted", reconcile.KeepLatest, text, lines(map[int]string{1: "a's"}), lines(map[int]string{8: "b's"}), false},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := pairOf(t, map[string]string{"f": row.base, "text": text}, follows(row.policy))
			if row.policy == reconcile.KeepMerged {
				keepBases(t, a, b)
			}
			b.whileOpen("f", row.bs, func() { a.letsOut("f", row.as) })
			for _, m := range []*machine{a, b} {
				m.comes("f", row.bs)
			}
			settled(t, a, b)
			for _, m := range []*machine{a, b} {
				if row.beside {
					if row.policy == reconcile.KeepMerged && row.base == text {
						var base strings.Builder
						if err := m.Replica().ConflictBase(t.Context(), m.beside(), &base); err != nil || base.String() != text {
							t.Errorf("%s: what both were made of is %q, %v", m.name, base.String(), err)
						}
					}
					if got := m.read(m.beside()); got != row.as {
						t.Errorf("%s has %q beside it, want %q", m.name, got, row.as)
					}
				} else if names := m.names(); len(names) != 2 {
					t.Errorf("%s has %q", m.name, names)
				}
				if got := m.read("f"); got != row.bs {
					t.Errorf("%s has %q", m.name, got)
				}
			}
			if !row.beside && !a.kept("f", row.as) {
				t.Error("what gave way is not in the history of who wrote it")
			}
		})
	}
}

// TestLatestOfTwoThatWereApart reconnects two machines with the policy latest. The later modification wins, whichever
// is sent first, and the other version is in a history.
func TestLatestOfTwoThatWereApart(t *testing.T) {
	t.Parallel()
	for _, last := range []string{"a's", "b's"} {
		t.Run(last, func(t *testing.T) {
			t.Parallel()
			a, b := pairOf(t, map[string]string{"f": "base"}, follows(reconcile.KeepLatest))
			b.end()
			b.write("f", "b's")
			later := time.Now().Add(map[string]time.Duration{"a's": -time.Hour, "b's": time.Hour}[last])
			if err := os.Chtimes(filepath.Join(b.dir, "f"), later, later); err != nil {
				t.Fatal(err)
			}
			a.letsOut("f", "a's")
			b.start()
			for _, m := range []*machine{a, b} {
				m.comes("f", last)
			}
			settled(t, a, b)
			other := map[string]string{"a's": "b's", "b's": "a's"}[last]
			if a.read("f") != last || b.read("f") != last || len(a.names()) != 1 || len(b.names()) != 1 {
				t.Errorf("a has %q, b has %q, %q in f", a.names(), b.names(), []string{a.read("f"), b.read("f")})
			}
			if !a.kept("f", other) && !b.kept("f", other) {
				t.Errorf("%q is in no history", other)
			}
		})
	}
}

// TestMetadataAndContentAtOnce has one machine change a file's mode while the other changes its content. Both changes
// apply, for any kind of content.
func TestMetadataAndContentAtOnce(t *testing.T) {
	t.Parallel()
	for _, base := range []string{lines(nil), "no\x00text" + strings.Repeat(lines(nil), 10_000)} {
		t.Run(fmt.Sprintf("%.2s", base), func(t *testing.T) {
			t.Parallel()
			a, b := pairOf(t, map[string]string{"f": base, "text": lines(nil)})
			keepBases(t, a, b)
			b.whileOpen("f", base+"b's", func() {
				before := a.agreed("f")
				if err := os.Chmod(filepath.Join(a.dir, "f"), 0o600); err != nil {
					t.Fatal(err)
				}
				eventually(t, "a lets it out", func() string {
					if a.agreed("f").Entry == before.Entry {
						return "it has not yet"
					}
					return ""
				})
			})
			for _, m := range []*machine{a, b} {
				m.comes("f", base+"b's")
			}
			settled(t, a, b)
			for _, m := range []*machine{a, b} {
				info, err := os.Stat(filepath.Join(m.dir, "f"))
				if err != nil || info.Mode().Perm() != 0o600 || m.read("f") != base+"b's" || len(m.names()) != 2 {
					t.Errorf("%s has %q, f %v of %d bytes, %v", m.name, m.names(), info.Mode(), len(m.read("f")), err)
				}
			}
		})
	}
}

// TestMetadataOverNewerContent has a machine change a file's mode while a newer content is on its way to it: that
// content keeps the name, by any policy.
func TestMetadataOverNewerContent(t *testing.T) {
	t.Parallel()
	large := strings.Repeat(lines(nil), 5<<20/len(lines(nil)))
	for _, policy := range []reconcile.Policy{reconcile.KeepMerged, reconcile.KeepCopy, reconcile.KeepLatest} {
		for _, base := range []string{lines(nil), large} {
			t.Run(fmt.Sprintf("%v, %d bytes", policy, len(base)), func(t *testing.T) {
				t.Parallel()
				a, b := pairOf(t, map[string]string{"f": base}, follows(policy))
				b.comes("f", base)
				f, err := os.OpenFile(filepath.Join(b.dir, "f"), os.O_WRONLY, 0) // it waits for the program that has it open
				if err != nil {
					t.Fatal(err)
				}
				defer f.Close()
				a.letsOut("f", base+"a's")
				if err := f.Chmod(0o600); err != nil {
					t.Fatal(err)
				}
				settledMode := func(m *machine) string {
					info, err := os.Stat(filepath.Join(m.dir, "f"))
					if err != nil || info.Mode().Perm() != 0o600 || m.read("f") != base+"a's" || len(m.names()) != 1 {
						return fmt.Sprintf("%s has %q, f %v of %d bytes, %v", m.name, m.names(), info.Mode(), len(m.read("f")), err)
					}
					return ""
				}
				f.Close()
				eventually(t, "both have both", func() string { return settledMode(a) + settledMode(b) })
				settled(t, a, b)
				if wrong := settledMode(a) + settledMode(b); wrong != "" {
					t.Error(wrong)
				}
			})
		}
	}
}

// TestUserWritesWhileItIsMerged writes again just before the merged file is swapped in. That write is merged too, and
// nothing is lost.
func TestUserWritesWhileItIsMerged(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", map[string]string{"f": lines(nil)})
	var b *machine
	var once sync.Once
	var armed atomic.Bool
	again := lines(map[int]string{5: "b's again", 8: "b's"})
	b = newMachine(t, "b", nil, tuned(func(o *Options) {
		o.Folder.Fault = func(l beneath.Label) error {
			if l == "apply.swap" && armed.Load() {
				once.Do(func() { b.write("f", again) })
			}
			return nil
		}
	}))
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	keepBases(t, a, b)
	b.whileOpen("f", lines(map[int]string{8: "b's"}), func() {
		a.letsOut("f", lines(map[int]string{1: "a's"}))
		armed.Store(true)
	})
	for _, m := range []*machine{a, b} {
		m.comes("f", lines(map[int]string{1: "a's", 5: "b's again", 8: "b's"}))
	}
	settled(t, a, b)
	if got := b.names(); !slices.Equal(got, []string{"f"}) {
		t.Errorf("b has %q", got)
	}
	if !b.kept("f", again) {
		t.Error("what the user wrote last is not in the history")
	}
}

// TestOthersSeeOnlyWhatWasMerged has a third machine look on: it never has the change that was made last without the
// one before.
func TestOthersSeeOnlyWhatWasMerged(t *testing.T) {
	t.Parallel()
	as, bs := lines(map[int]string{1: "a's"}), lines(map[int]string{8: "b's"})
	a, b := pairOf(t, map[string]string{"f": lines(nil)})
	c := newMachine(t, "c", nil)
	c.joins(a)
	allKnow(t, "a b c", a, b, c)
	settled(t, a, b, c)
	lockable(t, a, b, c)
	keepBases(t, a, b)
	b.whileOpen("f", bs, func() { a.letsOut("f", as) })
	for _, m := range []*machine{a, b, c} {
		m.comes("f", lines(map[int]string{1: "a's", 8: "b's"}))
	}
	settled(t, a, b, c)
	for _, m := range []*machine{a, b, c} {
		if got := m.names(); !slices.Equal(got, []string{"f"}) {
			t.Errorf("%s has %q", m.name, got)
		}
	}
	if a.kept("f", bs) || c.kept("f", bs) {
		t.Error("others have seen what had not been merged")
	}
	if !b.kept("f", bs) || !a.kept("f", as) {
		t.Error("what was written is not in the history of who wrote it")
	}
}

// TestDeathWhileMerging has the machine that merges die at each step of it, and start again: what both have written is
// there, in one file, or in two, or in the history.
func TestDeathWhileMerging(t *testing.T) {
	t.Parallel()
	as, bs := lines(map[int]string{1: "a's"}), lines(map[int]string{8: "b's"})
	both := lines(map[int]string{1: "a's", 8: "b's"})
	for _, label := range []beneath.Label{
		"fetch.create", "fetch.complete", "fetch.whole", "publish", "apply.intent", "apply.swap", "history.mkdir", "history.move", "commit.index",
	} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			var armed, died atomic.Bool
			a := newMachine(t, "a", map[string]string{"f": lines(nil)})
			b := newMachine(t, "b", nil, tuned(func(o *Options) {
				var dead atomic.Bool // permanently: this run's goroutines must not resume with the next
				o.Folder.Fault = func(l beneath.Label) error {
					if l == label && armed.Load() {
						dead.Store(true)
						died.Store(true)
					}
					if dead.Load() {
						return errors.New("killed")
					}
					return nil
				}
			}))
			b.joins(a)
			allKnow(t, "a b", a, b)
			settled(t, a, b)
			lockable(t, a, b)
			keepBases(t, a, b)
			b.whileOpen("f", bs, func() {
				a.letsOut("f", as)
				armed.Store(true)
			})
			eventually(t, "it dies", func() string {
				if !died.Load() {
					return "it lives"
				}
				return ""
			})
			b.dies = true
			b.end()
			armed.Store(false)
			b.start()
			eventually(t, "what both have written is there", func() string {
				there := func(want string) bool {
					for _, m := range []*machine{a, b} {
						for _, name := range m.names() {
							if got := m.read(name); got == want || got == both {
								return true
							}
						}
					}
					return false
				}
				if !there(as) || !there(bs) {
					return fmt.Sprintf("a has %q, b has %q", a.names(), b.names())
				}
				return ""
			})
			settled(t, a, b)
			if strings.HasPrefix(string(label), "history.") && (!b.kept("f", bs) || !slices.Equal(b.names(), []string{"f"})) {
				t.Errorf("what gave way to what was merged is not in the history: b has %q", b.names())
			}
		})
	}
}
