//go:build unix

package replica

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestReadOnlyDirectoriesReceiveChangesAndConflictCopies runs as another user where this one is root, for whom no mode
// counts.
func TestReadOnlyDirectoriesReceiveChangesAndConflictCopies(t *testing.T) {
	if os.Getuid() == 0 {
		runAsNobody(t)
		return
	}
	a := newNode(t, "a", tree{"ro/f": "1", "ro/sub/g": "1"})
	for _, p := range []string{"ro/sub", "ro"} {
		a.chmod(p, 0o555)
	}
	a.start()
	b := startNode(t, "b", nil)
	for _, n := range []*node{a, b} {
		t.Cleanup(func() { // for the removal of the folder
			os.Chmod(n.path("ro"), 0o755)
			os.Chmod(n.path("ro/sub"), 0o755)
		})
	}
	w := connect(a, b)
	holds(t, tree{"ro/f": "1", "ro/sub/g": "1"}, a, b)
	until(t, "mode of ro at b", func() bool { return lstat(t, b.path("ro")).Mode().Perm() == 0o555 })
	a.write("ro/f", "2 in place")
	holds(t, tree{"ro/f": "2 in place", "ro/sub/g": "1"}, a, b)
	a.chmod("ro/sub", 0o755)
	a.write("ro/sub/h", "new")
	a.remove("ro/sub/g")
	a.chmod("ro/sub", 0o555)
	holds(t, tree{"ro/f": "2 in place", "ro/sub/h": "new"}, a, b)
	for _, p := range []string{"ro", "ro/sub"} {
		until(t, "mode of "+p+" at b", func() bool { return lstat(t, b.path(p)).Mode().Perm() == 0o555 })
	}

	w.cut()
	writeFile(t, a.path("ro/f"), noise(1, 1<<20))
	writeFile(t, b.path("ro/f"), noise(2, 1<<20))
	a.age("ro/f", time.Now().Add(-time.Hour))
	b.on("fetch.create", func() error { // a is to make the copy
		if a.tree()["ro/f"] != noise(2, 1<<20) {
			return syscall.EAGAIN
		}
		return nil
	})
	w.restore()
	eventually(t, "both versions are in both folders", func() string {
		for _, n := range []*node{a, b} {
			if tr := n.tree(); tr["ro/f"] != noise(2, 1<<20) || len(tr.copies()) != 1 {
				return fmt.Sprintf("%s has the copies %v", n.name, tr.copies())
			}
		}
		return ""
	})
}

// runAsNobody runs the present test in a process of another user.
func runAsNobody(t testing.TB) {
	t.Helper()
	const nobody = 65534
	dir, err := os.MkdirTemp("", "resonate-nobody-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	binary, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(dir, "test")
	if err := os.WriteFile(copied, binary, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(dir, nobody, nobody); err != nil {
		skip(t, "cannot hand a directory to another user: %v", err)
	}
	cmd := exec.Command(copied, "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "TMPDIR="+dir, "HOME="+dir)
	cmd.SysProcAttr = asUser(nobody)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("as another user: %v\n%s", err, out)
	}
}
