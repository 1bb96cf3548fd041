package safefs

import (
	"errors"
	"os"
	"testing"
)

func TestExpectLeavesAnotherInodeAlone(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/a", "a")
	write(t, dir+"/b", "b")
	r := openTest(t, dir, openBeneath)
	a, err := r.Lstat("a")
	if err != nil {
		t.Fatal(err)
	}
	expected := r.Expect("a", a.Inode)
	if err := expected.Chmod("test", 0o444); err != nil {
		t.Fatal(err)
	}
	if now, _ := r.Lstat("a"); now.Mode != 0o444 {
		t.Errorf("the expected file has the mode %o, want 444", now.Mode)
	}
	must(t, expected.Chmod("test", 0o644)) // Windows replaces no read-only file
	must(t, os.Rename(dir+"/b", dir+"/a"))
	if err := expected.Chmod("test", 0o700); !errors.Is(err, ErrOtherInode) {
		t.Errorf("Chmod of another file: %v, want ErrOtherInode", err)
	}
	if _, err := expected.SetXattrs("test", nil); !errors.Is(err, ErrOtherInode) {
		t.Errorf("SetXattrs of another file: %v, want ErrOtherInode", err)
	}
	if now, _ := r.Lstat("a"); now.Mode == 0o700 {
		t.Error("the other file has got the mode")
	}
}
