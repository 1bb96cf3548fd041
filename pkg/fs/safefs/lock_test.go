//go:build unix

package safefs

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// TestLock has a lock refused because of another holder, and distinguished from one that cannot be had for another
// reason.
func TestLock(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, dir+"/d/lock", "")
		first, err := r.Lock("t", "d/lock")
		must(t, err)
		if flags, err := unix.FcntlInt(first.Fd(), unix.F_GETFL, 0); err != nil || flags&unix.O_ACCMODE != unix.O_RDWR {
			t.Errorf("opened with %#o, %v: NFS gives no lock to who may not write", flags, err)
		}
		_, err = r.Lock("t", "d/lock")
		wantError(t, "a second lock", err, ErrLocked)
		must(t, first.Close())
		r.SetFault(func(Label) error { return unix.ENOLCK })
		if _, err := r.Lock("t", "d/lock"); !errors.Is(err, unix.ENOLCK) || errors.Is(err, ErrLocked) {
			t.Errorf("a disk without locks: %v", err)
		}
		r.SetFault(nil)
		must(t, os.Chmod(dir+"/d/lock", 0o400))
		again, err := r.Lock("t", "d/lock")
		must(t, err)
		must(t, again.Close())
		_, err = r.Lock("t", "d/none")
		wantError(t, "none", err, fs.ErrNotExist)
	})
}
