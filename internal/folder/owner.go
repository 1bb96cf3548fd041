package folder

import (
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"sync"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Owners translates between the numbers and the names of users and groups, because only the names can be expected to
// match between machines. It caches the results. It is safe for concurrent use.
type Owners struct {
	mu     sync.Mutex
	byID   map[[2]uint32]string
	byName map[string][2]uint32
}

// Assume sets the name of a user and group. It is for tests, which simulate a machine with other users.
func (o *Owners) Assume(uid, gid uint32, name string) {
	o.byID = map[[2]uint32]string{{uid, gid}: name}
}

// Name returns "user:group": by name where this machine knows one, else by number.
func (o *Owners) Name(uid, gid uint32) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if name, ok := o.byID[[2]uint32{uid, gid}]; ok {
		return name
	}
	userName, groupName := strconv.FormatUint(uint64(uid), 10), strconv.FormatUint(uint64(gid), 10)
	if u, err := user.LookupId(userName); err == nil && nameable(u.Username) {
		userName = u.Username
	}
	if g, err := user.LookupGroupId(groupName); err == nil && nameable(g.Name) {
		groupName = g.Name
	}
	name := userName + ":" + groupName
	if o.byID == nil {
		o.byID = make(map[[2]uint32]string)
	}
	o.byID[[2]uint32{uid, gid}] = name
	return name
}

// nameable reports whether a name can be used in "user:group" without being mistaken for a number.
func nameable(name string) bool {
	_, err := strconv.ParseUint(name, 10, 32)
	return name != "" && !strings.Contains(name, ":") && err != nil
}

// IDs returns this machine's numbers for a "user:group" that Name has returned on any machine.
func (o *Owners) IDs(name string) (uid, gid uint32, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if ids, ok := o.byName[name]; ok {
		return ids[0], ids[1], nil
	}
	userName, groupName, ok := strings.Cut(name, ":")
	if !ok {
		return 0, 0, fmt.Errorf("owner %q is not user:group", name)
	}
	if uid, err = number(userName, user.Lookup, func(u *user.User) string { return u.Uid }); err != nil {
		return 0, 0, err
	}
	if gid, err = number(groupName, user.LookupGroup, func(g *user.Group) string { return g.Gid }); err != nil {
		return 0, 0, err
	}
	if o.byName == nil {
		o.byName = make(map[string][2]uint32)
	}
	o.byName[name] = [2]uint32{uid, gid}
	return uid, gid, nil
}

// number returns the ID for a name. It calls lookup unless the name is a number. It refuses the highest number, which
// means "no change" to chown(2).
func number[T any](name string, lookup func(string) (T, error), id func(T) string) (uint32, error) {
	n, err := strconv.ParseUint(name, 10, 32)
	if err != nil {
		var found T
		if found, err = lookup(name); err == nil {
			n, err = strconv.ParseUint(id(found), 10, 32)
		}
	}
	if err == nil && n == 1<<32-1 {
		err = fmt.Errorf("%d is not a valid user or group ID", n)
	}
	return uint32(n), err
}

// OwnerName returns the owner for an entry, or "" if ownership is not synced.
func (fo *Folder) OwnerName(info safefs.Info) string {
	if !fo.o.KeepOwner {
		return ""
	}
	return fo.Owners.Name(info.UID, info.GID)
}

// OwnOwner returns the owner of files that this process creates, for an entry, or "" if ownership is not synced.
func (fo *Folder) OwnOwner() string {
	return fo.OwnerName(safefs.Info{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())})
}

// OwnerOnDisk returns the owner for a record, or "" if ownership is not synced.
func (fo *Folder) OwnerOnDisk(info safefs.Info) string {
	if !fo.o.KeepOwner {
		return ""
	}
	return fmt.Sprintf("%d:%d", info.UID, info.GID)
}

// chownTo sets an entry's owner on the file that info describes, if ownership is synced and this machine knows the user
// and the group.
func (fo *Folder) chownTo(e *merkle.Entry, info safefs.Info, chown func(uid, gid uint32) error) error {
	if !fo.o.KeepOwner || e.Owner == "" {
		return nil
	}
	uid, gid, err := fo.Owners.IDs(e.Owner)
	if err != nil {
		fo.o.Log.Debug("owner cannot be set", "owner", e.Owner, "cause", err)
		return nil
	}
	if info.UID == uid && info.GID == gid {
		return nil
	}
	return chown(uid, gid)
}

// SetGroup is the setgid bit. A directory that has it passes its group on to everything created in it, and the bit to
// new directories.
const SetGroup = 0o2000
