package transfer

import (
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// On btrfs and XFS two files can share blocks. There the new version of a large file shares all unmoved blocks with the
// old one. So a small edit costs the receiver and its history little time and disk space. The shared bytes are not
// read. Instead, the old file must have a trusted record, and still match it after the clone, including its ctime.

const (
	minCloned = 1 << 20  // bytes; a smaller file is copied
	cloneUnit = 64 << 10 // the largest block size of those file systems
)

// cloneOld clones the unmoved blocks of the old version into the new temporary file of a job, and marks them in have.
// Blocks at the edges of a cloned range are copied like any others.
func (r *Receiver) cloneOld(j *Job, have []bool) error {
	own := &j.long.own
	if own.Old == nil || j.Entry.Size < minCloned || own.Base.Root() != own.Old.Content {
		return nil
	}
	old, err := r.o.Folder.Root.OpenFile(j.Path)
	if err != nil {
		return nil // its blocks are fetched
	}
	defer old.Close()
	var shared []merkle.Span
	for _, s := range j.Blocks.Unmoved(own.Base) {
		s.Start, s.End = (s.Start+cloneUnit-1)/cloneUnit*cloneUnit, s.End/cloneUnit*cloneUnit
		if s.Start >= s.End {
			continue
		}
		if !safefs.CloneRange(j.file, old, s.Start, s.End-s.Start) {
			break // the ranges cloned so far are valid
		}
		shared = append(shared, s)
	}
	if info, err := r.o.Folder.Fstat(old); err != nil || !own.Old.Is(info) {
		return j.file.Truncate(0)
	}
	copy(have, folder.BlocksWithin(j.Blocks, shared))
	return nil
}

// A KnownFile is a file whose content is known from its record, without reading it.
type KnownFile struct {
	Disk    index.Disk
	Content merkle.Hash
}

// Is reports whether info describes that file, unchanged since it was recorded.
func (k *KnownFile) Is(info safefs.Info) bool {
	return folder.SameDisk(k.Disk, info) && k.Disk.CTime == info.CTime
}

// planPatch returns a patch that builds the job's version from the spare in the history, or nil. have marks the blocks
// that the job has already: most of them, if they were cloned.
func (r *Receiver) planPatch(j *Job, have []bool) *historydir.Patch {
	own := &j.long.own
	if !own.Patches || j.isBeside() || own.Old == nil || j.missing(nil, have) < j.Entry.Size/2 || own.Base.Root() != own.Old.Content {
		return nil
	}
	return r.o.History.PlanPatch(r.ctx, j.Path, own.Old.Disk, own.Base, j.Blocks)
}
