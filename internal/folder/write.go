package folder

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// WriteWhole creates the file temp with data and the metadata of an entry. made reports whether the file exists, even
// after an error.
func (fo *Folder) WriteWhole(temp string, e *merkle.Entry, data []byte) (disk index.Disk, made bool, err error) {
	if fo.IsPlain(e, data) {
		return fo.writePlain(fo.Root, temp, e, data)
	}
	f, err := fo.Root.Create("fetch.create", temp, 0o600)
	if err != nil {
		return disk, false, err
	}
	if err = WriteSparse(f, data, 0); err == nil {
		disk, err = fo.SetMetadata(f, e)
	}
	return disk, true, errors.Join(err, f.Close())
}

// IsPlain reports whether a file or directory has only data without holes, a mode and an mtime, as most do.
func (fo *Folder) IsPlain(e *merkle.Entry, data []byte) bool {
	n, hole := run(data, 0)
	return n == len(data) && !hole && len(e.Xattrs) == 0 && !fo.o.KeepOwner
}

// A fileWriter is the root of the folder, or a temporary directory in it.
type fileWriter interface {
	WriteFile(l safefs.Label, path string, data []byte, perm uint32, mtime int64) (safefs.Info, error)
}

// writePlain is WriteWhole for a plain file.
func (fo *Folder) writePlain(in fileWriter, temp string, e *merkle.Entry, data []byte) (disk index.Disk, made bool, err error) {
	info, err := in.WriteFile("fetch.create", temp, data, fo.ModeFor(&e.Attributes), e.MTime)
	if err == nil {
		err = fo.Root.At("fetch.complete")
	}
	return plainDisk(info), !errors.Is(err, fs.ErrExist), err
}

// WritePlainIn is WriteWhole for a plain file directly in a temporary directory.
func (fo *Folder) WritePlainIn(dir *safefs.OwnDir, temp string, e *merkle.Entry, data []byte) (index.Disk, error) {
	disk, _, err := fo.writePlain(dir, temp, e, data)
	return disk, err
}

// FinishPlain sets the entry's mode and an mtime on a plain temporary directory, and returns its record.
func (fo *Folder) FinishPlain(dir *safefs.OwnDir, e *merkle.Entry, mtime int64) (index.Disk, error) {
	info, err := dir.Finish("build.mtime", fo.ModeFor(&e.Attributes), mtime)
	return plainDisk(info), err
}

// plainDisk returns the record of what was just written without attributes.
func plainDisk(info safefs.Info) index.Disk {
	disk := DiskOf(info)
	Attributes{ReadAt: disk.Checked}.On(&disk)
	return disk
}

// SetMetadata sets an entry's metadata on a temporary file whose content is complete.
func (fo *Folder) SetMetadata(f *os.File, e *merkle.Entry) (index.Disk, error) {
	if err := fo.Root.At("fetch.complete"); err != nil {
		return index.Disk{}, err
	}
	return fo.FinishFile(f, e)
}

// ErrNoSymlinks means that the file system has no symbolic links, like FAT.
var ErrNoSymlinks = errors.New("this file system does not support symbolic links")

// LacksSymlinks reports whether the error of creating a symlink means that the file system has none.
func LacksSymlinks(err error) bool {
	return errkind.Is(err, syscall.EPERM, syscall.ENOSYS, syscall.EOPNOTSUPP)
}

// WriteLink creates the symlink temp with the target and metadata of an entry. It may exist even after an error.
func (fo *Folder) WriteLink(temp string, e *merkle.Entry) (index.Disk, error) {
	if err := fo.Root.Symlink("apply.symlink", e.Target, temp); err != nil {
		if LacksSymlinks(err) {
			err = ErrNoSymlinks
		}
		return index.Disk{}, err
	}
	if !fo.NoLinkTimes {
		if err := fo.Root.SetMTime("apply.mtime", temp, e.MTime); err != nil {
			return index.Disk{}, err
		}
	}
	info, err := fo.Root.Lstat(temp)
	disk := DiskOf(info)
	if err == nil && fo.o.KeepOwner {
		err = fo.PutAttributes(ApplyLabels, temp, e, &disk)
	}
	return disk, err
}

// InWritable runs an operation in the directory of path. If a user has made that directory read-only, InWritable makes
// it writable temporarily. It first calls before, unless that is nil. An error from before forbids the change.
func (fo *Folder) InWritable(path string, before func(dir string, info safefs.Info) error, op func() error) error {
	err := op()
	dir, _ := merkle.SplitPath(path)
	if dir == "" || !errors.Is(err, fs.ErrPermission) {
		return err
	}
	info, statErr := fo.Root.Lstat(dir)
	if statErr != nil || info.Kind != safefs.Dir || info.Mode&0o300 == 0o300 {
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
