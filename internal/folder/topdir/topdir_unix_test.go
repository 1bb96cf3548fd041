//go:build unix

package topdir

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"resonate/pkg/fs/safefs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantPerm(t *testing.T, dir string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(dir)
	must(t, err)
	if got := info.Mode() & (fs.ModePerm | fs.ModeSticky); got != want {
		t.Errorf("got the mode %v, want %v", got, want)
	}
}

func newIn(t *testing.T, parent string) (string, *New) {
	t.Helper()
	dir := filepath.Join(parent, "new")
	made, err := Make(dir)
	must(t, err)
	wantPerm(t, dir, 0o700)
	return dir, made
}

func TestNewFolderGetsTheSendersMode(t *testing.T) {
	for _, row := range []struct {
		sender Mode
		want   fs.FileMode
		noted  bool
	}{
		{0o700, 0o700, false},
		{0o775, 0o775, false},
		{0o550, 0o750, false},
		{0o6750, 0o750, false},
		{0o1777, 0o777 | fs.ModeSticky, false},
		{0o777, 0o700, true},
		{0, 0o700, true},
	} {
		dir, made := newIn(t, t.TempDir())
		made.Adopt(row.sender)
		if wantPerm(t, dir, row.want); (made.Note() != "") != row.noted {
			t.Errorf("%o: got the note %q, want one: %v", row.sender, made.Note(), row.noted)
		}
	}
}

func TestOnlyAnUntouchedNewDirectoryIsChanged(t *testing.T) {
	dir, made := newIn(t, t.TempDir())
	existing, err := Make(dir)
	must(t, err)
	existing.Adopt(0o755)
	if wantPerm(t, dir, 0o700); existing.Note() != "" {
		t.Error("an existing directory has a note")
	}
	must(t, os.Chmod(dir, 0o710))
	made.Adopt(0o755)
	wantPerm(t, dir, 0o710)

	dir, made = newIn(t, t.TempDir())
	made.Adopt(0o700)
	made.Adopt(0o755)
	wantPerm(t, dir, 0o700)
}

func TestNewFolderInheritsFromItsParent(t *testing.T) {
	parent := t.TempDir()
	must(t, os.Chmod(parent, 0o700|fs.ModeSetgid))
	root, err := safefs.Open(parent)
	must(t, err)
	defer root.Close()
	acl := []byte{2, 0, 0, 0}
	for _, entry := range [][2]byte{{safefs.ACLOwner, 7}, {0x02, 7}, {safefs.ACLGroup, 0}, {safefs.ACLMask, 5}, {safefs.ACLOther, 0}} {
		acl = append(acl, entry[0], 0, entry[1], 0, 1, 0, 0, 0)
	}
	if refused, err := root.SetXattrs("test", ".", []safefs.Xattr{{Name: safefs.XattrDefaultACL, Value: acl}}); err != nil || refused != nil {
		t.Skip("this disk has no ACLs")
	}
	dir, made := newIn(t, parent)
	made.Adopt(0o775)
	wantPerm(t, dir, 0o750)
	if info, _ := os.Stat(dir); info.Mode()&fs.ModeSetgid == 0 {
		t.Error("the setgid bit is gone")
	}
	if got := ModeOf(dir); got != 0o700 {
		t.Errorf("got %o to pass on, want nothing for the group, which the ACL excludes", got)
	}
}

func TestListedModeEqualsModeOf(t *testing.T) {
	dir := t.TempDir()
	for perm, want := range map[fs.FileMode]Mode{
		0o700: 0o700, 0o751: 0o751, 0o740 | fs.ModeSetgid: 0o740, 0o770 | fs.ModeSticky: 0o1770, 0o777 | fs.ModeSticky: 0o1777,
	} {
		must(t, os.Chmod(dir, perm))
		out, err := exec.Command("ls", "-ld", dir).Output()
		must(t, err)
		if listed, got := ParseListed(strings.Fields(string(out))[0]), ModeOf(dir); listed != want || got != want {
			t.Errorf("%s: got %o and %o, want %o", out, listed, got, want)
		}
	}
}

func FuzzParseListed(f *testing.F) {
	f.Add("drwxrws--T+")
	f.Fuzz(func(t *testing.T, word string) {
		if m := ParseListed(word); m&^0o1777 != 0 {
			t.Errorf("got %o", m)
		}
	})
}
