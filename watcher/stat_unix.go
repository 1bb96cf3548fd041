//go:build unix

package watcher

import (
	"io/fs"
	"os"
	"syscall"

	"resonate/pkg/text/quote"
)

// stat describes a file. It follows a link at the end of the name only if asked to.
func stat(name string, follow bool) (fs.FileInfo, error) {
	if follow {
		return os.Stat(name)
	}
	return os.Lstat(name)
}

// openDir opens a directory for listing, and describes it. O_NONBLOCK saves system calls, as in touch.
func openDir(name string, follow bool) (*os.File, fs.FileInfo, error) {
	flags := os.O_RDONLY | syscall.O_DIRECTORY | syscall.O_NONBLOCK
	if !follow {
		flags |= syscall.O_NOFOLLOW
	}
	f, err := os.OpenFile(name, flags, 0)
	if err != nil {
		return nil, nil, err
	}
	fi, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, fi, nil
}

func identify(fi fs.FileInfo) identity {
	st, ok := fi.Sys().(*syscall.Stat_t)
	if !ok {
		return identity{}
	}
	return identity{uint64(st.Dev), uint64(st.Ino)}
}

// links returns how many names a file has.
func links(fi fs.FileInfo) uint64 {
	if st, ok := fi.Sys().(*syscall.Stat_t); ok && !fi.IsDir() {
		return uint64(st.Nlink)
	}
	return 1
}

// hasTwoLinks reports whether a directory has the link count of one without subdirectories: see isLeaf.
func hasTwoLinks(dir fs.FileInfo) bool {
	st, ok := dir.Sys().(*syscall.Stat_t)
	return ok && st.Nlink == 2
}

// allocatedSize returns a file's size without holes.
func allocatedSize(fi fs.FileInfo) int64 {
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		return min(fi.Size(), st.Blocks*512)
	}
	return fi.Size()
}

// allowListing returns the command that lets the user list a directory.
func allowListing(dir string) string {
	return "chmod u+rx " + quote.ShellPath(dir)
}
