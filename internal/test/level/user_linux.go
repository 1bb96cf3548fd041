package level

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// asNobody runs its arguments as the user nobody, with a /dev/fuse that this user may open. $0 is an empty directory.
const asNobody = `mount -t tmpfs none "$0" && mknod -m 666 "$0/fuse" c 10 229 && mount --bind "$0/fuse" /dev/fuse &&
	umount -l "$0" && exec setpriv --reuid=65534 --regid=65534 --clear-groups "$@"`

// RanAsUser is for a mount test that must run without root privileges. Under root it runs the test in another process,
// as nobody, and returns true; the caller should then return.
func RanAsUser(t *testing.T) bool {
	t.Helper()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		return false
	}
	home, program := usersHome(t)
	cmd := exec.Command("unshare", "--mount", "sh", "-c", asNobody, t.TempDir(), program)
	cmd.Dir, cmd.Env = home, append(os.Environ(), "HOME="+home, "GOCACHE="+home+"/cache", "GOPATH="+home+"/go")
	runIn(t, cmd, "as nobody")
	return true
}

// usersHome returns a new directory of the user nobody, and this program in it.
func usersHome(t *testing.T) (home, program string) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	home, err := os.MkdirTemp("", "as-user-")
	must(err)
	t.Cleanup(func() { os.RemoveAll(home) })
	must(os.Chown(home, 65534, 65534))
	self, err := os.Executable()
	must(err)
	program = filepath.Join(home, filepath.Base(self))
	if os.Link(self, program) != nil { // use cp: a child of this process could inherit our descriptor for writing
		must(exec.Command("cp", self, program).Run())
	}
	return home, program
}

// CanMount reports whether this user can mount a FUSE file system.
func CanMount() bool {
	f, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	f.Close()
	_, err = exec.LookPath("fusermount3")
	return err == nil || os.Geteuid() == 0
}
