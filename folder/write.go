package folder

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"resonate/beneath"
	"resonate/index"
	"resonate/merkle"
)

// WriteWhole creates the file temp with data and the metadata of an entry. made tells that the file exists, even after
// an error.
func (fo *Folder) WriteWhole(temp string, e *merkle.Entry, data []byte) (disk index.Disk, made bool, err error) {
	if n, hole := run(data, 0); n == len(data) && !hole && len(e.Xattrs) == 0 && !fo.o.KeepOwner {
		return fo.writePlain(temp, e, data)
	}
	f, err := fo.Root.Create("fetch.create", temp, 0o600)
	if err != nil {
		return disk, false, err
	}
	if len(data) > 0 {
		err = WriteSparse(f, data, 0)
	}
	if err == nil {
		disk, err = fo.Dress(f, e)
	}
	return disk, true, errors.Join(err, f.Close())
}

// writePlain is WriteWhole for a short file that has nothing but its bytes, a mode and an mtime, as most have.
func (fo *Folder) writePlain(temp string, e *merkle.Entry, data []byte) (disk index.Disk, made bool, err error) {
	info, err := fo.Root.WriteFile("fetch.create", temp, data, e.Mode&fo.AppliedMode(), e.MTime)
	if err == nil {
		err = fo.Root.At("fetch.complete")
	}
	disk = DiskOf(info)
	Attributes{Looked: time.Now().UnixNano()}.On(&disk)
	return disk, !errors.Is(err, fs.ErrExist), err
}

// Dress gives a temporary file that has all its bytes the metadata of its entry.
func (fo *Folder) Dress(f *os.File, e *merkle.Entry) (index.Disk, error) {
	if err := fo.Root.At("fetch.complete"); err != nil {
		return index.Disk{}, err
	}
	return fo.finishFile(f, e)
}

// ErrNoSymlinks tells that the file system has no symbolic links, like FAT.
var ErrNoSymlinks = errors.New("the file system here has no symbolic links")

// WriteLink creates the symlink temp with the target and metadata of an entry. It may exist even after an error.
func (fo *Folder) WriteLink(temp string, e *merkle.Entry) (index.Disk, error) {
	if err := fo.Root.Symlink("apply.symlink", e.Target, temp); err != nil {
		if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EOPNOTSUPP) {
			err = ErrNoSymlinks
		}
		return index.Disk{}, err
	}
	if err := fo.Root.SetMTime("apply.mtime", temp, e.MTime); err != nil {
		return index.Disk{}, err
	}
	info, err := fo.Root.Lstat(temp)
	disk := DiskOf(info)
	if err == nil && fo.o.KeepOwner {
		err = fo.PutAttributes(ApplyLabels, temp, e, &disk)
	}
	return disk, err
}

// InWritable runs an operation in the directory of path. If a user has made that directory read-only, InWritable makes
// it writable for the moment. It first calls before, unless that is nil. An error from before forbids the change.
func (fo *Folder) InWritable(path string, before func(dir string, info beneath.Info) error, op func() error) error {
	err := op()
	dir, _ := merkle.SplitPath(path)
	if dir == "" || !errors.Is(err, fs.ErrPermission) {
		return err
	}
	info, statErr := fo.Root.Lstat(dir)
	if statErr != nil || info.Kind != beneath.Dir || info.Mode&0o300 == 0o300 {
		return err
	}
	if before != nil && before(dir, info) != nil || fo.Root.Chmod("apply.unlock", dir, info.Mode|0o300) != nil {
		return err
	}
	err = op()
	if back := fo.Root.Chmod("apply.relock", dir, info.Mode); back != nil {
		err = errors.Join(err, back)
	}
	return err
}
