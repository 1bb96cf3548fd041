// Package safefs provides all access to the files of a folder, and guarantees that no path, symbolic link or race
// leads outside its root.
//
// A Root holds the directory open, and every operation starts from that descriptor, never from a path of the process. A
// path is resolved without following any symbolic link: on Linux by openat2(2) with RESOLVE_BENEATH,
// RESOLVE_NO_SYMLINKS and RESOLVE_NO_MAGICLINKS, and without that call by a walk that opens one element at a time with
// O_NOFOLLOW. The operation itself is then one *at call on the parent directory that was found, so swapping a directory
// for a link in between has no effect. One race remains: if a directory is moved out of the root during an operation,
// the operation still acts on it. A stat may be a moment later: see KeepDirs. Mounts below the root are
// crossed.
//
// On Windows a descriptor is a handle, and the walk uses NtCreateFile. Its errors are translated to those of Unix, and
// Limits reports what it cannot store. Handles share reading, writing and deleting with other programs.
//
// os.Root is not used, even where openat2 is lacking: it follows links inside the root, has neither exchange nor
// no-replace, and cannot set the times of a link.
//
// Every operation that could lose data takes a Label, at which a test can make it fail or stop the process; the
// operation has done nothing then. Such an operation is not repeated after EINTR (which some network and FUSE file
// systems return): the caller must check whether it took effect.
//
// Paths are relative, separated by slashes, and follow the rule of Valid; "." names the root where a directory is
// meant. Errors are *fs.PathError, or *os.LinkError where two paths take part. All methods of Root are safe for
// concurrent use, except SetFault.
//
// Each of these rules has one place:
//
//   - What stands in for the calls that an old Linux lacks: package pkg/sys/kernel.
//   - When a sync takes syncfs(2): sync.go.
//   - Which names Windows refuses: windowsnames.go. Which of its files are links or only in a cloud: windowskinds.go.
//   - How Windows swaps a file: rename_windows.go. When a reader gives way to a program there: reader_windows.go.
package safefs

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// Label names a risky operation in its context, such as "apply.swap".
type Label string

// Kind is the type of a file. The zero Kind means unknown.
type Kind uint8

// The file types. Other is a socket, a pipe or a device.
const (
	File Kind = iota + 1
	Dir
	Symlink
	Other
)

var kindNames = map[Kind]string{File: "file", Dir: "directory", Symlink: "symbolic link", Other: "special file"}

func (k Kind) String() string { return cmp.Or(kindNames[k], "unknown") }

// Info holds the relevant results of lstat(2).
type Info struct {
	Kind Kind
	// CloudOnly means that the content of a file is not on this disk, and that reading it would download it.
	CloudOnly bool

	Mode   uint32 // permission bits with setuid, setgid and sticky: 07777
	Size   int64  // bytes
	MTime  int64  // nanoseconds since 1970, clamped to the range of int64: see IsClampedTime
	CTime  int64  // when content, attributes or links last changed; as MTime
	UID    uint32
	GID    uint32
	Inode  uint64
	Device uint64
	Links  uint64
}

// Entry is a name in a directory. Kind is zero if the file system or the platform does not report it.
type Entry struct {
	Name string
	Kind Kind
}

// opener opens the valid path below the directory root without following symbolic links, and returns a descriptor with
// close-on-exec. A link in the path gives ErrOutside; other errors are errnos.
type opener func(root int, path string, flags int, perm uint32) (int, error)

// Root is an open directory, through which everything below it is accessed.
type Root struct {
	name  string // as given to Open
	abs   string // absolute, in case the process changes its working directory
	fd    int    // for open, or between hold and release
	users users
	open  opener
	fault func(Label) error
	pins  pins
	dirs  dirCache

	unsynced unsynced

	inodePerName sync.Map // by device: whether hard links show different inode numbers

	spelled         *spellings // nil unless ExactNames was called
	renameSetsCTime bool       // as FoldsNames has found

	noLeases bool // a refused lease means nothing on this file system
	noChmod  bool // see ProbeChmod

	noExchange bool // see ProbeExchange

	// Seen, if not nil, may modify each Info that Lstat, StatDir and WriteFile return. It must be safe for concurrent
	// use. Set it before using the Root.
	Seen func(Info) Info

	// Capabilities allows setting XattrCapability, which is otherwise refused with errPrivilege. Set it before using
	// the Root.
	Capabilities bool
}

// Open opens the directory dir as a root. The path to it may lead through symbolic links.
func Open(dir string) (*Root, error) {
	return openRoot(dir, openBeneath)
}

func openRoot(dir string, open opener) (*Root, error) {
	if dir == "" {
		return nil, pathError("open", dir, syscall.ENOENT)
	}
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, pathError("open", dir, err)
	}
	fd, err := openTop(abs)
	if err != nil {
		return nil, pathError("open", dir, err)
	}
	probe, err := open(fd, ".", dirFlags, 0)
	if err != nil {
		closeFD(fd)
		return nil, pathError("open", dir, err)
	}
	closeFD(probe)
	r := &Root{name: dir, abs: abs, fd: fd}
	r.open = r.holding(open)
	return r, nil
}

// Name returns the path that was given to Open.
func (r *Root) Name() string { return r.name }

// Info describes the root directory.
func (r *Root) Info() (_ Info, err error) {
	defer wrapError(&err, "stat", r.name)
	if !r.hold() {
		return Info{}, fs.ErrClosed
	}
	defer r.release()
	return fstat(r.fd)
}

// InPlace checks that the path given to Open still leads to the same directory, by device and inode. If it leads
// elsewhere or nowhere, the error is errReplaced.
func (r *Root) InPlace() error {
	here, err := r.Info()
	if err != nil {
		return err
	}
	there, err := statPath(r.abs)
	switch {
	case err == syscall.ENOENT || err == syscall.ENOTDIR:
		return pathError("stat", r.name, errReplaced)
	case err != nil:
		return pathError("stat", r.name, err)
	}
	if there.Inode != here.Inode || there.Device != here.Device {
		return pathError("stat", r.name, errReplaced)
	}
	return nil
}

// SetFault installs a test hook that runs before every labelled operation. If f returns an error, the operation does
// nothing and returns that error. nil removes the hook. Call it before using the Root.
func (r *Root) SetFault(f func(Label) error) { r.fault = f }

// At runs the fault hook at a point that is not a file operation, such as between two steps that must survive a crash.
func (r *Root) At(l Label) error {
	if r.fault == nil {
		return nil
	}
	return r.fault(l)
}

// beforeOp validates path and runs the fault hook. Every labelled operation on one path starts with it.
func (r *Root) beforeOp(l Label, path string) error {
	if err := Valid(path); err != nil {
		return err
	}
	return r.At(l)
}

// file wraps an open descriptor; its name, for messages, is the whole path.
func (r *Root) file(fd int, path string) *os.File {
	return os.NewFile(uintptr(fd), r.name+"/"+path)
}
