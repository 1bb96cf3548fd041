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
func withOldCopy(t *testing.T) (a, copied *testNode) {
	a, copied = prepareMachine(t, "a", nil), prepareMachine(t, "copied", nil)
	a.fill(oldCopy, 0o644, oldDate)
	a.start()
	b := newMachine(t, "b", nil)
	b.joins(a)
	settled(t, a, b)
	a.write("edited", "second")
	a.must(os.Remove(a.path("deleted")), os.Rename(a.path("inbox"), a.path("holiday")), os.Chtimes(a.path("touched"), oldDate, oldDate.AddDate(1, 0, 0)))
	settled(t, a, b)
	copied.fill(oldCopy, 0o644, oldDate)
	copied.fill(map[string]string{"new": "new", "photo": "p"}, 0o644, oldDate.AddDate(-8, 0, 0))
	copied.start()
	return a, copied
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
