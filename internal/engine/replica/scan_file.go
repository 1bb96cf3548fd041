package replica

import (
	"cmp"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file has the last step of a scan (scan_path.go): it compares a file, directory or symlink with its record.

// foundFile compares a regular file with its record. It starts a read if the content may have changed, and creates a
// change at once if only the metadata or the hard links have.
func (sc *scanner) foundFile(path string, info safefs.Info, trigger changecheck.Trigger) {
	p := sc.at(path)
	if h := p.held; h.staysHeld() && h.attrs != nil {
		reported := trigger == changecheck.ByEvent
		if sc.verdict(h.disk, info, changecheck.Evidence{Writes: changecheck.SuspectedIf(reported), Event: reported}) == changecheck.Same {
			return
		}
	}
	if trigger == changecheck.ByScan && sc.beingRead(path, info) {
		return
	}
	disk := sc.catalog.LastDisk(path)
	v := sc.verdict(disk, info, changecheck.Evidence{Writes: sc.evidence.WritesAt(path, disk.CTime, trigger), Unwatched: !sc.catalog.Scanned()})
	unrecorded := p.hashing != nil || p.change != nil && !p.change.keepBlocks // a read is newer than the record
	// An ordinary edit is handed to a worker here. The rest of the function is for a file whose content is unchanged.
	if !v.SameContent() || unrecorded || sc.reread.Has(path, reread.Tick) && !sc.evidence.InUse() {
		sc.hash(path, info, trigger)
		return
	}
	disk.CTime = info.CTime // Checked stays as it is, because a write event may still be on its way
	var attrs merkle.Attributes
	e := sc.tree.Get(path)
	if e.Live() {
		attrs = e.Attributes
	}
	differ := sc.attributesDiffer(path, info, trigger, &attrs, &disk)
	newLink := info.Links > 1 && e.Live() && e.Link.IsZero()
	switch {
	case !differ && v != changecheck.OtherMode && !newLink:
		sc.noteScanned(path, disk, trigger)
		sc.unchanged(path)
	case !e.Live() || e.Kind != merkle.File:
		sc.hash(path, info, trigger)
	case sc.modeChanged(path, info):
		sc.scanPath(path, trigger)
	default:
		attrs.Mode, disk.Mode = info.Mode, info.Mode
		sc.changed(&change{path: path, attrs: &attrs, disk: disk, ctime: info.CTime, trigger: trigger, keepBlocks: true, links: info.Links})
	}
}

// foundDirOrSymlink compares a directory or symlink with its record, and creates a change if they differ. attrs has
// what the stat and the link's target show.
func (sc *scanner) foundDirOrSymlink(path string, attrs merkle.Attributes, info safefs.Info, trigger changecheck.Trigger) {
	rec := sc.catalog.Record(path)
	disk := folder.DiskOf(info)
	same := rec != nil && folder.SameDisk(rec.Disk(), info)
	if e := sc.tree.Get(path); same && attrs.Kind == merkle.Symlink && e.Live() {
		same = e.Target == attrs.Target
	}
	if same {
		disk = rec.Disk()
		disk.CTime = info.CTime
	}
	differ := sc.attributesDiffer(path, info, trigger, &attrs, &disk)
	sc.noteLaterDir(path, info, trigger)
	switch {
	case same && !differ:
		sc.noteScanned(path, disk, trigger)
		sc.unchanged(path)
		return
	case rec != nil && attrs.Kind == merkle.Dir && rec.Disk().Kind == merkle.Dir && rec.Disk().Mode == info.Mode &&
		disk.XattrHash == rec.Disk().XattrHash && disk.Owner == rec.Disk().Owner:
		disk.Refused = rec.Disk().Refused
		sc.setDisk(path, disk, nil) // a new directory of the same name: its contents are scanned separately
		sc.unchanged(path)
		return
	}
	if sc.modeChanged(path, info) {
		sc.scanPath(path, trigger)
		return
	}
	sc.changed(&change{path: path, attrs: &attrs, disk: disk, trigger: trigger})
}

// modeChanged reports whether the mode of path has changed since the stat info. The caller must then start over,
// because an ACL that it has read meanwhile belongs to the new mode.
func (sc *scanner) modeChanged(path string, info safefs.Info) bool {
	now, err := sc.root.Lstat(path)
	return err == nil && now.Mode != info.Mode
}

// unchanged is called when path matches its record. It drops the path's pending or held change, and lets its incoming
// versions continue.
func (sc *scanner) unchanged(path string) {
	sc.paths.setChange(path, nil)
	sc.clearSuspect(path)
	sc.dropHold(path)
	unlisted := sc.unreadable(path) && sc.catalog.CurrentDisk(path).Kind == merkle.Dir // only a listing ends that problem
	if !sc.at(path).is(keptNonEmpty) && !unlisted {
		sc.problem(path, "", "")
	}
	sc.resume(path)
}

// isAsFound reports whether the disk still shows the change c, so that c can be published. Events cannot be relied on
// for that: a deleted directory raises only one event, which does not lead to the unpublished new files in it.
func (sc *scanner) isAsFound(c *change, lost lostDirs) bool {
	if c.attrs == nil && lost.above(c.path) != "" {
		return true
	}
	info, err := sc.root.Lstat(c.path)
	switch {
	case c.cause == reconcile.LockedMerge, c.cause == reconcile.Implied: // the rebase of a locked merge checks that itself
		return true
	case c.attrs == nil:
		// Special files and ignored paths are not synced.
		return folder.Absent(err) || err == nil && (folder.KindOf(info.Kind) == 0 || sc.ignores(c.path, info.Kind == safefs.Dir))
	}
	// A peer's version of another name of the file may have changed its attributes.
	found := c.disk
	found.CTime = cmp.Or(c.ctime, info.CTime)
	return err == nil && sc.verdict(found, info, changecheck.Evidence{}).SameContentAndMode()
}
