package metadata

import (
	"cmp"
	"errors"
	"os"
	"slices"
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
// Only its owner may set the mode and mtime of a file. Another user's file keeps them, and disk notes that.
// See also NeedsCopy.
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

// NeedsCopy reports whether the file at path, which has the version mine, can get the mode of its successor e only by
// being replaced: it belongs to another user, in a directory that this one may change. An mtime is not worth taking a
// file from its owner.
func NeedsCopy(f *folder.Folder, path string, mine, e *merkle.Entry) bool {
	user := os.Geteuid()
	if e.Kind != merkle.File || !mine.Live() || mine.Mode == e.Mode || user <= 0 || f.Modeless() {
		return false
	}
	info, err := f.Root.Lstat(path)
	if err != nil || info.Kind != safefs.File || int(info.UID) == user || info.Links > 1 || HasMode(f, info.Mode, e) {
		return false
	}
	name, _ := merkle.SplitPath(path)
	dir, err := f.Root.Lstat(cmp.Or(name, "."))
	if err != nil || int(dir.UID) == user {
		return err == nil
	}
	rights := dir.Mode
	if groups, _ := os.Getgroups(); int(dir.GID) == os.Getegid() || slices.Contains(groups, int(dir.GID)) {
		rights >>= 3
	}
	return rights&0o3 == 0o3 && dir.Mode&syscall.S_ISVTX == 0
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
	return e.Kind == merkle.Symlink || (mode^e.Mode)&f.SyncedMode(&e.Attributes) == 0
}

func hasModeAndMTime(f *folder.Folder, d index.Disk, e *merkle.Entry) bool {
	return HasMode(f, d.Mode, e) && (e.IsDir() || d.MTime == e.MTime)
}

func putMode(f *folder.Folder, l Labels, path string, e *merkle.Entry, disk *index.Disk) error {
	if HasMode(f, disk.Mode, e) {
		return nil
	}
	mode := f.ModeFor(&e.Attributes)
	if e.IsDir() {
		mode |= disk.Mode &^ f.AppliedMode() & folder.SetGroup // the setgid bit is local
	}
	if err := f.Root.Expect(path, disk.Inode).Chmod(l.Chmod, mode); err != nil {
		return err
	}
	return f.ReadBack(path, folder.AspectMode, disk)
}
