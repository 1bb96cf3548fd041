package folder

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"

	"resonate/internal/control"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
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
	from, err := fo.openKept(&k)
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
	err = errors.Join(err, fo.CopyAttributes(to, from, info), fo.Root.FchmodMTime(to, info.Mode, info.MTime), to.Close())
	if err == nil {
		err = fo.Root.Move("restore.whole", temp+Partial, temp)
	}
	if err != nil {
		_ = fo.Root.Remove("restore.remove", temp+Partial)
	}
	return err
}

// openKept opens a file in the history. It updates k.File, because the version may have been thinned or patched since
// it was listed.
func (fo *Folder) openKept(k *control.Kept) (*os.File, error) {
	f, err := fo.Root.OpenFile(k.File)
	if err != nil && isDifference(differencePath(k.File)) {
		f, k.File, err = fo.openVersion(k.File)
	}
	return f, err
}

// KeptAttributes returns the attributes of a file, link or directory in the history, without the hash of its content.
func (fo *Folder) KeptAttributes(k control.Kept) (a merkle.Attributes, err error) {
	info, err := fo.Root.Lstat(k.File)
	if err != nil {
		return a, err
	}
	more, err := fo.AttributesAt(k.File)
	a = merkle.Attributes{Kind: KindOf(info.Kind), Mode: info.Mode, MTime: info.MTime, Xattrs: more.Xattrs, Owner: more.Name}
	switch {
	case err == nil && a.Kind == merkle.Symlink:
		a.Target, err = fo.Root.Readlink(k.File)
	case a.Kind == merkle.File:
		a.Size = k.Size
	}
	return a, err
}

// ReadKept calls begin with the attributes of a version, and then writes its content to w. A slow w does not block
// patches.
func (fo *Folder) ReadKept(ctx context.Context, k control.Kept, begin func(merkle.Attributes) error, w io.Writer) error {
	var from *os.File
	var err error
	if k.Kind == merkle.File.String() {
		if from, err = fo.openKept(&k); err != nil {
			return err
		}
		defer from.Close()
	}
	a, err := fo.KeptAttributes(k)
	if err == nil {
		err = begin(a)
	}
	switch {
	case err != nil || from == nil:
		return err
	case !isDifference(k.File):
		_, err = io.CopyN(w, fo.Reader(ctx, from, false), a.Size)
		return err
	}
	_ = fo.lockHistory() // as in expand
	c, err := fo.openDifference(ctx, k.File)
	fo.thinning.Unlock()
	if err != nil {
		return err
	}
	return c.writeTo(w)
}

// openVersion waits for running patches, and then opens a version's whole file, or else its difference.
func (fo *Folder) openVersion(kept string) (f *os.File, file string, err error) {
	_ = fo.lockHistory() // on error, its difference still exists
	defer fo.thinning.Unlock()
	file = wholePath(kept)
	if f, err = fo.Root.OpenFile(file); Absent(err) {
		file = differencePath(kept)
		f, err = fo.Root.OpenFile(file)
	}
	return f, file, err
}

// CopyFile copies a file or a symbolic link, with its attributes and its mtime.
func (fo *Folder) CopyFile(from, to string) (safefs.Info, error) {
	info, err := fo.Root.Lstat(from)
	if err != nil {
		return info, err
	}
	if info.Kind != safefs.File && info.Kind != safefs.Symlink {
		return info, &os.LinkError{Op: "copy", Old: from, New: to, Err: syscall.EXDEV}
	}
	if err = fo.CopyKept(context.Background(), control.Kept{Kind: KindOf(info.Kind).String(), File: from}, to); err == nil && info.Kind == safefs.Symlink {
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
	disk := DiskOf(info)
	disk.Refused = have.Refused
	err = fo.ReadBack(to, AspectAttributes, &disk)
	return disk, err
}
