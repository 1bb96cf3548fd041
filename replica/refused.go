package replica

import (
	"fmt"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// The entry of a path keeps even those agreed attributes that this disk cannot store. The record lists them by the
// names of the extended attributes, and by the pseudo-names folder.RefusedOwner and refusedName. The user sees a
// problem for as long as the list is not empty.

func refusedNames(d index.Disk) []string {
	if d.Refused == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(d.Refused, "\x00"), "\x00")
}

// tellRefused reports once which attributes of a path this disk cannot store. It clears the report when there are none.
func (r *Replica) tellRefused(path string, d index.Disk) {
	if !saysShelved(d) {
		r.unshelve(path)
	} else if d.Kind == 0 {
		return // tellShelved reports it, with the cause
	}
	switch {
	case d.Refused == "" && d.Kind != merkle.Dir && beneath.Far(d.MTime):
		r.tellPartly(path, "its modification time is before 1678 or after 2261: other machines get the nearest time in that range", "set another time with touch, or leave it: the time on this machine is kept")
		return
	case d.Refused == "":
		r.paths.setRefusal(path, nil)
		return
	}
	var names []string
	remedy := "move the folder to a file system with extended attributes and ACLs, or leave it: peers still receive them"
	for _, name := range refusedNames(d) {
		switch name {
		case folder.RefusedOwner:
			name = "its owner"
			remedy = "create the user and the group on this machine, or leave it: peers still receive the owner"
		case beneath.XattrCapability:
			remedy = "run resonate as root with -keep-owner, or leave it: peers still receive them"
		}
		names = append(names, name)
	}
	r.tellPartly(path, "cannot be set on this machine: "+strings.Join(names, ", "), remedy)
}

// tellOver tells of extended attributes that are too large to be synchronised.
func (r *Replica) tellOver(path string, over []string) {
	if len(over) > 0 {
		cause := fmt.Sprintf("more than %d KiB of extended attributes; not synced: %s", beneath.MaxXattrs>>10, strings.Join(over, ", "))
		r.tellPartly(path, cause, "remove some of them, or leave it: the file itself is synced")
	}
}

// tellPartly reports that a path is synchronised only in part.
func (r *Replica) tellPartly(path, cause, remedy string) {
	if old := r.at(path).refusal; old != nil && old.Cause == cause {
		return
	}
	r.paths.setRefusal(path, &control.Problem{Path: path, Cause: cause, Remedy: remedy, Since: time.Now()})
	r.log.Warn("only partly synced", "path", path, "cause", cause, "remedy", remedy)
}

// tellOtherDevice reports a directory that lies on another device than the folder. Renames cannot cross devices, and
// the same inode number may occur on both.
func (r *Replica) tellOtherDevice(path string) {
	if mounted, err := r.root.IsMount(path); err == nil && !mounted {
		r.problem(path, "a separate btrfs subvolume: its contents are not synced", "share it as a separate folder, or copy it to a plain directory")
		return
	}
	r.problem(path, "another file system is mounted here: its contents are not synced", "share it as a separate folder, or unmount it")
}
