package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/probe"
	"resonate/internal/engine/inspect/check"
	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/problems"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
	"resonate/pkg/sys/kernel"
)

// This file reports problems: the paths that resonate status lists with a cause and a remedy. Each problem has an
// owner, which is the kind of work that failed. A path can have one problem for each owner, so one kind of work does
// not clear the problem of another. A path that is synced except for some attributes gets a weaker report: see
// reportPartial.

// The owners of the problems that this package reports. The packages below it have their own.
const (
	syncOwner    problems.Owner = "sync"    // a path cannot be published or applied
	readOwner    problems.Owner = "read"    // a path cannot be read or listed
	openOwner    problems.Owner = "open"    // a file cannot be read while another program uses it
	roomOwner    problems.Owner = "room"    // a version does not fit on the disk
	meteredOwner problems.Owner = "metered" // a version waits for an unmetered connection
	rulesOwner   problems.Owner = "rules"   // a file of ignore rules cannot be used
	indexOwner   problems.Owner = "index"   // the index cannot be written
	stampsOwner  problems.Owner = "stamps"  // no stamp can be reserved
	historyOwner problems.Owner = "history" // replaced files cannot be moved to the history
	markerOwner  problems.Owner = "marker"  // the folder's marker cannot be written
	clashOwner   problems.Owner = "clash"   // a path collides with an unselected repository or database
)

// problem reports why a path cannot be synced. With an empty cause, it instead clears the problem of the last attempt.
// It then also clears the report of a wait for another node's lock, which the publisher repeats if the change still
// waits.
func (ld *ledger) problem(path, cause, remedy string) {
	switch {
	case cause != "":
		ld.replaceProblem(syncOwner, path, cause, remedy)
	case ld.at(path).is(troubled):
		for _, owner := range attemptOwners {
			ld.problems.Clear(owner, path)
		}
		ld.problems.Clear(publishlock.Owner, path)
	}
}

// attemptOwners are the owners whose problems say why the last attempt to sync a path has failed. They exclude each
// other.
var attemptOwners = [...]problems.Owner{syncOwner, readOwner, openOwner, roomOwner, meteredOwner}

// replaceProblem reports a problem for one of attemptOwners, and clears those of the others.
func (ld *ledger) replaceProblem(owner problems.Owner, path, cause, remedy string) {
	ld.problems.Report(owner, path, cause, remedy)
	ld.clearOtherAttempts(owner, path)
}

func (ld *ledger) clearOtherAttempts(owner problems.Owner, path string) {
	for _, other := range attemptOwners {
		if other != owner {
			ld.problems.Clear(other, path)
		}
	}
}

// reportUnreadable reports that a path cannot be read or listed.
func (ld *ledger) reportUnreadable(path, cause string) {
	ld.replaceProblem(readOwner, path, cause, check.MakeReadable)
}

// unreadable reports whether a path could not be read or listed when last tried.
func (ld *ledger) unreadable(path string) bool { return ld.problems.Of(readOwner, path) != nil }

// inUse reports whether a file could not be read because it was in use.
func (ld *ledger) inUse(path string) bool { return ld.problems.Of(openOwner, path) != nil }

// reportRefused is called when path gets the record d. It reports the attributes that this disk could not store, or
// clears that report. It also updates whether the name counts as unstorable.
func (ld *ledger) reportRefused(path string, d index.Disk) {
	switch offDisk := catalog.RefusesName(d); {
	case offDisk && d.Kind == 0:
		ld.unstorable.Suspect(path) // an earlier run may have found that the disk refuses a name that looks plain
		return                      // reportUnstorable reports it, with the cause
	case !offDisk && ld.at(path).is(unstorableName): // it is on disk now, or deleted
		ld.paths.unmark(path, unstorableName)
		ld.unstorable.Changed()
	}
	if cause, remedy := metadata.Problem(d); cause != "" {
		ld.reportPartial(path, cause, remedy)
	} else {
		ld.paths.setRefusal(path, nil)
	}
}

// reportLargeXattrs reports extended attributes that are too large to sync.
func (ld *ledger) reportLargeXattrs(path string, over []string) {
	if len(over) > 0 {
		cause := fmt.Sprintf("more than %d KiB of extended attributes; not synced: %s", safefs.MaxXattrs>>10, strings.Join(over, ", "))
		ld.reportPartial(path, cause, "remove some of them, or leave it: the file itself is synced")
	}
}

// reportNotInherited reports why path has not got the default ACL of its directory, unless err is nil.
func (ld *ledger) reportNotInherited(path string, err error) {
	if err != nil {
		ld.reportPartial(path, "it cannot get its directory's default ACL: "+err.Error(), "set the ACL with setfacl, or leave it: the file itself is synced")
	}
}

// reportLeftOut reports why a path that is on the disk is not synced. It may be a local link (see noteLocalLink), or a
// directory on another device, which renames cannot reach and whose inode numbers may clash. It may also be a bind
// mount that is gone, or hides synced files.
func (ld *ledger) reportLeftOut(path string, info safefs.Info) {
	if cause, remedy := ld.rules.BindProblem(path); cause != "" {
		ld.problem(path, cause, remedy)
		return
	}
	if info.Kind == safefs.Symlink {
		ld.problem(path, "a link or junction: it is neither synced nor followed on this machine",
			"replace it with a copy of its target, or leave it: everything else still syncs")
		return
	}
	if mounted, err := ld.root.IsMount(path); err == nil && !mounted {
		ld.problem(path, "a separate btrfs subvolume: its contents are not synced", "share it as a separate folder, or copy it to a plain directory")
		return
	}
	ld.problem(path, "another file system is mounted here: its contents are not synced", "share it as a separate folder, or unmount it")
}

// reportUnread reports why a file cannot be read.
func (ld *ledger) reportUnread(path string, err error) {
	switch {
	case errors.Is(err, safefs.ErrInUse):
		ld.replaceProblem(openOwner, path, inuse.Cause+": it cannot be read", inuse.Remedy)
	case errors.Is(err, safefs.ErrCloudOnly): // it is left out by design, and blocks nothing
		ld.problem(path, "its content is only in the cloud, and resonate does not download it",
			`choose "Always keep on this device" for it, or leave it: everything else still syncs`)
	default:
		ld.reportUnreadable(path, "cannot be read: "+err.Error())
	}
}

// reportPartial reports that a path is synced without some of its attributes. The same cause is logged only once.
func (ld *ledger) reportPartial(path, cause, remedy string) {
	if old := ld.at(path).refusal; old != nil && old.Cause == cause {
		return
	}
	ld.paths.setRefusal(path, &control.Problem{Path: path, Cause: cause, Remedy: remedy, Since: time.Now()})
	ld.log.Warn("only partly synced", "path", path, "cause", cause, "remedy", remedy)
}

// remedyFor returns the advice for a file system error.
func remedyFor(err error) string {
	switch {
	case errors.Is(err, errIgnoredInTheWay):
		return "move it out of the way; resonate retries automatically"
	case errkind.Is(err, syscall.ENOTEMPTY):
		return "move the ignored and other unsynced files out of this directory; resonate retries automatically"
	case errors.Is(err, errRulesUnread):
		return "repair the .resonateignore or .gitignore above it; resonate retries automatically"
	case errors.Is(err, folder.ErrNoSymlinks):
		return "replace the link with a copy of its target, or leave it: everything else still syncs"
	case folder.NoRoom(err):
		return "free some space; resonate retries automatically"
	case errors.Is(err, syscall.EPERM): // not EACCES: the directory may well be writable
		return "check whether it belongs to another user in a sticky directory, or is immutable; resonate retries automatically"
	case errors.Is(err, fs.ErrPermission):
		return "make the directory writable for this user; resonate retries automatically"
	case errkind.Is(err, syscall.EROFS):
		return "mount the file system writable; resonate retries automatically"
	case errors.Is(err, kernel.ErrTime):
		return "give the file another date with touch on a machine that has it, or use Linux 5.1 or later here"
	case probe.MayBeName(err):
		return "this file system does not allow the name: rename it on the machine that created it"
	}
	return "resonate retries automatically"
}

// isWaiting reports whether the status shows that an incoming version of path waits for a program to close the file.
func (ld *ledger) isWaiting(path string) bool {
	_, ok := ld.waits.Reported(path)
	return ok
}
