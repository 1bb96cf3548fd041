package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A record says what the disk did, not what it was asked to do. Some disks accept a mode, a time, an owner or an
// extended attribute, and store another or none. If the record had the requested value, the next scan would take the
// difference for a user's change, and publish it. So a record gets metadata only from a look at the file after they
// were set: the last stat of a new file (DiskOf), or ReadBack.

// Aspects is a set of the kinds of metadata in a record.
type Aspects uint8

// The kinds of metadata.
const (
	AspectMode Aspects = 1 << iota
	AspectMTime
	AspectAttributes // the owner and the extended attributes, which include ACLs
)

// ReadBack updates disk, the record of the file at path, after some of its metadata were set, successfully or not. It
// leaves the other aspects alone, so that a scan still finds what a user has changed. If disk names an inode, it fails
// for any other.
func (fo *Folder) ReadBack(path string, set Aspects, disk *index.Disk) error {
	_, _, err := fo.readBack(path, set, disk)
	return err
}

// readBack is ReadBack, and also returns the attributes. listed is false if this user may not read the extended ones.
func (fo *Folder) readBack(path string, set Aspects, disk *index.Disk) (a Attributes, listed bool, err error) {
	if set&AspectAttributes != 0 {
		a, err = fo.AttributesAt(path)
		if listed = err == nil; !listed && !errors.Is(err, fs.ErrPermission) {
			return a, false, err
		}
	}
	info, err := fo.lstatOf(path, disk.Inode)
	if err != nil {
		return a, false, err
	}
	if set&AspectAttributes != 0 {
		a.On(disk)
	}
	if set&AspectMode != 0 && info.Kind != safefs.Symlink {
		disk.Mode = info.Mode
	}
	if set&AspectMTime != 0 {
		disk.MTime = info.MTime
	}
	return a, listed, nil
}

// lstatOf is Lstat for a path that must have an inode, unless that is 0.
func (fo *Folder) lstatOf(path string, inode uint64) (safefs.Info, error) {
	info, err := fo.Root.Lstat(path)
	if err == nil && inode != 0 && info.Inode != inode {
		err = fmt.Errorf("set the attributes of %s: %w", path, safefs.ErrOtherInode)
	}
	return info, err
}

// RefusedOwner, in a record's list of refused names, says that the synced owner could not be set.
const RefusedOwner = "owner"

// notStored returns a record's list of refused names: the attributes of e that the disk has refused, or has accepted
// and does not have. got was read afterwards, as by readBack. An edit of the file keeps these in its entry.
func (fo *Folder) notStored(e *merkle.Entry, got Attributes, listed bool, refused []safefs.RefusedXattr) string {
	var names strings.Builder
	if !fo.isOwnerOf(e, got.Owner) {
		names.WriteString(RefusedOwner + "\x00")
	}
	for _, x := range e.Xattrs {
		stored := slices.ContainsFunc(got.Xattrs, func(g merkle.Xattr) bool { return g.Name == x.Name })
		if i := slices.IndexFunc(refused, func(r safefs.RefusedXattr) bool { return r.Name == x.Name }); i >= 0 {
			fo.o.Log.Debug("extended attribute cannot be set", "name", x.Name, "cause", refused[i].Err)
		} else if stored || !listed || !safefs.OwnXattr(x.Name) {
			continue
		}
		names.WriteString(x.Name + "\x00")
	}
	return names.String()
}

// isOwnerOf reports whether owner, as in a record, is that of e. Any is, if ownership is not synced or e has none.
func (fo *Folder) isOwnerOf(e *merkle.Entry, owner string) bool {
	if !fo.o.KeepOwner || e.Owner == "" {
		return true
	}
	uid, gid, err := fo.Owners.IDs(e.Owner)
	return err == nil && owner == fo.OwnerOnDisk(safefs.Info{UID: uid, GID: gid})
}
