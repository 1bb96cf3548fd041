//go:build unix

package node

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/reconcile"
)

var (
	oldDate   = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	oldCopy   = map[string]string{"deleted": "secret", "inbox/a": "a", "inbox/below/b": "b", "edited": "first", "touched": "t", "photo": "p"}
	newFolder = map[string]string{"holiday/a": "a", "holiday/below/b": "b", "edited": "second", "touched": "t", "photo": "p", "new": "new"}
)

func (m *testNode) path(name string) string { return filepath.Join(m.dir, name) }

func (m *testNode) must(errs ...error) {
	m.t.Helper()
	if err := errors.Join(errs...); err != nil {
		m.t.Fatal(err)
	}
}

// hasOnly waits until the folder has exactly these files.
func (m *testNode) hasOnly(want map[string]string) {
	m.t.Helper()
	eventually(m.t, m.name+" has its files", func() string {
		got := make(map[string]string)
		_ = fs.WalkDir(os.DirFS(m.dir), ".", func(path string, d fs.DirEntry, err error) error {
			if path == ".resonate" {
				return fs.SkipDir
			}
			if data, err := os.ReadFile(m.path(path)); err == nil {
				got[path] = string(data)
			}
			return nil
		})
		if !maps.Equal(got, want) {
			return fmt.Sprintf("got %v, want %v", got, want)
		}
		return ""
	})
}

func (m *testNode) holds(want string) {
	m.t.Helper()
	eventually(m.t, m.name+" holds "+want, func() string {
		var paths []string
		list, err := m.replica.Held(m.t.Context())
		for _, h := range list {
			paths = append(paths, h.Path)
		}
		if got := strings.Join(paths, " "); err != nil || got != want {
			return fmt.Sprintf("got %q, %v", got, err)
		}
		return ""
	})
}

func (m *testNode) dateOf(name string) time.Time {
	m.t.Helper()
	info, err := os.Stat(m.path(name))
	m.must(err)
	return info.ModTime()
}

// withOldCopy returns a folder that has changed since it was copied, and a machine with that copy and a new file. The
// copy's photo has an earlier date.
func withOldCopy(t *testing.T, tune ...func(*Options)) (a, copied *testNode) {
	return changedFolder(t), startOldCopy(t, tune...)
}

func changedFolder(t *testing.T, tune ...func(*Options)) *testNode {
	a := prepareMachine(t, "a", nil)
	a.tune = tune
	a.fill(oldCopy, 0o644, oldDate)
	a.start()
	b := newMachine(t, "b", nil, tuned(tune...))
	b.joins(a)
	settled(t, a, b)
	a.outdatesCopy()
	settled(t, a, b)
	return a
}

func (m *testNode) outdatesCopy() {
	m.write("edited", "second")
	m.must(os.Remove(m.path("deleted")), os.Rename(m.path("inbox"), m.path("holiday")), os.Chtimes(m.path("touched"), oldDate, oldDate.AddDate(1, 0, 0)))
}

func startOldCopy(t *testing.T, tune ...func(*Options)) *testNode {
	copied := prepareMachine(t, "copied", nil)
	copied.tune = tune
	copied.fill(oldCopy, 0o644, oldDate)
	copied.fill(map[string]string{"new": "new", "photo": "p"}, 0o644, oldDate.AddDate(-8, 0, 0))
	copied.start()
	return copied
}

func TestOutdatedCopyIsHeld(t *testing.T) {
	t.Parallel()
	a, c := withOldCopy(t)
	c.joins(a)
	c.holds("deleted inbox/a inbox/below/b")
	c.comes("edited", "second")
	a.hasOnly(newFolder)
	c.end()
	c.start()
	c.holds("deleted inbox/a inbox/below/b")
	_, approveErr := c.replica.Approve(t.Context(), []string{"deleted"})
	_, revertErr := c.replica.Revert(t.Context(), nil)
	c.must(approveErr, revertErr)
	settled(t, a, c)
	want := maps.Clone(newFolder)
	want["deleted"] = "secret"
	for _, m := range []*testNode{a, c} {
		m.hasOnly(want)
		if got := []int{m.dateOf("photo").UTC().Year(), m.dateOf("touched").UTC().Year()}; !slices.Equal(got, []int{2012, 2021}) {
			t.Errorf("%s: photo and touched are of %v, want 2012 and 2021", m.name, got)
		}
	}
}

// The inviter has come after the changes, so only the members that it asks know of them.
func TestOutdatedCopyJoinsANewMember(t *testing.T) {
	t.Parallel()
	a, n := changedFolder(t), newMachine(t, "n", nil)
	n.joins(a)
	settled(t, a, n)
	c := startOldCopy(t)
	c.joins(n)
	c.holds("deleted inbox/a inbox/below/b")
	c.comes("edited", "second")
	a.hasOnly(newFolder)
}

func sendOnly(o *Options) { o.Folder.Mode = replica.Send }

func (m *testNode) syncStore() { m.t.Helper(); m.must(m.Store().SyncStore(m.t.Context())) }

// withStore returns a machine that has uploaded some files to a new store.
func withStore(t *testing.T, files map[string]string) (*testNode, control.StoreAccess) {
	a, access := prepareMachine(t, "a", nil), control.StoreAccess{Address: filepath.Join(t.TempDir(), "store")}
	a.fill(files, 0o644, oldDate)
	a.start()
	var err error
	access.Phrase, err = a.Store().PrepareStore(t.Context(), access)
	a.must(err, a.Store().CreateStore(t.Context(), access))
	a.syncStore()
	return a, access
}

func (m *testNode) joinsStore(access control.StoreAccess) {
	m.t.Helper()
	_, err := m.Store().JoinStore(m.t.Context(), access, true)
	m.must(err)
	_ = m.Store().SyncStore(m.t.Context()) // it reports held files
}

func TestOutdatedCopyJoinsThroughAStore(t *testing.T) {
	for _, how := range []string{"one head", "and an old head", "send-only", "lost contents"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			a, access := withStore(t, oldCopy)
			if how == "and an old head" {
				b := newMachine(t, "b", nil)
				b.joinsStore(access)
				b.end()
			}
			a.outdatesCopy()
			a.syncStore()
			a.end()
			var tune []func(*Options)
			held, edited := "deleted inbox/a inbox/below/b", "second"
			switch how {
			case "send-only":
				tune, held, edited = append(tune, sendOnly), "deleted edited inbox/a inbox/below/b", "first"
			case "lost contents":
				a.must(os.Rename(filepath.Join(access.Address, "packs"), filepath.Join(access.Address, "../packs")))
				edited = "first"
			}
			c := startOldCopy(t, tune...)
			c.joinsStore(access)
			c.holds(held)
			c.comes("edited", edited)
			c.end()
			c.start()
			c.holds(held)
			c.end()
			a.start()
			eventually(t, "the new file arrives", func() string {
				_ = a.Store().SyncStore(t.Context())
				return unless(a.has("new"), "it is missing")
			})
			a.hasOnly(newFolder)
		})
	}
}

func TestOutdatedCopyJoinsAnEmptyStore(t *testing.T) {
	t.Parallel()
	a, access := withStore(t, nil)
	a.end()
	c := newMachine(t, "c", map[string]string{"new": "new"})
	c.joinsStore(access)
	c.syncStore()
	a.start()
	a.syncStore()
	a.hasOnly(map[string]string{"new": "new"})
}

// With the policy latest, the newcomer's later edit still wins.
func TestOutdatedCopyWithPolicyLatest(t *testing.T) {
	t.Parallel()
	latest := func(o *Options) { o.Folder.Policy = reconcile.KeepLatest }
	a, c := changedFolder(t, latest), startOldCopy(t, latest)
	c.write("touched", "later")
	c.must(os.Chtimes(c.path("touched"), oldDate, time.Now().Add(time.Minute)))
	c.joins(a)
	c.holds("deleted inbox/a inbox/below/b")
	c.comes("edited", "second")
	want := maps.Clone(newFolder)
	want["touched"] = "later"
	a.hasOnly(want)
}

func TestOutdatedCopyOnASendOnlyNode(t *testing.T) {
	t.Parallel()
	a, c := withOldCopy(t, sendOnly)
	c.must(os.Remove(c.path("inbox/below/b")))
	c.joins(a)
	c.holds("deleted edited inbox/a inbox/below")
	a.hasOnly(newFolder)
	c.comes("edited", "first")
	c.write("inbox/c", "c")
	a.comes("inbox/c", "c")
	_, err := c.replica.Approve(t.Context(), []string{"inbox/a"})
	c.must(err)
	a.comes("inbox/a", "a")
	_, err = c.replica.Revert(t.Context(), nil)
	c.must(err, c.replica.Wait(t.Context(), ""))
}

func TestOutdatedCopyPairedByKeys(t *testing.T) {
	t.Parallel()
	a, c := withOldCopy(t)
	for _, pair := range [][2]*testNode{{a, c}, {c, a}} {
		_, err := pair[0].Trust(t.Context(), pair[1].replica.Identity().AuthorizedKey())
		c.must(err)
	}
	c.must(c.SetPeers([]string{a.address()}))
	c.holds("deleted inbox/a inbox/below/b")
	c.comes("edited", "second")
	a.hasOnly(newFolder)
}

func TestDisposableNodeDropsAnOutdatedCopy(t *testing.T) {
	t.Parallel()
	a, c := withOldCopy(t)
	began := time.Now().Add(-time.Second)
	c.must(c.disposables.become(t.Context(), nil))
	c.joins(a)
	c.hasOnly(newFolder)
	settled(t, a, c)
	a.hasOnly(newFolder)
	c.holds("")

	c.end()
	c.start()
	if got := c.dateOf("holiday/a"); got.Before(began) {
		t.Errorf("a file that has arrived is dated %v, want the present", got)
	}
	c.must(os.Chmod(c.path("holiday/below/b"), 0o600), os.Rename(c.path("holiday/a"), c.path("edited")))
	a.comes("edited", "a")
	settled(t, a, c)
	for _, name := range []string{"photo", "edited", "holiday/below/b"} {
		if got := a.dateOf(name); !got.Equal(oldDate) {
			t.Errorf("%s has got the date %v from the disposable node", name, got)
		}
	}
}

func TestArrivingFilesKeepTheirOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Parallel()
	a, b := newMachine(t, "a", map[string]string{"private": "1", "roots": "1"}), newMachine(t, "b", nil)
	b.joins(a)
	settled(t, a, b)
	b.must(os.Chown(b.dir, 33, 33), os.Chown(b.path("private"), 44, 44))
	a.fill(map[string]string{"private": "2", "roots": "2", "new": "n", "dir/a": "a", "dir/b": "b", "dir/link": "-> a"}, 0o600, time.Now())
	settled(t, a, b)
	for name, want := range map[string]uint32{"private": 44, "roots": 0, "new": 33, "dir": 33, "dir/a": 33, "dir/link": 33} {
		info, err := os.Lstat(b.path(name))
		b.must(err)
		if got := info.Sys().(*syscall.Stat_t); got.Uid != want || got.Gid != want {
			t.Errorf("%s belongs to %d:%d, want %d", name, got.Uid, got.Gid, want)
		}
	}
}
