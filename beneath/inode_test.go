package beneath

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
	if err := expected.Chmod("test", 0o400); err != nil {
		t.Fatal(err)
	}
	if now, _ := r.Lstat("a"); now.Mode != 0o400 {
		t.Errorf("the expected file has the mode %o, want 400", now.Mode)
	}
	if err := os.Rename(dir+"/b", dir+"/a"); err != nil {
		t.Fatal(err)
	}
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
