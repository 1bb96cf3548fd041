package safefs

import (
	"cmp"
	"io/fs"
	"math"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// basicInfo is FILE_BASIC_INFO. When it is set, a zero field changes nothing.
type basicInfo struct {
	created, _, written, changed fileTime
	attributes                   uint32
}

// standardInfo is FILE_STANDARD_INFO.
type standardInfo struct {
	allocated, size int64
	links           uint32
	_               [2]bool
}

// A fileTime counts steps of 100 ns since 1601.
type fileTime int64

const (
	timeStep           = 100
	unixEpoch fileTime = 116444736000000000
)

func fileTimeOf(ns int64) fileTime {
	t := unixEpoch + fileTime(ns/timeStep)
	if ns%timeStep < 0 {
		t--
	}
	return t
}

// nanoseconds returns t in nanoseconds since 1970, clamped to the range of int64: see IsClampedTime.
func (t fileTime) nanoseconds() int64 {
	switch {
	case t > unixEpoch+math.MaxInt64/timeStep:
		return math.MaxInt64
	case t < unixEpoch+math.MinInt64/timeStep:
		return math.MinInt64
	}
	return int64(t-unixEpoch) * timeStep
}

// query reads a class of information about an open file.
func query[T any](fd int, class uint32, info *T) error {
	buf, size := (*byte)(unsafe.Pointer(info)), uint32(unsafe.Sizeof(*info))
	return translate(windows.GetFileInformationByHandleEx(windows.Handle(fd), class, buf, size))
}

// typeOf returns the type and the times of an open file. Tests replace it, because Wine has no reparse points.
var typeOf = func(fd int) (t windowsType, basic basicInfo, err error) {
	err = query(fd, windows.FileBasicInfo, &basic)
	if t.attributes = basic.attributes; t.isReparsePoint() {
		err = query(fd, windows.FileAttributeTagInfo, &t) // FAT does not have this class
	}
	return t, basic, err
}

// identify returns the serial number of an open file's volume, and its file ID.
func identify(fd int) (device, inode uint64, err error) {
	var id struct{ volume, low, high uint64 } // FILE_ID_INFO; only ReFS uses the high half
	if query(fd, windows.FileIdInfo, &id) == nil && id.low|id.high != 0 {
		return id.volume, id.low ^ id.high*0x9e3779b97f4a7c15, nil
	}
	var old windows.ByHandleFileInformation
	err = translate(windows.GetFileInformationByHandle(windows.Handle(fd), &old))
	return uint64(old.VolumeSerialNumber), uint64(old.FileIndexHigh)<<32 | uint64(old.FileIndexLow), err
}

func sameFile(a, b Info) bool { return a.Inode == b.Inode && a.Device == b.Device }

// describe is fstat, and also returns the bytes that the file takes on the disk.
func describe(fd int) (Info, int64, error) {
	var standard standardInfo
	t, basic, err := typeOf(fd)
	device, inode, idErr := identify(fd)
	if err := cmp.Or(err, idErr, query(fd, windows.FileStandardInfo, &standard)); err != nil {
		return Info{}, 0, err
	}
	return Info{
		Kind:      t.kind(),
		CloudOnly: t.cloudOnly(),
		Mode:      t.mode(),
		Size:      standard.size,
		MTime:     basic.written.nanoseconds(),
		CTime:     cmp.Or(basic.changed, basic.written).nanoseconds(), // FAT has no change time
		Inode:     inode,
		Device:    device,
		Links:     uint64(standard.links),
	}, standard.allocated, nil
}

func fstat(fd int) (Info, error) {
	info, _, err := describe(fd)
	return info, err
}

// allocated is lstat, and also returns the bytes that the file takes on the disk. It opens the file, because the sizes
// and times in a directory's listing may be out of date.
func (p nameInDir) allocated() (Info, int64, error) {
	fd, err := p.handle(request{})
	if err != nil {
		return Info{}, 0, err
	}
	defer closeFD(fd)
	return describe(fd)
}

// lstat describes the file at p, without following a link.
func (p nameInDir) lstat() (Info, error) {
	info, _, err := p.allocated()
	return info, err
}

func (p nameInDir) readlink() (string, error) {
	info, err := p.lstat()
	if err == nil && info.Kind != Symlink {
		err = syscall.EINVAL
	}
	return "", cmp.Or(err, ErrNoSymlinks)
}

func statPath(path string) (Info, error) {
	fd, err := openPath(path, windows.FILE_READ_ATTRIBUTES)
	if err != nil {
		return Info{}, err
	}
	defer closeFD(fd)
	return fstat(fd)
}

// Birth returns about the creation time of the file at path in nanoseconds since 1970, or 0 if the file system does not
// report it. Programs such as robocopy give a copy the same creation time, so Birth adds a part of a second that
// depends on the file ID. Birth follows links.
func Birth(path string) int64 {
	fd, err := openPath(path, windows.FILE_READ_ATTRIBUTES)
	if err != nil {
		return 0
	}
	defer closeFD(fd)
	_, basic, err := typeOf(fd)
	_, inode, idErr := identify(fd)
	born := basic.created.nanoseconds()
	// Wine and some file servers report the mtime in place of a creation time.
	if err != nil || idErr != nil || born <= 0 || IsClampedTime(born) || basic.created == basic.written {
		return 0
	}
	const largestPrimeBelowSecond = 999_999_937
	return born + int64(inode%largestPrimeBelowSecond)
}

// volume describes the root's file system. After an error, the result is zero.
func (r *Root) volume() (v volume, err error) {
	if !r.hold() {
		return v, fs.ErrClosed
	}
	defer r.release()
	dir, err := windows.UTF16PtrFromString(r.abs + `\`) // a network path needs the backslash
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(dir, &v.free, &v.capacity, nil)
	}
	if err != nil {
		return volume{}, translate(err)
	}
	var name [windows.MAX_PATH + 1]uint16
	// Not every driver answers, and the name then stays empty.
	_ = windows.GetVolumeInformationByHandle(windows.Handle(r.fd), nil, 0, nil, nil, nil, &name[0], uint32(len(name)))
	v.mayLackIDs = strings.Contains(windows.UTF16ToString(name[:]), "FAT")
	return v, nil
}
