package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file compares a path's extended attributes and owner with its record, as a part of its scan (scan_path.go). They
// cost extra system calls, so they are read only if the stat or an event shows that they may have changed.

// attributesDiffer reports whether the extended attributes or the owner of path differ from those in disk. If it reads
// them, it stores them in attrs and disk. Attributes that cannot be read count as unchanged.
func (sc *scanner) attributesDiffer(path string, info safefs.Info, trigger changecheck.Trigger, attrs *merkle.Attributes, disk *index.Disk) bool {
	if !sc.completeEvidence(changecheck.Evidence{Event: trigger == changecheck.ByEvent}).AttributesStale(*disk, info) {
		return false
	}
	a, err := sc.folder.AttributesAt(path)
	if err != nil {
		sc.log.Debug("attributes cannot be read", "path", path, "cause", err)
		// Take the owner from the stat, because an entry without an owner would match any owner.
		attrs.Owner, disk.Owner = sc.folder.OwnerName(info), sc.folder.OwnerOnDisk(info)
		if mine := sc.tree.Get(path); mine.Live() && mine.Kind == attrs.Kind {
			attrs.Xattrs, attrs.Owner = mine.Xattrs, mine.Owner
			*disk = folder.WithAttributes(*disk, sc.catalog.CurrentDisk(path))
		}
		return false
	}
	before := *disk
	sc.reportLargeXattrs(path, a.Over)
	a.On(disk)
	attrs.Xattrs, attrs.Owner = a.Xattrs, a.Name
	return disk.XattrHash != before.XattrHash || disk.Owner != before.Owner
}

// noteScanned updates the ctime in the record of an unchanged path, and the time at which its attributes were read. It
// schedules a commit if the next start would otherwise read the attributes or the content again.
func (sc *scanner) noteScanned(path string, disk index.Disk, trigger changecheck.Trigger) {
	rec := sc.catalog.Record(path)
	if rec == nil || rec.Looked == disk.ReadAt && rec.CTime == disk.CTime {
		return
	}
	write := trigger == changecheck.ByScan || rec.CTime != disk.CTime && rec.Kind != merkle.Dir
	rec.Looked, rec.CTime = disk.ReadAt, disk.CTime
	if write {
		sc.catalog.MarkDirty(path)
		sc.catalog.CommitLater()
	}
}

// attributesAsRecorded reports whether the extended attributes and the owner of path match its record, or it has none.
func (sc *scanner) attributesAsRecorded(path string, info safefs.Info) bool {
	disk := sc.catalog.CurrentDisk(path)
	var attrs merkle.Attributes
	return disk.Kind == 0 || !sc.attributesDiffer(path, info, changecheck.ByScan, &attrs, &disk)
}
