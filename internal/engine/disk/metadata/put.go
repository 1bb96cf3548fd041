package metadata

import (
	"errors"
	"os"
	"strings"
	"syscall"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Labels name the operations of Put, so that a test can fail them for one caller.
type Labels struct {
	folder.Labels
	MTime safefs.Label
}

// Put gives the file, directory or symlink at path the metadata of e, where its record disk has others. It sets the
// owner and the extended attributes only if attributes is true. It leaves in disk what the file has then, even after
// an error: see folder.ReadBack. Inherited ACLs stay, unless e has its own.
//
// Only its owner may set the mode and mtime of a file. Another user's file keeps them, and disk notes that. Replacing
// it with a copy would take it from its owner, whose programs may be writing to it.
func Put(f *folder.Folder, l Labels, path string, e *merkle.Entry, attributes bool, disk *index.Disk) error {
	if attributes {
		var note string
		e, note = keepingInherited(f, path, e, *disk)
		if note != "" {
			defer setNote(disk, inheritedNote, note)
		}
	}
	err := put(f, l, path, e, attributes, disk)
	if !errors.Is(err, syscall.EPERM) || f.Root.Limits().NoOwners {
		return err
	}
	info, statErr := f.Root.Lstat(path)
	if statErr != nil || info.Inode != disk.Inode || int(info.UID) == os.Geteuid() {
		return err
	}
	rest := &merkle.Entry{Attributes: e.Attributes}
	rest.Mode, rest.MTime = disk.Mode, disk.MTime
	if err = put(f, l, path, rest, attributes, disk); err == nil {
		user, _, _ := strings.Cut(f.Owners.Name(info.UID, info.GID), ":")
		setNote(disk, foreignNote, foreignNote+user)
	}
	return err
}

func put(f *folder.Folder, l Labels, path string, e *merkle.Entry, attributes bool, disk *index.Disk) error {
	if e.IsDir() { // first, because PutAttributes would clear the setgid bit
		if err := putMode(f, l, path, e, disk); err != nil || !attributes {
			return err
		}
		return f.PutAttributes(l.Labels, path, e, disk)
	}
	if attributes {
		if err := f.PutAttributes(l.Labels, path, e, disk); err != nil {
			return err
		}
	}
	if err := putMode(f, l, path, e, disk); err != nil || e.MTime == disk.MTime || !storesMTime(f, e.Kind) {
		return err
	}
	if err := f.Root.SetMTime(l.MTime, path, e.MTime); err != nil {
		return err
	}
	return f.ReadBack(path, folder.AspectMTime, disk)
}

// storesMTime reports whether the mtime of an entry of some kind can be set on disk, and has to be.
func storesMTime(f *folder.Folder, kind merkle.Kind) bool {
	return kind != merkle.Dir && (kind != merkle.Symlink || !f.NoLinkTimes)
}

// HasMode reports whether mode is that of e, in the bits that f sets on disk.
func HasMode(f *folder.Folder, mode uint32, e *merkle.Entry) bool {
	return e.Kind == merkle.Symlink || (mode^e.Mode)&f.StoredMode(e.Kind) == 0
}

func hasModeAndMTime(f *folder.Folder, d index.Disk, e *merkle.Entry) bool {
	return HasMode(f, d.Mode, e) && (e.IsDir() || d.MTime == e.MTime)
}

func putMode(f *folder.Folder, l Labels, path string, e *merkle.Entry, disk *index.Disk) error {
	if HasMode(f, disk.Mode, e) {
		return nil
	}
	mode := e.Mode & f.AppliedMode()
	if e.IsDir() {
		mode |= disk.Mode &^ f.AppliedMode() & folder.SetGroup // the setgid bit is local
	}
	if err := f.Root.Expect(path, disk.Inode).Chmod(l.Chmod, mode); err != nil {
		return err
	}
	return f.ReadBack(path, folder.AspectMode, disk)
}
