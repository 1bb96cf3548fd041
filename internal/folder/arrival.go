package folder

import (
	"cmp"
	"os"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// An Arrival is what a new file gets from this machine, so that the programs here can use it. None of it is synced. The
// zero value leaves a file as it was created.
type Arrival struct {
	// Dated says that a regular file gets the present time. With its author's, make could take it for older than the
	// last build.
	Dated bool

	owned    bool
	uid, gid uint32
}

// ArrivalAt returns the owner for what is about to be put at path. A file keeps the owner of the one that it replaces,
// if mayReplace is set. Root gives anything else the owner of its directory. With KeepOwner, the entry decides instead.
func (fo *Folder) ArrivalAt(path string, mayReplace bool) Arrival {
	user := os.Geteuid()
	if fo.o.KeepOwner || fo.Root.Limits().NoOwners || user < 0 {
		return Arrival{}
	}
	var model safefs.Info
	if mayReplace {
		model, _ = fo.Root.Lstat(path) // it may be new
	}
	if dir, _ := merkle.SplitPath(path); model.Kind == 0 && user == 0 {
		model, _ = fo.Root.Lstat(cmp.Or(dir, ".")) // without it, the put fails
	}
	isOwn := int(model.UID) == user && int(model.GID) == os.Getegid()
	return Arrival{owned: model.Kind != 0 && !isOwn, uid: model.UID, gid: model.GID}
}

// Adapt gives the new file, link or directory at path what a says, as far as this user may. disk is its record, or nil.
func (fo *Folder) Adapt(a Arrival, path string, disk *index.Disk) {
	if !a.owned && !a.Dated {
		return
	}
	info, err := fo.Root.Lstat(path)
	if err != nil || info.Kind == safefs.File && info.Links > 1 { // it has other names, and is not new
		return
	}
	chown, date := a.owned && (info.UID != a.uid || info.GID != a.gid), a.Dated && info.Kind == safefs.File
	if chown && fo.Root.Chown("apply.owner", path, a.uid, a.gid) != nil && info.GID != a.gid {
		_ = fo.Root.Chown("apply.owner", path, info.UID, a.gid) // a member of the group may do that much
	}
	if date {
		_ = fo.Root.SetMTime("apply.mtime", path, time.Now().UnixNano()) // else it keeps its author's
	}
	if disk == nil || !chown && !date {
		return
	}
	if info, err = fo.Root.Lstat(path); err == nil {
		*disk = WithAttributes(DiskOf(info), *disk)
	}
}
