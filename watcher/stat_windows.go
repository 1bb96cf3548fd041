package watcher

import (
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"

	"resonate/pkg/text/quote"
	"resonate/watcher/internal/dirchanges"
)

// dirInfo describes a directory that was opened to learn its identity. Files are never opened, because a handle can
// make a program's save fail.
type dirInfo struct {
	fs.FileInfo
	id identity
}

// stat describes a file. It follows a link or a junction at the end of the name only if asked to.
func stat(name string, follow bool) (fs.FileInfo, error) {
	describe := os.Lstat
	if follow {
		describe = os.Stat
	}
	fi, err := describe(name)
	if err != nil || !fi.IsDir() {
		return fi, err
	}
	f, opened, err := openDir(name, follow)
	if err != nil {
		return fi, nil // the walk reports that it cannot be listed
	}
	return opened, f.Close()
}

// openDir opens a directory for listing, and describes it.
func openDir(name string, follow bool) (*os.File, fs.FileInfo, error) {
	var flags uint32
	if !follow {
		flags = windows.FILE_FLAG_OPEN_REPARSE_POINT
	}
	h, err := dirchanges.OpenDir(filepath.Clean(name), flags)
	if err != nil {
		return nil, nil, err
	}
	f := os.NewFile(uintptr(h), name)
	var info windows.ByHandleFileInformation
	fi, err := f.Stat()
	if err == nil {
		err = os.NewSyscallError("GetFileInformationByHandle", windows.GetFileInformationByHandle(h, &info))
	}
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, dirInfo{fi, identity{uint64(info.VolumeSerialNumber), uint64(info.FileIndexHigh)<<32 | uint64(info.FileIndexLow)}}, nil
}

// identify returns the identity of a directory. That of a file is not known.
func identify(fi fs.FileInfo) identity {
	dir, _ := fi.(dirInfo)
	return dir.id
}

// links returns how many names a file is known to have.
func links(fs.FileInfo) uint64 { return 1 }

// hasTwoLinks always returns false: Windows counts no links of a directory.
func hasTwoLinks(fs.FileInfo) bool { return false }

// allocatedSize returns a file's size; its holes are not known.
func allocatedSize(fi fs.FileInfo) int64 { return fi.Size() }

// allowListing returns the command for PowerShell that lets the user list a directory.
func allowListing(dir string) string {
	return "icacls " + quote.ShellPath(filepath.Clean(dir)) + ` /grant "${env:USERNAME}:(OI)(CI)M"`
}
