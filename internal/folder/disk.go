package folder

import (
	"context"
	"errors"
	"io/fs"
	"syscall"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// Absent reports whether err means that a path does not exist. That includes a file or link in place of one of its
// parent directories.
func Absent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errkind.Is(err, syscall.ENOTDIR) || errors.Is(err, safefs.ErrOutside)
}

// SameDisk reports whether info matches the record d. It ignores the size and mtime of a directory, which change with
// its contents.
func SameDisk(d index.Disk, info safefs.Info) bool {
	if d.Kind != KindOf(info.Kind) || d.Inode != info.Inode {
		return false
	}
	switch d.Kind {
	case merkle.Dir:
		return d.Mode == info.Mode
	case merkle.Symlink:
		return d.MTime == info.MTime && d.Size == info.Size
	}
	return d.Mode == info.Mode && d.MTime == info.MTime && d.Size == info.Size
}

// KindOf returns the kind of entry for a kind of file, or 0 if such files are not synchronised.
func KindOf(k safefs.Kind) merkle.Kind {
	switch k {
	case safefs.File:
		return merkle.File
	case safefs.Dir:
		return merkle.Dir
	case safefs.Symlink:
		return merkle.Symlink
	}
	return 0
}

// DiskOf returns the record of a file that info describes now.
func DiskOf(info safefs.Info) index.Disk {
	return index.Disk{
		Kind: KindOf(info.Kind), Mode: info.Mode, Inode: info.Inode, Size: info.Size, MTime: info.MTime,
		Checked: time.Now().UnixNano(), CTime: info.CTime,
	}
}

// IgnoreMissing returns err, or nil if Absent is true of it.
func IgnoreMissing(err error) error {
	if Absent(err) {
		return nil
	}
	return err
}

// NoRoom reports whether err means that the disk is full, or that a quota is used up.
func NoRoom(err error) bool { return errkind.Is(err, syscall.ENOSPC, syscall.EDQUOT) }

// ContentOf returns the hash of the file at a path. It reads into buf, and returns that for the next call.
func (p *Folder) ContentOf(name string, buf []byte) (merkle.Hash, []byte, error) {
	f, err := p.Root.OpenFile(name)
	if err != nil {
		return merkle.Hash{}, buf, err
	}
	defer f.Close()
	list, buf, err := merkle.SplitFile(p.Reader(context.Background(), f, false), buf)
	return list.Root(), buf, err
}

// ChangedSince reports whether a temporary file that was at a path for a moment differs from what it was before.
func ChangedSince(disk index.Disk, info safefs.Info) bool {
	return info.Inode != disk.Inode || info.Size != disk.Size || info.MTime != disk.MTime
}

// DiskAt describes the file that is at a path now, with its attributes. It returns zero if there is none.
func (p *Folder) DiskAt(path string) index.Disk {
	info, err := p.Root.Lstat(path)
	if err != nil {
		return index.Disk{}
	}
	disk := DiskOf(info)
	if a, err := p.AttributesAt(path); err == nil && disk.Kind != 0 {
		a.On(&disk)
	}
	return disk
}
