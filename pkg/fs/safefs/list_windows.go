package safefs

import (
	"encoding/binary"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

var ntQueryDirectoryFile = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtQueryDirectoryFile")

// nextNames returns the next names of an open directory, or ENOENT at the end. The first call on a handle may limit the
// listing to what a name matches. Windows aligns a buffer of this type as it needs.
func nextNames(fd int, only *windows.NTUnicodeString, buf []uint64) (names []string, err error) {
	const fileNamesInformation = 12
	var done windows.IO_STATUS_BLOCK
	status, _, _ := ntQueryDirectoryFile.Call(uintptr(fd), 0, 0, 0, uintptr(unsafe.Pointer(&done)),
		uintptr(unsafe.Pointer(&buf[0])), uintptr(8*len(buf)), fileNamesInformation, 0, uintptr(unsafe.Pointer(only)), 0)
	if uint32(status) != 0 {
		return nil, translate(windows.NTStatus(status))
	}
	if done.Information == 0 { // the buffer is too small for the next name
		return nil, syscall.ENAMETOOLONG
	}
	// FILE_NAMES_INFORMATION: offset of the next record 4 bytes, index 4, length of the name 4, name.
	for b := unsafe.Slice((*byte)(unsafe.Pointer(&buf[0])), done.Information); ; {
		name := b[12:][:binary.LittleEndian.Uint32(b[8:])]
		names = append(names, syscall.UTF16ToString(unsafe.Slice((*uint16)(unsafe.Pointer(&name[0])), len(name)/2)))
		next := binary.LittleEndian.Uint32(b)
		if next == 0 {
			return names, nil
		}
		b = b[next:]
	}
}

// readEntries lists an open directory, and closes it. The kinds stay unknown.
func readEntries(fd int) (entries []Entry, err error) {
	defer closeFD(fd)
	buf := make([]uint64, 2<<10)
	for {
		names, err := nextNames(fd, nil, buf)
		if err == syscall.ENOENT {
			return entries, nil
		}
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if name != "." && name != ".." {
				entries = append(entries, Entry{Name: name})
			}
		}
	}
}

// spellingIn returns the name of the file that a lookup of name finds in a newly opened directory. It differs if name
// has another case, or is a short name.
func spellingIn(fd int, name string) (string, error) {
	if whyRefused(name) != "" { // it may have wildcards
		return "", syscall.ENOENT
	}
	only, err := windows.NewNTUnicodeString(name)
	if err != nil {
		return "", err
	}
	names, err := nextNames(fd, only, make([]uint64, 256))
	if err != nil {
		return "", err
	}
	for _, found := range names { // a directory that is case-sensitive may have several
		if found == name {
			return name, nil
		}
	}
	return names[0], nil
}

// spelling is spellingIn for the name at p.
func (p nameInDir) spelling() (string, error) {
	fd, err := ntOpen(p.fd, "", requestFor(oDirectory))
	if err != nil {
		return "", err
	}
	defer closeFD(fd)
	return spellingIn(fd, p.name)
}

// spellings needs no cache of listings here, because Windows can list a single name.
type spellings struct {
	except string // this directory and everything below it is not checked
	open   opener // the opener without the spelling check
}

func newSpellings(except string, open opener) *spellings { return &spellings{except, open} }

func (*spellings) noteRenamed(...string) {}

func (*Root) probeRename(Label, string) bool { return false }

// checkSpelling is exact for a path that is to be checked. It leaves other errors to the caller's own operation.
func (r *Root) checkSpelling(path string) error {
	dir, end := nameInDir{fd: r.fd, name: "."}, -1
	defer func() { dir.close() }()
	for name := range strings.SplitSeq(path, "/") {
		end += 1 + len(name)
		fd, err := r.spelled.open(dir.fd, dir.name, oDirectory, 0)
		if err != nil {
			return nil
		}
		dir.close()
		dir = nameInDir{fd: fd, name: name, owned: true}
		found, err := spellingIn(fd, name)
		if err != nil {
			return nil
		}
		if found != name {
			return &OtherSpelling{Asked: path[:end], Found: path[:end-len(name)] + found}
		}
	}
	return nil
}
