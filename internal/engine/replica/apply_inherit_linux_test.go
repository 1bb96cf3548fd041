package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/pkg/fs/safefs"
)

// inheritingPair has a default ACL at the top of b, which is not started.
func inheritingPair(t *testing.T, files tree) (a, b *node) {
	t.Helper()
	withXattrs(t)
	a, b = startNode(t, "a", files), newNode(t, "b", nil)
	b.setXattr("", safefs.XattrDefaultACL, acl(7))
	return a, b
}

// inherits checks that paths have on b what the kernel gives a new file of their mode, and that a knows nothing of it.
func inherits(t *testing.T, a, b *node, paths ...string) {
	t.Helper()
	settled(t, a, b)
	model := newNode(t, "model", nil)
	model.setXattr("", safefs.XattrDefaultACL, acl(7))
	for i, p := range paths {
		b.stays(p)
		info, err := os.Stat(a.path(p))
		if err != nil {
			t.Fatal(err)
		}
		made := fmt.Sprint(i)
		if info.IsDir() {
			err = os.Mkdir(model.path(made), info.Mode())
		} else {
			err = os.WriteFile(model.path(made), nil, info.Mode())
		}
		got, statErr := os.Stat(model.path(made))
		if err != nil || statErr != nil || os.Chmod(model.path(made), got.Mode()|info.Mode()&0o700) != nil {
			t.Fatalf("cannot make the model of %s: %v", p, err)
		}
		if got, want := b.meta(p), model.meta(made); got != want {
			t.Errorf("%s has %s, want %s", p, got, want)
		}
		if got := b.entry(p).Xattrs; len(got) > 0 {
			t.Errorf("%s was sent with %q", p, got)
		}
	}
	if got := b.status().Problems; len(got) > 0 {
		t.Errorf("problems: %+v", got)
	}
}

func TestDefaultACLIsInheritedByEachRoute(t *testing.T) {
	t.Parallel()
	files := tree{"top": "1", "dir/sub/large": randomText(200_000), "empty/": ""}
	paths := []string{"top", "dir", "dir/sub", "dir/sub/large", "empty"}
	for i := range 40 { // a bundle
		files[fmt.Sprint("dir/", i)] = "small"
	}
	a, b := inheritingPair(t, files)
	settled(t, a)
	b.start()
	connect(a, b)
	inherits(t, a, b, append(paths, "dir/0", "dir/39")...)

	a.write("top", "replaced")
	a.write("dir/new/file", "2")
	a.chmod("dir/0", 0o664)
	a.chmod("dir/sub", 0o775)
	a.rename("dir/1", "moved")
	inherits(t, a, b, append(paths, "dir/0", "dir/new", "dir/new/file", "moved")...)

	a.remove("dir/sub")
	settled(t, a, b)
	b.restores("dir/sub", time.Time{})
	b.restores("top", time.Time{})
	inherits(t, a, b, paths...)
	wantModes(t, a, map[string]os.FileMode{"top": 0o644, "dir/sub": 0o775, "dir/sub/large": 0o644, "dir/0": 0o664})
	b.sound()
}

func wantModes(t *testing.T, n *node, want map[string]os.FileMode) {
	t.Helper()
	for p, mode := range want {
		if info, err := os.Stat(n.path(p)); err != nil {
			t.Error(err)
		} else if got := info.Mode().Perm(); got != mode {
			t.Errorf("%s on %s: got mode %o, want %o", p, n.name, got, mode)
		}
	}
}

func TestDefaultACLIsNeverWidened(t *testing.T) {
	t.Parallel()
	const owner, group, other = "\x01\x00\x07\x00\xff\xff\xff\xff", "\x04\x00\x05\x00\xff\xff\xff\xff", "\x20\x00\x00\x00\xff\xff\xff\xff"
	for name, def := range map[string]string{"with a mask": acl(5), "without one": "\x02\x00\x00\x00" + owner + group + other} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := inheritingPair(t, tree{"edited": "1", "closed": "2", "script": "3", "own": "4", "both": "5", "dir/f": "6"})
			b.setXattr("", safefs.XattrDefaultACL, def)
			a.setXattr("own", safefs.XattrAccessACL, acl(6))
			for _, p := range []string{"edited", "closed", "own"} {
				a.chmod(p, 0o664)
			}
			settled(t, a)
			b.on("apply.withhold", func() error { // nothing is closed only after it has become visible
				for _, p := range []string{"edited", "own", "dir", "dir/f"} {
					if info, err := os.Stat(b.path(p)); err == nil && info.Mode()&0o027 != 0 {
						t.Errorf("%s is visible with mode %o", p, info.Mode())
					}
				}
				return nil
			})
			b.start()
			w := connect(a, b)
			settled(t, a, b)
			wantModes(t, b, map[string]os.FileMode{"edited": 0o640, "own": 0o640, "dir": 0o750, "dir/f": 0o640})

			for _, p := range []string{"edited", "own"} {
				if err := os.WriteFile(b.path(p), []byte("edited"), 0); err != nil {
					t.Fatal(err)
				}
			}
			b.chmod("closed", 0o600)
			b.chmod("script", 0o740)
			a.chmod("dir", 0o777)
			a.chmod("dir/f", 0o666)
			settled(t, a, b)
			wantModes(t, a, map[string]os.FileMode{"edited": 0o664, "own": 0o664, "closed": 0o600, "script": 0o744, "dir": 0o777})
			wantModes(t, b, map[string]os.FileMode{"edited": 0o640, "own": 0o640, "dir": 0o750, "dir/f": 0o640})

			w.cut()
			b.stopNode()
			a.write("both", "from a")
			if err := os.WriteFile(b.path("both"), []byte("from b"), 0); err != nil {
				t.Fatal(err)
			}
			b.start()
			w.restore()
			a.remove("edited")
			settled(t, a, b)
			b.restores("edited", time.Time{})
			settled(t, a, b)
			both, _ := filepath.Glob(b.path("both*"))
			if len(both) != 2 {
				t.Fatalf("got %q, want a file and its conflict copy", both)
			}
			for _, p := range both {
				wantModes(t, b, map[string]os.FileMode{filepath.Base(p): 0o640, "edited": 0o640})
				wantModes(t, a, map[string]os.FileMode{filepath.Base(p): 0o644, "edited": 0o664})
			}
			b.sound()
		})
	}
}

func TestInheritedACLIsNotSent(t *testing.T) {
	t.Parallel()
	a, b := inheritingPair(t, tree{"edited": "1", "saved": "2", "renamed": "3", "dir/mode": "4", "idle": "5"})
	b.start()
	connect(a, b)
	settled(t, a, b)
	b.write("saved.new", "saved by rename")
	b.rename("saved.new", "saved")
	b.chmod("saved", 0o640)
	settled(t, a, b)
	b.setXattr("", safefs.XattrDefaultACL, acl(5)) // the files have that of an earlier default
	b.chmod("dir/mode", 0o660)
	b.chmod("dir", 0o770)
	b.rename("renamed", "dir/renamed")
	settled(t, a, b)
	b.stopNode()
	if err := os.WriteFile(b.path("edited"), []byte("in place"), 0); err != nil {
		t.Fatal(err)
	}
	b.start()
	connect(a, b)
	inherits(t, a, b, "edited", "saved", "dir", "dir/renamed", "dir/mode", "idle")
	a.contains("edited", "in place")
	b.sound()
}

func TestOwnACLWinsOverTheDefault(t *testing.T) {
	t.Parallel()
	a, b := inheritingPair(t, tree{"sent": "1", "set there": "2", "set here": "3"})
	a.setXattr("sent", safefs.XattrAccessACL, acl(5))
	b.start()
	connect(a, b)
	settled(t, a, b)
	a.setXattr("set there", safefs.XattrAccessACL, acl(5))
	b.setXattr("set here", safefs.XattrAccessACL, acl(5))
	settled(t, a, b)
	for _, p := range []string{"sent", "set there", "set here"} {
		if got, want := sameMeta(t, p, a, b), fmt.Sprintf("%q", acl(5)); !strings.Contains(got, want) {
			t.Errorf("%s has %s, want %s", p, got, want)
		}
	}
	a.setXattr("sent", safefs.XattrAccessACL, "")
	if got := sameMeta(t, "sent", a, b); got != "650" {
		t.Errorf("after its ACL was removed, the file has %s, want 650", got)
	}
}

// A file that lacks the default ACL on the machine that has set it gains no rights elsewhere. That machine's own disk
// passes it on to the files of a peer that does not.
func TestSyncedDefaultACLGivesNoNewRights(t *testing.T) {
	t.Parallel()
	withXattrs(t)
	a, b := startNode(t, "a", tree{"older": "1"}), startNode(t, "b", tree{"dir/": "", "private": "2"})
	connect(a, b)
	settled(t, a, b)
	b.setXattr("dir", safefs.XattrDefaultACL, acl(7))
	settled(t, a, b)
	b.rename("private", "dir/private")
	b.write("dir/private", "edited")
	if got := sameMeta(t, "dir/private", b, a); got != "644" {
		t.Errorf("dir/private has %s, want 644", got)
	}
	a.chmod("dir", 0o775)
	a.rename("older", "dir/older")
	a.rename("dir", "renamed")
	settled(t, a, b)
	a.write("renamed/older", "edited")
	inherits(t, a, b, "renamed/older")
}

func TestDefaultACLIsInheritedAcrossACrash(t *testing.T) {
	t.Parallel()
	for done := range 4 {
		t.Run(fmt.Sprint("after ", done), func(t *testing.T) {
			t.Parallel()
			a, b := inheritingPair(t, tree{"top": "1", "dir/sub/file": "2"})
			var calls atomic.Int64
			b.on("apply.acl", func() error {
				if calls.Add(1) != int64(done+1) {
					return nil
				}
				b.dead.Store(true)
				return errKilled
			})
			b.start()
			w := connect(a, b)
			until(t, "b is killed", b.dead.Load)
			w.cut()
			b.kill()
			b.start()
			w.restore()
			inherits(t, a, b, "top", "dir", "dir/sub", "dir/sub/file")
		})
	}
}
