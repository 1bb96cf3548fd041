package replica

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func needsRoot(t testing.TB) {
	t.Helper()
	if os.Getuid() != 0 {
		skip(t, "only root may give files away")
	}
}

// owned tells owner, group and mode of what stands at p.
func (n *node) owned(p string) string {
	info, err := os.Lstat(n.path(p))
	if err != nil {
		return "absent"
	}
	st := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d %o", st.Uid, st.Gid, st.Mode&0o7777)
}

func (n *node) chown(p string, uid, gid int, mode uint32) {
	n.t.Helper()
	err := os.Lchown(n.path(p), uid, gid)
	if info, statErr := os.Lstat(n.path(p)); statErr == nil && info.Mode()&os.ModeSymlink == 0 {
		err = errors.Join(err, unix.Chmod(n.path(p), mode))
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

func TestOwnersAreSynced(t *testing.T) {
	level.E2E(t)
	needsRoot(t)
	base := tree{"file": "content", "dir/": "", "link": "-> file"}
	a, b := newNode(t, "a", base), newNode(t, "b", nil)
	a.o.KeepOwner, b.o.KeepOwner = true, true
	want := map[string]string{}
	give := func(n *node, uid, gid int, mode uint32) {
		for p := range base {
			n.chown(p, uid, gid, mode)
			want[p] = n.owned(p)
		}
	}
	same := func(from *node, others ...*node) {
		t.Helper()
		settled(t, from)
		for p := range want {
			eventually(t, "owner of "+p, func() string {
				for _, n := range others {
					if got := n.owned(p); got != want[p] {
						return fmt.Sprintf("%s has %s, want %s", n.name, got, want[p])
					}
				}
				return ""
			})
		}
		holds(t, base, a, b)
	}
	give(a, 65534, 12345, 0o4751)
	a.start()
	b.start()
	w := connect(a, b)
	same(a, a, b)
	give(b, 12345, 65534, 0o2755)
	same(b, a, b)
	a.write("file", "edited") // content alone: the owner stays, setuid and setgid go, as write(2) has it
	base["file"], want["file"] = "edited", a.owned("file")
	same(a, a, b)
	if !strings.Contains(want["file"], "12345:65534") {
		t.Errorf("the edited file has %s, want owner and group as they were", want["file"])
	}
	for _, n := range []*node{a, b} {
		settled(t, n)
	}
	w.cut()
	b.end()
	give(b, 7, 8, 0o700) // while nobody watches
	b.start()
	w.restore()
	same(b, a, b)
	for p := range want {
		a.stays(strings.TrimSuffix(p, "/"))
		b.stays(strings.TrimSuffix(p, "/"))
	}
}

// The receiver does not keep owners, or does not know the user. Its changes must not alter the synced owner. If it
// keeps owners, it reports the problem.
func TestOwnerThatCannotBeSetStaysSynced(t *testing.T) {
	level.E2E(t)
	needsRoot(t)
	for _, keep := range []bool{false, true} {
		t.Run(fmt.Sprintf("-keep-owner=%v", keep), func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"file": "content"}), newNode(t, "b", nil)
			a.chown("file", 54321, 54321, 0o4755)
			a.setXattr("file", safefs.XattrCapability, "\x01\x00\x00\x02\x00\x04"+strings.Repeat("\x00", 14))
			a.o.KeepOwner, b.o.KeepOwner = true, keep
			a.tune = func(r *Replica) { r.folder.Owners.Assume(54321, 54321, "nobody-here:nor-there") }
			a.start()
			b.start()
			connect(a, b)
			holds(t, tree{"file": "content"}, a, b)
			want := "0:0 755"
			if keep {
				want = "0:0 4755"
			}
			if got := b.owned("file"); got != want {
				t.Errorf("b has %s, want %s", got, want)
			}
			reported := strings.Contains(fmt.Sprint(b.status().Problems), "its owner")
			if reported != keep {
				t.Errorf("problems of b: %+v, want its owner reported: %v", b.status().Problems, keep)
			}
			if has := strings.Contains(b.meta("file"), safefs.XattrCapability); has != keep {
				t.Errorf("b has %s, want capabilities: %v", b.meta("file"), keep)
			}
			if list := b.entry("file").Xattrs; len(list) != 1 || list[0].Name != safefs.XattrCapability {
				t.Errorf("agreed attributes: got %v, want the capabilities kept", list)
			}
			b.stays("file")
			if err := os.Chmod(b.path("file"), 0o600); err != nil {
				t.Fatal(err)
			}
			until(t, "the edit is published", func() bool { return b.entry("file").Mode&0o777 == 0o600 })
			b.write("file", "edited")
			holds(t, tree{"file": "edited"}, a, b)
			eventually(t, "the owner stays", func() string {
				if got := a.owned("file"); got != "0:0 600" && got != "54321:54321 600" {
					return got
				}
				return ""
			})
			if got := b.entry("file").Owner; got != "nobody-here:nor-there" {
				t.Errorf("agreed owner is %q, want it kept", got)
			}
		})
	}
}

// The owner changes after the scanner's stat, and before it reads the attributes.
func TestOwnerIsReadWithAttributes(t *testing.T) {
	level.E2E(t)
	needsRoot(t)
	a := newNode(t, "a", tree{"f": "base"})
	a.o.KeepOwner = true
	a.start()
	settled(t, a)
	a.inLoop(func(r *Replica) {
		before, err := r.root.Lstat("f")
		if err != nil {
			t.Fatal(err)
		}
		before.CTime = time.Now().UnixNano() // something else has changed, too
		a.chown("f", 1, 1, 0o644)
		var attrs merkle.Attributes
		disk := r.catalog.CurrentDisk("f")
		if !r.scanner.attributesDiffer("f", before, changecheck.ByEvent, &attrs, &disk) || disk.Owner != "1:1" || attrs.Owner != r.folder.Owners.Name(1, 1) {
			t.Errorf("the owner is read as %q, %q; want 1:1", disk.Owner, attrs.Owner)
		}
	})
}

// One node replaces a directory of another user by a file, while the other node writes into the directory.
func TestDirectoryThatWinsAgainstAFileHasOneOwner(t *testing.T) {
	level.E2E(t)
	needsRoot(t)
	a, b := newNode(t, "a", tree{"d/x": "x"}), newNode(t, "b", nil)
	for _, n := range []*node{a, b} {
		n.o.KeepOwner = true
		n.start()
	}
	settled(t, a)
	w := connect(a, b)
	a.chown("d", 1, 2, 0o755)
	settled(t, a)
	holds(t, tree{"d/x": "x"}, a, b)
	w.cut()
	b.remove("d")
	b.write("d", "file")
	a.write("d/x", "changed")
	settled(t, a)
	settled(t, b)
	w.restore()
	eventually(t, "the directory stays, with one owner", func() string {
		sameFolders(t, a, b)
		if inA, inB := a.owned("d"), b.owned("d"); inA != inB || a.tree()["d/x"] != "changed" {
			return fmt.Sprintf("d is %s in a, %s in b, the tree %v", inA, inB, a.tree())
		}
		return ""
	})
}

// The directory is moved away after its stat, and before its attributes are read. An entry without an owner would match
// any owner from then on.
func TestEntryHasAnOwnerIfItsAttributesCannotBeRead(t *testing.T) {
	level.E2E(t)
	needsRoot(t)
	a, b := newNode(t, "a", nil), newNode(t, "b", nil)
	for _, n := range []*node{a, b} {
		n.o.KeepOwner = true
		n.start()
	}
	connect(a, b)
	a.inLoop(func(r *Replica) {
		a.write("d/x", "x")
		a.chown("d", 1, 2, 0o755)
		info, err := r.root.Lstat("d")
		if err != nil {
			t.Fatal(err)
		}
		a.rename("d", "e")
		r.scanner.found("d", info, changecheck.ByEvent)
		if c := r.at("d").change; c == nil || c.attrs.Owner != r.folder.Owners.Name(1, 2) {
			t.Errorf("found %+v, want a directory of 1:2", c)
		}
		disk := folder.DiskOf(info)
		if attrs := r.applier.dirAttributes("d", &disk); attrs.Owner == "" {
			t.Error("a directory that is implied has no owner")
		}
		a.rename("e", "d")
	})
	eventually(t, "the owner is the same", func() string {
		if inA, inB := a.owned("d"), b.owned("d"); inA != inB || !strings.HasPrefix(inA, "1:2") {
			return fmt.Sprintf("d is %s in a, %s in b", inA, inB)
		}
		return ""
	})
}

// Files that arrive in a setgid directory get its group, as if they had been created there.
func TestDirectoryPassesOnItsGroup(t *testing.T) {
	level.E2E(t)
	needsRoot(t)
	t.Parallel()
	const group = 12345
	a, b := startNode(t, "a", nil), newNode(t, "b", tree{"own/x": "x"})
	b.chown(".", 0, group, 0o2775)
	b.chown("own", 0, 0, 0o755) // made before, and nobody's but the user's
	b.start()
	w := connect(a, b)
	holds(t, tree{"own/x": "x"}, a, b)
	a.write("file", "1")
	a.write("new/sub/file", "2")
	a.write("own/file", "3")
	want := tree{"own/x": "x", "file": "1", "new/sub/file": "2", "own/file": "3"}
	holds(t, want, a, b)
	w.cut()
	a.write("late/sub/file", "4") // these one by one
	a.write("file", "changed")
	a.chmod("new", 0o700)
	w.restore()
	want["late/sub/file"], want["file"] = "4", "changed"
	holds(t, want, a, b)
	for p, want := range map[string]string{
		"file": "0:12345 644", "new": "0:12345 2700", "new/sub": "0:12345 2755", "new/sub/file": "0:12345 644",
		"late": "0:12345 2755", "late/sub": "0:12345 2755", "late/sub/file": "0:12345 644",
		"own": "0:0 755", "own/file": "0:0 644",
	} {
		until(t, p+" is of "+want, func() bool { return b.owned(p) == want })
		if got := a.owned(p); strings.HasPrefix(want, "0:12345 2") && strings.Contains(got, " 2") {
			t.Errorf("%s has got the bit at the other machine, too: %s", p, got)
		}
	}
}

// The node keeps owners, and the directory has the setgid bit.
func TestSyncedOwnerWinsOverTheDirectorysGroup(t *testing.T) {
	level.E2E(t)
	needsRoot(t)
	t.Parallel()
	a, b := newNode(t, "a", tree{"d/f": "f", "g": "g"}), newNode(t, "b", nil)
	a.o.KeepOwner, b.o.KeepOwner = true, true
	b.chown(".", 0, 12345, 0o2775)
	a.start()
	b.start()
	connect(a, b)
	holds(t, a.tree(), a, b)
	for _, p := range []string{"d", "d/f", "g"} {
		if got, want := b.owned(p), a.owned(p); got != want {
			t.Errorf("%s is of %s, want %s", p, got, want)
		}
	}
}
