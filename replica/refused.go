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
		r.tellPartly(path, "its date is before 1678, or after 2261: other machines have it cut to that", "give it another date, with touch, or leave it: the date here stays")
		return
	case d.Refused == "":
		r.paths.setRefusal(path, nil)
		return
	}
	var names []string
	remedy := "move the folder to a file system that has extended attributes and ACLs, or leave it: they are kept, and sent on"
	for _, name := range refusedNames(d) {
		switch name {
		case folder.RefusedOwner:
			name = "its owner"
			remedy = "make the user and the group known on this machine, or leave it: the owner is kept, and sent on"
		case beneath.XattrCapability:
			remedy = "run resonate as root with -keep-owner, or leave it: they are kept, and sent on"
		}
		names = append(names, name)
	}
	r.tellPartly(path, "cannot have here: "+strings.Join(names, ", "), remedy)
}

// tellOver tells of extended attributes that are too large to be synchronised.
func (r *Replica) tellOver(path string, over []string) {
	if len(over) > 0 {
		cause := fmt.Sprintf("more than %d KiB of extended attributes: not synchronised are %s", beneath.MaxXattrs>>10, strings.Join(over, ", "))
		r.tellPartly(path, cause, "remove some of them, or leave it: the file itself is synchronised")
	}
}

// tellPartly reports that a path is synchronised only in part.
func (r *Replica) tellPartly(path, cause, remedy string) {
	if old := r.at(path).refusal; old != nil && old.Cause == cause {
		return
	}
	r.paths.setRefusal(path, &control.Problem{Path: path, Cause: cause, Remedy: remedy, Since: time.Now()})
	r.log.Warn("cannot be synchronised in all", "path", path, "cause", cause, "remedy", remedy)
}

// tellOtherDevice reports a directory that lies on another device than the folder. Renames cannot cross devices, and
// the same inode number may occur on both.
func (r *Replica) tellOtherDevice(path string) {
	if mounted, err := r.root.IsMount(path); err == nil && !mounted {
		r.problem(path, "a subvolume of its own (btrfs), and what is in that is not synchronised", "share it as a folder of its own, or copy it to a plain directory")
		return
	}
	r.problem(path, "another file system is mounted here, and what is in that is not synchronised", "share it as a folder of its own, or unmount it")
}
