package folder

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Attributes are the metadata of a file or directory besides mode and times, as found on disk.
type Attributes struct {
	Xattrs []merkle.Xattr
	Over   []string // extended attributes that are too large to be synchronised
	Owner  string   // "uid:gid", if ownership is synced
	Name   string   // the owner as written in an entry
	ReadAt int64    // when the read began, in nanoseconds since 1970
}

// On copies the attributes into the record d.
func (a Attributes) On(d *index.Disk) {
	d.XattrHash, d.Owner, d.ReadAt = merkle.XattrHash(a.Xattrs), a.Owner, a.ReadAt
}

// WithAttributes returns d with the attributes that from has.
func WithAttributes(d, from index.Disk) index.Disk {
	d.XattrHash, d.Refused, d.Owner, d.ReadAt = from.XattrHash, from.Refused, from.Owner, from.ReadAt
	return d
}

// AttributesAt reads the attributes of the file at path. It reads the owner too, because the caller's may be stale.
func (fo *Folder) AttributesAt(path string) (a Attributes, err error) {
	a.ReadAt = time.Now().UnixNano()
	list, over, listErr := fo.Root.Xattrs(path)
	if a.Xattrs, a.Over = EntryXattrs(list), over; listErr == nil && !fo.o.KeepOwner {
		return a, nil
	}
	info, err := fo.Root.Lstat(path)
	if err != nil {
		return a, err
	}
	a.Name = fo.OwnerName(info)
	a.Owner = fo.OwnerOnDisk(info)
	if info.Kind == safefs.Symlink { // it cannot be opened
		return a, nil
	}
	return a, listErr
}

// AttributesOf is AttributesAt for an open file. It calls xattrs for the extended attributes.
func (fo *Folder) AttributesOf(info safefs.Info, xattrs func() ([]safefs.Xattr, []string, error)) (a Attributes, err error) {
	a.ReadAt = time.Now().UnixNano()
	a.Owner = fo.OwnerOnDisk(info)
	list, over, err := xattrs()
	a.Xattrs, a.Over = EntryXattrs(list), over
	return a, err
}

// FinishFile sets an entry's metadata on a complete temporary file, and returns its record. f must be open for writing.
// Any goroutine may call it.
func (fo *Folder) FinishFile(f *os.File, e *merkle.Entry) (index.Disk, error) {
	info, err := EndSparse(f, e.Size)
	if err != nil {
		return index.Disk{}, err
	}
	if err := fo.chownTo(e, info, func(uid, gid uint32) error { return safefs.Fchown(f, uid, gid) }); err != nil {
		return index.Disk{}, err
	}
	refused, err := fo.Root.FSetXattrs("fetch.xattrs", f, diskXattrs(e.Xattrs))
	if err != nil {
		return index.Disk{}, err
	}
	if err := fo.Root.FchmodMTime(f, fo.ModeFor(&e.Attributes), e.MTime); err != nil {
		return index.Disk{}, err
	}
	if info, err = fo.Fstat(f); err != nil {
		return index.Disk{}, err
	}
	a := Attributes{Owner: fo.OwnerOnDisk(info), ReadAt: time.Now().UnixNano()}
	if len(e.Xattrs) > 0 {
		if a, err = fo.AttributesOf(info, func() ([]safefs.Xattr, []string, error) { return safefs.FXattrs(f) }); err != nil {
			return index.Disk{}, err
		}
	}
	disk := DiskOf(info)
	a.On(&disk)
	disk.Refused = fo.notStored(e, a, true, refused)
	return disk, nil
}

// CopyAttributes copies the attributes of from, which info describes, to a new file. It ignores refused attributes:
// this disk has accepted them for from.
func (fo *Folder) CopyAttributes(to, from *os.File, info safefs.Info) error {
	if fo.o.KeepOwner {
		if err := safefs.Fchown(to, info.UID, info.GID); err != nil {
			return err
		}
	}
	list, _, err := safefs.FXattrs(from)
	if err == nil {
		_, err = fo.Root.FSetXattrs("restore.xattrs", to, list)
	}
	return err
}

// PutAttributes sets an entry's attributes, except its times, on the file at path. It records in disk what the file
// then has, even after an error, and what the disk has not stored. If disk names an inode, no other file is changed.
func (fo *Folder) PutAttributes(l Labels, path string, e *merkle.Entry, disk *index.Disk) error {
	info, err := fo.lstatOf(path, disk.Inode)
	if err != nil {
		return err
	}
	disk.Inode = info.Inode
	refused, err := fo.setAttributes(l, path, e, info)
	got, listed, readErr := fo.readBack(path, AspectMode|AspectAttributes, disk)
	if err = cmp.Or(err, readErr); err == nil {
		disk.Refused = fo.notStored(e, got, listed, refused)
	}
	return err
}

// Labels name the operations that set attributes, so that a test can fail them for one caller.
type Labels struct{ Owner, Xattrs, Chmod safefs.Label }

// setAttributes sets the owner first, because that clears other attributes. It sets the mode before the extended
// attributes, because an ACL refines the mode. info describes the file.
func (fo *Folder) setAttributes(l Labels, path string, e *merkle.Entry, info safefs.Info) ([]safefs.RefusedXattr, error) {
	err := fo.chownTo(e, info, func(uid, gid uint32) error { return fo.Root.Chown(l.Owner, path, uid, gid) })
	if err != nil || e.Kind == merkle.Symlink {
		return nil, err
	}
	if info, err = fo.lstatOf(path, info.Inode); err != nil {
		return nil, err
	}
	file := fo.Root.Expect(path, info.Inode)
	mode, compared := fo.ModeFor(&e.Attributes), fo.SyncedMode(&e.Attributes)
	if stored := fo.StoredMode(e.Kind); stored != 0 && int(info.UID) == os.Geteuid() { // another user's would refuse
		compared = stored | mode&SetGroup
	}
	if (info.Mode^mode)&compared != 0 {
		if err := file.Chmod(l.Chmod, mode); err != nil {
			return nil, err
		}
		info.Mode = mode
	}
	return setXattrs(l, file, info, diskXattrs(e.Xattrs))
}

// setXattrs sets extended attributes. Even the owner cannot set user attributes on a read-only file, so setXattrs makes
// such a file writable temporarily.
func setXattrs(l Labels, file safefs.Inode, info safefs.Info, want []safefs.Xattr) ([]safefs.RefusedXattr, error) {
	refused, err := file.SetXattrs(l.Xattrs, want)
	if errors.Is(err, fs.ErrPermission) { // it cannot even be opened
		refused, err = nil, nil
		for _, x := range want {
			refused = append(refused, safefs.RefusedXattr{Name: x.Name, Err: fs.ErrPermission})
		}
	}
	locked := slices.ContainsFunc(refused, func(x safefs.RefusedXattr) bool { return errors.Is(x.Err, fs.ErrPermission) })
	if err != nil || !locked || info.Mode&Unlocked == Unlocked || file.Chmod(l.Chmod, info.Mode|Unlocked) != nil {
		return refused, err
	}
	refused, err = file.SetXattrs(l.Xattrs, want)
	return refused, errors.Join(err, file.Chmod(l.Chmod, info.Mode))
}

// Unlocked are the permission bits with which an owner may set user attributes.
const Unlocked = 0o600

// AppliedMode returns the mask of mode bits that are set on disk. It includes setuid and setgid only if ownership is
// synced.
func (fo *Folder) AppliedMode() uint32 {
	if fo.Modeless() { // such a disk ignores these bits, but may refuse the others
		return 0o777
	}
	if fo.o.KeepOwner {
		return 0o7777
	}
	return 0o1777
}

// StoredMode returns the bits of AppliedMode that this disk can store for a kind of entry. Where files have only a
// read-only attribute, that stands for the owner's write permission.
func (fo *Folder) StoredMode(kind merkle.Kind) uint32 {
	switch {
	case fo.Root.RefusesChmod():
		return 0
	case !fo.Root.Limits().NoModes:
		return fo.AppliedMode()
	case kind == merkle.File:
		return 0o200
	}
	return 0
}

// EntryXattrs converts extended attributes from the disk to those of an entry.
func EntryXattrs(list []safefs.Xattr) []merkle.Xattr {
	var out []merkle.Xattr
	for _, x := range list {
		out = append(out, merkle.Xattr{Name: x.Name, Value: x.Value})
	}
	return out
}

func diskXattrs(list []merkle.Xattr) []safefs.Xattr {
	var out []safefs.Xattr
	for _, x := range list {
		out = append(out, safefs.Xattr{Name: x.Name, Value: x.Value})
	}
	return out
}

// ApplyLabels are the Labels for applying a peer's version.
var ApplyLabels = Labels{"apply.owner", "apply.xattrs", "apply.chmod"}
