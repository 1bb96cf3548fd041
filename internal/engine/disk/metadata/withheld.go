package metadata

import (
	"fmt"
	"strconv"
	"strings"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A default ACL also limits the mode of each new file in its directory. An incoming version gets none of the
// permissions that it denies: they are withheld. The entry keeps them, and the record has a note of them, so the
// difference is neither repaired nor sent.

// Withheld returns the permissions of its entry that a record lacks because of a default ACL.
func Withheld(d index.Disk) uint32 {
	note := noteOf(d, withheldNote)
	if note == "" {
		return 0
	}
	bits, _ := strconv.ParseUint(strings.TrimPrefix(note, withheldNote), 8, 32) // an invalid note withholds nothing
	return uint32(bits)
}

func setWithheld(d *index.Disk, bits uint32) {
	note := ""
	if bits != 0 {
		note = fmt.Sprintf("%s%o", withheldNote, bits)
	}
	setNote(d, withheldNote, note)
}

// A Limited is what a path gets of an entry.
type Limited struct {
	*merkle.Entry
	withheld uint32
}

// NoteIn notes in the path's record what was withheld.
func (l Limited) NoteIn(d *index.Disk) { setWithheld(d, l.withheld) }

// Limit returns what the version e of path may have, if it is given to the file or directory that have describes. That
// keeps the permissions that it has. have is zero for a new one.
func (r *Rules) Limit(path string, e *merkle.Entry, have index.Disk) Limited {
	return limit(r.Folder, r.Catalog, path, r.defaultAbove(path), e, have)
}

// LimitAgain is Limit for a version that a crash may have interrupted.
func LimitAgain(f *folder.Folder, cat *catalog.Catalog, path string, e *merkle.Entry, have index.Disk) Limited {
	return limit(f, cat, path, defaultAbove(f, path), e, have)
}

func limit(f *folder.Folder, cat *catalog.Catalog, path string, def []byte, e *merkle.Entry, have index.Disk) Limited {
	bits := e.Mode & safefs.DeniedBy(def)
	if have.Kind == e.Kind {
		bits &^= have.Mode
	}
	if bits == 0 || e.Kind == merkle.Symlink || hasAuthorsDefault(f, cat, path, e) {
		return Limited{Entry: e}
	}
	return Limited{&merkle.Entry{Attributes: withMode(e.Attributes, e.Mode&^bits)}, bits}
}

// withMode returns a as it is after a chmod.
func withMode(a merkle.Attributes, mode uint32) merkle.Attributes {
	if a.Mode = mode; hasACL(a.Xattrs) {
		a.Xattrs = withACLs(withoutACLs(a.Xattrs), a.Xattrs, mode)
	}
	return a
}

// withhold takes some permissions from the new file or directory at path, and notes that in disk. It leaves alone one
// that is not as in disk, or has names in other directories.
func withhold(f *folder.Folder, path string, denied uint32, disk *index.Disk) error {
	bits := disk.Mode & denied
	if bits == 0 || disk.Kind == merkle.Symlink {
		return nil
	}
	info, err := f.Root.Lstat(path)
	if err != nil || info.Inode != disk.Inode || info.Mode != disk.Mode || info.Kind == safefs.File && info.Links > 1 {
		return folder.IgnoreMissing(err)
	}
	if err := f.Root.Expect(path, info.Inode).Chmod("apply.withhold", info.Mode&^bits); err != nil {
		return folder.IgnoreMissing(err)
	}
	setWithheld(disk, Withheld(*disk)|bits)
	changed := folder.AspectMode
	if !disk.XattrHash.IsZero() { // an ACL follows the mode
		changed |= folder.AspectAttributes
	}
	return folder.IgnoreMissing(f.ReadBack(path, changed, disk))
}

// stillWithheld returns what was withheld from the record have, and stays in the entry now that the file is as in disk.
// That is nothing after a user has taken a permission from the group or from others: what is left is then meant for all
// machines.
func stillWithheld(have, disk index.Disk) uint32 {
	if have.Mode&^disk.Mode&0o077 != 0 {
		return 0
	}
	return Withheld(have) &^ disk.Mode
}
