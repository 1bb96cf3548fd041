package folder

import (
	"errors"
	"os"
	"syscall"

	"resonate/internal/folder/index"
	"resonate/pkg/fs/safefs"
)

// CopyFile copies a file or a symbolic link, with its attributes and its mtime.
func (fo *Folder) CopyFile(from, to string) (safefs.Info, error) {
	info, err := fo.Root.Lstat(from)
	if err != nil {
		return info, err
	}
	switch info.Kind {
	case safefs.File:
		err = fo.copyRegular(from, to)
	case safefs.Symlink:
		if err = fo.CopyLink(from, to); err == nil {
			err = fo.Root.SetMTime("apart.mtime", to, info.MTime)
		}
		if err == nil && fo.o.KeepOwner {
			err = fo.Root.Chown("apart.owner", to, info.UID, info.GID)
		}
	default:
		err = &os.LinkError{Op: "copy", Old: from, New: to, Err: syscall.EXDEV}
	}
	if err != nil {
		return info, err
	}
	return fo.Root.Lstat(to)
}

func (fo *Folder) copyRegular(file, temp string) error {
	from, err := fo.Root.OpenFile(file)
	if err != nil {
		return err
	}
	defer from.Close()
	return fo.WriteCopy(from, temp, func(to *os.File) error { return CopySparse(to, from) })
}

// CopyLink creates the symbolic link temp with the target of another link.
func (fo *Folder) CopyLink(link, temp string) error {
	target, err := fo.Root.Readlink(link)
	if err != nil {
		return err
	}
	return fo.Root.Symlink("restore.symlink", target, temp)
}

// WriteCopy creates the file temp with the attributes and the mtime of from, and the content that fill writes. The file
// gets its name only when it is complete.
func (fo *Folder) WriteCopy(from *os.File, temp string, fill func(to *os.File) error) error {
	info, err := fo.Fstat(from)
	if err != nil {
		return err
	}
	to, err := fo.Root.Create("restore.create", temp+Partial, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(fill(to), fo.CopyAttributes(to, from, info), fo.Root.FchmodMTime(to, info.Mode, info.MTime), to.Close())
	if err == nil {
		err = fo.Root.Move("restore.whole", temp+Partial, temp)
	}
	if err != nil {
		_ = fo.Root.Remove("restore.remove", temp+Partial)
	}
	return err
}

// CopyTemp copies the temporary file from with all its attributes. have is the record of from. It returns the record of
// the copy.
func (fo *Folder) CopyTemp(from, to string, have index.Disk) (index.Disk, error) {
	info, err := fo.CopyFile(from, to)
	if err != nil {
		return index.Disk{}, err
	}
	disk := DiskOf(info)
	disk.Refused = have.Refused
	err = fo.ReadBack(to, AspectAttributes, &disk)
	return disk, err
}
