package metadata

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A file that is renamed into a directory does not inherit its default ACL, so this file does that for a version
// without ACLs. The result belongs to this machine. The record has a note with a digest of it, and for as long as the
// ACLs match that, they are left out of the file's changes. The mode is the synced one, less what the default ACL
// denies (withheld.go), and its group bits are the ACL's mask.

func isACL(x merkle.Xattr) bool {
	return x.Name == safefs.XattrAccessACL || x.Name == safefs.XattrDefaultACL
}

func hasACL(list []merkle.Xattr) bool { return slices.ContainsFunc(list, isACL) }

func withoutACLs(list []merkle.Xattr) []merkle.Xattr {
	return slices.DeleteFunc(slices.Clone(list), isACL)
}

// withACLs returns list, which has no ACLs, with those among from, as they are after a chmod to mode.
func withACLs(list, from []merkle.Xattr, mode uint32) []merkle.Xattr {
	list = slices.Clone(list)
	for _, x := range from {
		if x.Name == safefs.XattrAccessACL {
			x.Value = accessACL(x.Value, mode)
		}
		if isACL(x) && x.Value != nil {
			list = append(list, x)
		}
	}
	slices.SortFunc(list, func(a, b merkle.Xattr) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// accessACL returns acl with the permissions of mode. It is nil if acl has no mask: the mode then says it all.
func accessACL(acl []byte, mode uint32) []byte {
	acl, masked := bytes.Clone(acl), false
	for i := safefs.ACLHeader; i+safefs.ACLEntry <= len(acl); i += safefs.ACLEntry {
		switch perm := acl[i+2:]; binary.LittleEndian.Uint16(acl[i:]) {
		case safefs.ACLOwner:
			binary.LittleEndian.PutUint16(perm, uint16(mode>>6&7))
		case safefs.ACLMask:
			binary.LittleEndian.PutUint16(perm, uint16(mode>>3&7))
			masked = true
		case safefs.ACLOther:
			binary.LittleEndian.PutUint16(perm, uint16(mode&7))
		}
	}
	if !masked {
		return nil
	}
	return acl
}

// passedOn returns the ACLs that a new file or directory gets from the default ACL def, which may be nil.
func passedOn(def []byte, kind merkle.Kind) []merkle.Xattr {
	list := []merkle.Xattr{{Name: safefs.XattrAccessACL, Value: def}}
	if kind == merkle.Dir {
		list = append(list, merkle.Xattr{Name: safefs.XattrDefaultACL, Value: def})
	}
	return list
}

// aclNote returns the note for the ACLs in list, or "" if there are none. A chmod does not change it.
func aclNote(list []merkle.Xattr) string {
	acls := withACLs(nil, list, 0)
	if len(acls) == 0 {
		return ""
	}
	return fmt.Sprintf("%s%.12x", inheritedNote, sha256.Sum256(fmt.Appendf(nil, "%q", acls)))
}

// defaultAbove reads the default ACL of the directory of path. It is nil if there is none, or it cannot be read.
func defaultAbove(f *folder.Folder, path string) []byte {
	dir, _ := merkle.SplitPath(path)
	list, _, _ := f.Root.Xattrs(cmp.Or(dir, "."))
	for _, x := range list {
		if x.Name == safefs.XattrDefaultACL {
			return x.Value
		}
	}
	return nil
}

// A knownDefault is the default ACL of a directory whose record had that hash.
type knownDefault struct {
	hash merkle.Hash
	acl  []byte
}

// defaultAbove is the function of that name, but reads each directory at most once in a turn, and none whose record
// has no attributes.
func (r *Rules) defaultAbove(path string) []byte {
	dir, _ := merkle.SplitPath(path)
	var d index.Disk
	if dir != "" {
		if d = r.Catalog.CurrentDisk(dir); d.Kind != merkle.Dir {
			return defaultAbove(r.Folder, path)
		}
		if d.XattrHash.IsZero() {
			return nil
		}
	}
	known, ok := r.defaults[dir]
	if !ok || known.hash != d.XattrHash {
		if r.defaults == nil {
			r.defaults = make(map[string]knownDefault)
		}
		known = knownDefault{d.XattrHash, defaultAbove(r.Folder, path)}
		r.defaults[dir] = known
	}
	return known.acl
}

// EndTurn forgets the default ACLs that were read.
func (r *Rules) EndTurn() { r.defaults = nil }

// HasDefault reports whether the directory of path has a default ACL.
func (r *Rules) HasDefault(path string) bool { return r.defaultAbove(path) != nil }

// hasAuthorsDefault reports whether the author of the version e of path has sent the directory with ACLs, and this node
// has never changed that directory. The file then has on the author's disk what e says, under the same default.
// Otherwise this node may have set the default, and the author's disk may be unable to store it.
func hasAuthorsDefault(f *folder.Folder, cat *catalog.Catalog, path string, e *merkle.Entry) bool {
	dir, _ := merkle.SplitPath(path)
	above := cat.Tree.Get(dir)
	sent := dir != "" && above.Live() && hasACL(above.Xattrs) && above.Version.Vector.Of(f.Marker.Node) == 0
	return sent && above.Version.Author == e.Version.Author
}

// Inherit gives the recorded file or directory that was just put at path what follows from the default ACL of its
// directory, unless it has that already. e is its entry, or nil.
func (r *Rules) Inherit(path string, e *merkle.Entry) error {
	def := r.defaultAbove(path)
	if def == nil || e != nil && hasAuthorsDefault(r.Folder, r.Catalog, path, e) {
		return nil
	}
	had := r.Catalog.CurrentDisk(path)
	disk := had
	err := inherit(r.Folder, path, def, e, &disk)
	if disk != had {
		r.Catalog.EnsureRecord(path).SetDisk(disk)
		r.Catalog.RecordChanged(path)
	}
	return err
}

// InheritAhead is Inherit for the temporary file that is about to be put at path, so that it is never more open there.
// disk describes temp. Inherit tries again what fails here, and reports it. On Windows this is the only chance.
func (r *Rules) InheritAhead(temp, path string, e *merkle.Entry, disk *index.Disk) error {
	if def := r.defaultAbove(path); def != nil && !hasAuthorsDefault(r.Folder, r.Catalog, path, e) {
		_ = inherit(r.Folder, temp, def, e, disk)
	}
	return r.Folder.Root.InheritRights("apply.rights", temp, path)
}

// InheritRestored is Inherit for what a command puts at path. file is its temporary name, or path. It keeps the
// permissions of a file that it replaces. The scan finds it as a change.
func (r *Rules) InheritRestored(file, path string, now time.Time) error {
	def := defaultAbove(r.Folder, path)
	if def == nil {
		return nil
	}
	disk := r.Folder.DiskAt(file)
	whole := merkle.Attributes{Kind: disk.Kind, Mode: disk.Mode}
	err := cmp.Or(withhold(r.Folder, file, safefs.DeniedBy(def)&^r.Catalog.CurrentDisk(path).Mode, &disk), passOn(r.Folder, file, def, &disk))
	if known := r.formers.byInode[disk.Inode]; !r.Catalog.Tree.Get(path).Live() && (known == nil || known.path != path) {
		r.addFormer(path, &merkle.Entry{Attributes: whole}, disk, now)
	}
	return err
}

// InheritAgain is Inherit for a version that a crash may have interrupted. It returns the record to set instead of
// disk.
func InheritAgain(f *folder.Folder, cat *catalog.Catalog, path string, e *merkle.Entry, disk index.Disk) (index.Disk, error) {
	before, def := cat.CurrentDisk(path), defaultAbove(f, path)
	var err error
	switch {
	case hasAuthorsDefault(f, cat, path, e):
	case before.Inode != disk.Inode:
		err = inherit(f, path, def, e, &disk)
	case noteOf(before, inheritedNote) != "" && !hasACL(e.Xattrs):
		err = passOn(f, path, def, &disk)
	}
	return disk, err
}

// WithInherited returns attrs as a new file or directory at path gets them.
func WithInherited(f *folder.Folder, path string, attrs merkle.Attributes) merkle.Attributes {
	def := defaultAbove(f, path)
	if attrs = withMode(attrs, attrs.Mode&^safefs.DeniedBy(def)); !hasACL(attrs.Xattrs) {
		attrs.Xattrs = withACLs(attrs.Xattrs, passedOn(def, attrs.Kind), attrs.Mode)
	}
	return attrs
}

// inherit limits the mode of what is at path by def, and gives it that ACL unless its entry e has its own. e may be
// nil.
func inherit(f *folder.Folder, path string, def []byte, e *merkle.Entry, disk *index.Disk) error {
	if err := withhold(f, path, safefs.DeniedBy(def), disk); err != nil || e != nil && hasACL(e.Xattrs) {
		return err
	}
	return passOn(f, path, def, disk)
}

// passOn sets the ACLs that follow from def at path, and notes them in disk. It leaves alone a file that is not as in
// disk, or has other ACLs, or has names in other directories.
func passOn(f *folder.Folder, path string, def []byte, disk *index.Disk) error {
	acls := passedOn(def, disk.Kind)
	note := aclNote(acls)
	if note == "" || disk.Kind != merkle.File && disk.Kind != merkle.Dir {
		return nil
	}
	list, _, err := f.Root.Xattrs(path)
	info, statErr := f.Root.Lstat(path)
	if err = cmp.Or(statErr, err); err != nil || info.Inode != disk.Inode {
		return folder.IgnoreMissing(err)
	}
	has := folder.EntryXattrs(list)
	others := withoutACLs(has)
	if disk.XattrHash != merkle.XattrHash(others) && disk.XattrHash != merkle.XattrHash(has) {
		return nil
	}
	if !hasACL(has) && (info.Kind == safefs.Dir || info.Links <= 1) {
		for _, x := range withACLs(nil, acls, info.Mode) {
			list = append(list, safefs.Xattr(x))
		}
		var refused []safefs.RefusedXattr
		if refused, err = f.Root.Expect(path, info.Inode).SetXattrs("apply.acl", list); len(refused) > 0 {
			err = refused[0].Err
		}
		list, _, _ = f.Root.Xattrs(path) // if this fails, the record stays as it is
		has = folder.EntryXattrs(list)
	}
	// After an error, a directory may have only one of the two. Any other difference is a user's change.
	if got := aclNote(has); got != "" && (got == note || err != nil) && merkle.SameXattrs(withoutACLs(has), others) {
		disk.XattrHash = merkle.XattrHash(withACLs(others, has, info.Mode))
		setNote(disk, inheritedNote, got)
	}
	return folder.IgnoreMissing(err)
}

// inheritedIn returns the note for the ACLs that were found at path if they are inherited, or else "". They are if the
// record have says so, or if a save by rename has just got them from the directory. mine is the entry of have.
func (r *Rules) inheritedIn(path string, found *merkle.Attributes, disk index.Disk, mine *merkle.Entry, have index.Disk) string {
	switch note := aclNote(found.Xattrs); {
	case hasACL(mine.Xattrs):
	case note == "" && disk.XattrHash != merkle.XattrHash(found.Xattrs): // they were not read, or are left out already
		return noteOf(disk, inheritedNote)
	case note == "", note == noteOf(have, inheritedNote):
		return note
	case have.Inode != disk.Inode && note == aclNote(passedOn(defaultAbove(r.Folder, path), found.Kind)):
		return note
	}
	return ""
}

// keepingInherited returns e with the inherited ACLs of the file at path, which disk describes, and their note. If
// there are none, or e has its own, it returns e and "".
func keepingInherited(f *folder.Folder, path string, e *merkle.Entry, disk index.Disk) (*merkle.Entry, string) {
	note := noteOf(disk, inheritedNote)
	if note == "" || hasACL(e.Xattrs) {
		return e, ""
	}
	a, _ := f.AttributesAt(path) // if they cannot be read, they cannot be set either
	acls := a.Xattrs
	if aclNote(acls) != note { // a user's change is being undone
		acls = passedOn(defaultAbove(f, path), e.Kind)
	}
	with := &merkle.Entry{Attributes: e.Attributes}
	with.Xattrs = withACLs(e.Xattrs, acls, e.Mode)
	return with, aclNote(acls)
}
