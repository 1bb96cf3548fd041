package folder

import (
	"context"
	"errors"
	"os"
	"syscall"

	"resonate/beneath"
	"resonate/control"
	"resonate/index"
	"resonate/merkle"
)

// CopyKept copies a file from the history to temp.
func (fo *Folder) CopyKept(ctx context.Context, k control.Kept, temp string) error {
	if k.Kind == merkle.Symlink.String() {
		target, err := fo.Root.Readlink(k.File)
		if err != nil {
			return err
		}
		return fo.Root.Symlink("restore.symlink", target, temp)
	}
	from, err := fo.Root.OpenFile(k.File)
	if err != nil && isDifference(differencePath(k.File)) { // it may have been thinned or patched since it was listed
		from, k.File, err = fo.openVersion(k.File)
	}
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := fo.Fstat(from)
	if err != nil {
		return err
	}
	to, err := fo.Root.Create("restore.create", temp+Partial, 0o600)
	if err != nil {
		return err
	}
	if isDifference(k.File) {
		err = fo.expand(ctx, to, k.File)
	} else {
		err = CopySparse(to, from)
	}
	err = errors.Join(err, fo.CopyAttributes(to, from, info), beneath.FchmodMTime(to, info.Mode, info.MTime), to.Close())
	if err == nil {
		err = fo.Root.Move("restore.whole", temp+Partial, temp)
	}
	if err != nil {
		_ = fo.Root.Remove("restore.remove", temp+Partial)
	}
	return err
}

// openVersion opens what stands for a kept version once no patch is under way: the whole file, or else its difference.
func (fo *Folder) openVersion(kept string) (f *os.File, file string, err error) {
	_ = fo.lockHistory() // else its difference is there
	defer fo.thinning.Unlock()
	file = wholePath(kept)
	if f, err = fo.Root.OpenFile(file); Absent(err) {
		file = differencePath(kept)
		f, err = fo.Root.OpenFile(file)
	}
	return f, file, err
}

// CopyFile copies a file or a symbolic link, with its attributes and its date.
func (fo *Folder) CopyFile(from, to string) (beneath.Info, error) {
	info, err := fo.Root.Lstat(from)
	if err != nil {
		return info, err
	}
	if info.Kind != beneath.File && info.Kind != beneath.Symlink {
		return info, &os.LinkError{Op: "copy", Old: from, New: to, Err: syscall.EXDEV}
	}
	if err = fo.CopyKept(context.Background(), control.Kept{Kind: KindOf(info.Kind).String(), File: from}, to); err == nil && info.Kind == beneath.Symlink {
		err = fo.Root.SetMTime("apart.mtime", to, info.MTime)
		if err == nil && fo.o.KeepOwner {
			err = fo.Root.Chown("apart.owner", to, info.UID, info.GID)
		}
	}
	if err != nil {
		return info, err
	}
	return fo.Root.Lstat(to)
}

// CopyTemp copies the temporary file from with all its attributes. have is the record of from. It returns the record of
// the copy.
func (fo *Folder) CopyTemp(from, to string, have index.Disk) (index.Disk, error) {
	info, err := fo.CopyFile(from, to)
	if err != nil {
		return index.Disk{}, err
	}
	return WithAttributes(DiskOf(info), have), nil
}
