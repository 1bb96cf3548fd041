package replica

import (
	"fmt"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/index"
	"resonate/replica/internal/metadata"
)

// reportRefused reports once which attributes of a path this disk cannot store, or clears that report.
func (r *Replica) reportRefused(path string, d index.Disk) {
	if !metadata.IsShelved(d) {
		r.clearShelved(path)
	} else if d.Kind == 0 {
		return // reportShelved reports it, with the cause
	}
	if cause, remedy := metadata.Problem(d); cause != "" {
		r.reportPartial(path, cause, remedy)
	} else {
		r.paths.setRefusal(path, nil)
	}
}

// reportLargeXattrs reports extended attributes that are too large to sync.
func (r *Replica) reportLargeXattrs(path string, over []string) {
	if len(over) > 0 {
		cause := fmt.Sprintf("more than %d KiB of extended attributes; not synced: %s", beneath.MaxXattrs>>10, strings.Join(over, ", "))
		r.reportPartial(path, cause, "remove some of them, or leave it: the file itself is synced")
	}
}

// reportPartial reports that a path is synced only in part.
func (r *Replica) reportPartial(path, cause, remedy string) {
	if old := r.at(path).refusal; old != nil && old.Cause == cause {
		return
	}
	r.paths.setRefusal(path, &control.Problem{Path: path, Cause: cause, Remedy: remedy, Since: time.Now()})
	r.log.Warn("only partly synced", "path", path, "cause", cause, "remedy", remedy)
}

// reportOtherDevice reports a directory on another device: renames cannot reach it, and its inode numbers may clash.
func (r *Replica) reportOtherDevice(path string) {
	if mounted, err := r.root.IsMount(path); err == nil && !mounted {
		r.problem(path, "a separate btrfs subvolume: its contents are not synced", "share it as a separate folder, or copy it to a plain directory")
		return
	}
	r.problem(path, "another file system is mounted here: its contents are not synced", "share it as a separate folder, or unmount it")
}
