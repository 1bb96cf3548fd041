//go:build unix

package backend

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// checkOwner explains a lack of permission, if a store's directory is another user's, or would be made in one that is.
// A person often has different IDs on the machines that a disk is plugged into.
func checkOwner(dir string) error {
	for _, path := range []string{dir, filepath.Dir(dir)} {
		var info syscall.Stat_t
		if syscall.Stat(path, &info) != nil {
			continue
		}
		if int(info.Uid) == os.Geteuid() {
			return nil
		}
		return otherOwner{path, info.Uid}
	}
	return nil
}

// An otherOwner is an ErrDenied for a directory of another user.
type otherOwner struct {
	path string
	user uint32
}

func (otherOwner) Unwrap() error { return ErrDenied }

func (o otherOwner) Error() string {
	return fmt.Sprintf("%s is owned by user ID %d, and yours is %d: "+
		"make the store's directory and all in it writable for you, as with chmod -R a+rwX", o.path, o.user, os.Geteuid())
}

// groupOf returns the ID of a file's group.
func groupOf(info os.FileInfo) (group int, ok bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, false
	}
	return int(stat.Gid), true
}
