package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// attributesDiffer reports whether an otherwise unchanged path has other attributes than its record. It updates attrs
// and disk, which begin as the synced and the recorded values. Attributes that this user may not read count as
// unchanged.
func (sc *scanner) attributesDiffer(path string, info safefs.Info, trigger changecheck.Trigger, attrs *merkle.Attributes, disk *index.Disk) bool {
	if !sc.completeEvidence(changecheck.Evidence{Event: trigger == changecheck.ByEvent}).AttributesStale(*disk, info) {
		return false
	}
	a, err := sc.folder.AttributesAt(path)
	if err != nil {
		sc.log.Debug("attributes cannot be read", "path", path, "cause", err)
		// an entry without an owner would match any owner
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

// noteScanned notes that path was found as recorded. It saves the record after a scan, or the next start would read the
// attributes again. It also saves a file's new ctime, or the next start would read the content again.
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

// attributesAsRecorded reports whether the attributes at path are as recorded, mode and times aside.
func (sc *scanner) attributesAsRecorded(path string, info safefs.Info) bool {
	disk := sc.catalog.CurrentDisk(path)
	var attrs merkle.Attributes
	return disk.Kind == 0 || !sc.attributesDiffer(path, info, changecheck.ByScan, &attrs, &disk)
}
