// Package metadata compares the mode, times, owner and extended attributes of files with those of their entries.
//
// The entry of a path keeps even those synced attributes that this disk cannot store. The record lists them by the
// names of the extended attributes, and by the pseudo-names folder.RefusedOwner and catalog.RefusedName. The user
// sees a problem for as long as the list has any. It also holds the notes of notes.go, such as the one by which acl.go
// knows an inherited ACL.
//
// Complete carries such attributes through an edit, and replacedfiles.go through a save by rename. Restored gives a
// version its mode when it is restored from a disk without modes.
package metadata

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/kernel"
)

// Rules knows what one disk can store. It belongs to a replica's loop.
type Rules struct {
	Folder    *folder.Folder
	Catalog   *catalog.Catalog
	Tick      *fsclock.Tick
	KeepOwner bool
	// Unindexed is when a shared folder was opened with an empty index, in nanoseconds since 1970; otherwise 0.
	Unindexed int64

	formers  replacedFiles
	defaults map[string]knownDefault // by directory, for one turn

	xattrsSince int64 // see index.Meta
}

// everywhere are the mode bits that every node sets. The kernel clears setuid and setgid on other changes.
const everywhere = 0o1777

// Matches reports whether a record has the metadata of an entry, as far as this node could set them.
func (r *Rules) Matches(d index.Disk, e *merkle.Entry) bool {
	stored := everywhere & r.Folder.SyncedMode(&e.Attributes)
	switch {
	case e.Kind != merkle.Symlink && (d.Mode^e.Mode&^Withheld(d))&stored != 0, storesMTime(r.Folder, e.Kind) && !r.KeepsMTime(d, e):
		return false
	case d.ReadAt == 0 || d.Refused != "":
		return true
	case e.Kind != merkle.Symlink && d.XattrHash != merkle.XattrHash(e.Xattrs):
		return false
	case !r.KeepOwner || e.Owner == "" || d.Owner == "":
		return true
	}
	uid, gid, err := r.Folder.Owners.IDs(e.Owner)
	return err != nil || d.Owner == fmt.Sprintf("%d:%d", uid, gid)
}

// KeepsMTime reports whether a record has the mtime of an entry, as far as it has to on this node and this disk.
func (r *Rules) KeepsMTime(d index.Disk, e *merkle.Entry) bool {
	return r.Tick.KeepsMTime(d, e) || e.Kind == merkle.File && r.Folder.DatesArrivals.Load()
}

// MayDiffer reports whether the owner or the extended attributes of a record have to be set to match an entry.
func (r *Rules) MayDiffer(have index.Disk, e *merkle.Entry) bool {
	if e.Kind == merkle.Symlink {
		return r.KeepOwner
	}
	return merkle.XattrHash(e.Xattrs) != have.XattrHash || have.Refused != "" || (r.KeepOwner && e.Owner != "")
}

// UnroundedMTime returns the mtime of a file. That is the synced one if content and mtime are as the node has left
// them: the disk may know whole seconds only, or the file has the date of its arrival.
// EncFS drops the fraction of a second later, whenever the file or its directory is renamed. That rule is not for
// another user's file, such as an upload that nginx has dated: the fraction could not be put back.
func (r *Rules) UnroundedMTime(path string, found *merkle.Attributes, onDisk int64) int64 {
	return r.unroundedFrom(r.Catalog.Tree.Get(path), r.Catalog.CurrentDisk(path).MTime, path, found, onDisk)
}

// unroundedFrom is UnroundedMTime for a file that had the version mine, perhaps at another path, and the mtime left.
func (r *Rules) unroundedFrom(mine *merkle.Entry, left int64, path string, found *merkle.Attributes, onDisk int64) int64 {
	same := mine.Live() && mine.Kind == found.Kind && mine.Content == found.Content && mine.Target == found.Target
	if same && (onDisk == left || onDisk == left-left%int64(time.Second) && !r.isAnotherUsers(path)) {
		return mine.MTime
	}
	return found.MTime
}

// isAnotherUsers reports whether this user cannot set the mtime of a file, because it has another owner.
func (r *Rules) isAnotherUsers(path string) bool {
	info, err := r.Folder.Root.Lstat(path)
	return err == nil && os.Geteuid() > 0 && int(info.UID) != os.Geteuid()
}

// Complete returns the attributes that were found at a path, with the synced ones that could not be set on this disk.
// It leaves out inherited ACLs. If the content has changed, it drops those that a rewrite loses: setuid, setgid and
// capabilities. It updates disk.Refused. found is nil for a deletion.
func (r *Rules) Complete(path string, found *merkle.Attributes, disk *index.Disk) *merkle.Attributes {
	if found == nil {
		return nil
	}
	mine, have := r.predecessor(path, found, *disk)
	if mine == nil || mine.Kind != found.Kind {
		return new(r.WithoutLocalMode(*found, *disk))
	}
	attrs, rewritten := *found, found.Content != mine.Content
	inherited := r.inheritedIn(path, found, *disk, mine, have)
	if inherited != "" {
		attrs.Xattrs = withoutACLs(attrs.Xattrs)
	}
	if added := Refused(*disk); rewritten && len(added) > 0 { // by an earlier call for the same change
		attrs.Xattrs = slices.DeleteFunc(slices.Clone(attrs.Xattrs), func(x merkle.Xattr) bool { return slices.Contains(added, x.Name) })
	}
	if attrs.Owner == "" || have.Owner == disk.Owner { // not kept here, or as it was left
		attrs.Owner = mine.Owner
	}
	attrs.MTime = r.unroundedFrom(mine, have.MTime, path, found, disk.MTime)
	// On a disk without hard links, no user has separated the names.
	sameFile := r.Folder.SameMoved(have, *disk).Or(!rewritten || have.Inode == disk.Inode) || r.Folder.NoHardLinks && !rewritten
	if attrs.Kind == merkle.File && attrs.Link.IsZero() && sameFile {
		attrs.Link = mine.Link
	}
	withheld := stillWithheld(have, *disk)
	if hasACL(attrs.Xattrs) && aclNote(attrs.Xattrs) != aclNote(mine.Xattrs) { // a user has set the ACL, and so the mode
		withheld = 0
	}
	if have.Kind == attrs.Kind { // the disk may have the same bits for all files
		same := r.Folder.AppliedMode() | syscall.S_ISVTX | r.Folder.LocalMode(&attrs)
		if !r.Folder.Modeless() {
			same &^= have.Mode ^ disk.Mode
		}
		same &^= Withheld(have) &^ withheld
		attrs.Mode = attrs.Mode&^same | mine.Mode&same
	}
	if !rewritten {
		attrs.Mode |= mine.Mode &^ r.Folder.AppliedMode() &^ have.Mode
	}
	attrs.ModeGuessed = mine.ModeGuessed && attrs.Mode == mine.Mode
	// nobody has changed them since
	if !rewritten && have.Kind == attrs.Kind && have.ReadAt != 0 && have.XattrHash == disk.XattrHash {
		refused := Refused(have)
		attrs.Xattrs = slices.DeleteFunc(slices.Clone(mine.Xattrs), func(x merkle.Xattr) bool { return slices.Contains(refused, x.Name) })
	}
	disk.Refused = ""
	for _, name := range Refused(have) {
		i := slices.IndexFunc(mine.Xattrs, func(x merkle.Xattr) bool { return x.Name == name })
		gone := i < 0 || slices.ContainsFunc(attrs.Xattrs, func(x merkle.Xattr) bool { return x.Name == name })
		switch {
		case name == folder.RefusedOwner:
			if have.Owner != disk.Owner {
				continue
			}
		case strings.HasPrefix(name, foreignNote):
			if have.Inode != disk.Inode || hasModeAndMTime(r.Folder, *disk, &merkle.Entry{Attributes: attrs}) {
				continue
			}
		case gone, rewritten && name == safefs.XattrCapability:
			continue
		default:
			attrs.Xattrs = append(slices.Clip(attrs.Xattrs), mine.Xattrs[i])
		}
		disk.Refused += name + "\x00"
	}
	setNote(disk, inheritedNote, inherited)
	if withheld &= attrs.Mode; withheld != 0 {
		attrs = withMode(attrs, attrs.Mode)
		setWithheld(disk, withheld)
	}
	if rewritten && (!sameFile || have.XattrHash == disk.XattrHash) {
		attrs.Xattrs = withLabels(attrs.Xattrs, mine.Xattrs)
	}
	slices.SortFunc(attrs.Xattrs, func(a, b merkle.Xattr) int { return strings.Compare(a.Name, b.Name) })
	return &attrs
}

// WithoutLocalMode is Complete for a file or directory without an earlier version. If it may have arrived before the
// index was lost, its synced mode is unknown. The mode is then marked as a guess, which yields to the same content on
// any peer. In case no peer has that, the local mode loses the group's and others' write permission.
func (r *Rules) WithoutLocalMode(found merkle.Attributes, disk index.Disk) merkle.Attributes {
	local := r.Folder.LocalMode(&found)
	if local == 0 || r.Unindexed == 0 || disk.CTime > r.Unindexed {
		return found
	}
	found.ModeGuessed = true
	if (local^found.Mode)&0o777 == 0 {
		found.Mode = local & 0o755
	}
	return found
}

// Problem explains which metadata of a file this disk or other machines cannot store. cause is "" if there are none.
func Problem(d index.Disk) (cause, remedy string) {
	refused := Refused(d)
	if owner, ok := strings.CutPrefix(noteOf(d, foreignNote), foreignNote); ok {
		return "its mode or modification time cannot be set on this machine: it belongs to the user " + owner,
			"make this user its owner and restart resonate, or leave it: its contents still sync"
	}
	switch {
	case len(refused) == 0 && d.Kind != merkle.Dir && safefs.IsClampedTime(d.MTime):
		return "its modification time is before 1678 or after 2261: other machines get the nearest time in that range",
			"set another time with touch, or leave it: the time on this machine is kept"
	case len(refused) == 0 && d.Kind != merkle.Dir && d.MTime < 0 && kernel.ShortTimes():
		return "its modification time is before 1970 or after January 2038, which this 32-bit system cannot tell apart: " +
			"other machines get the earlier time", "set another time with touch, or leave it: the time on this machine is kept"
	case len(refused) == 0:
		return "", ""
	}
	var names []string
	remedy = "move the folder to a file system with extended attributes and ACLs, or leave it: peers still receive them"
	for _, name := range refused {
		switch name {
		case folder.RefusedOwner:
			name = "its owner"
			remedy = "create the user and the group on this machine and use a file system with owners, or leave it: peers still receive the owner"
		case safefs.XattrCapability:
			remedy = "run resonate as root with -keep-owner, or leave it: peers still receive them"
		}
		names = append(names, name)
	}
	return "cannot be set on this machine: " + strings.Join(names, ", "), remedy
}
