// Package ctimecheck finds the differences between the disk and the records that no program can have made. A pool such
// as mergerfs shows them when one of its disks is replaced, or returns with old files. Package triage holds them for
// approval.
//
// Whatever changes a file advances its ctime, and whatever removes one advances the ctime of its directory. So a real
// change leaves a new ctime as evidence. A directory that was renamed into place is evidence for all below it.
//
// A directory may also have changed for an unrelated reason, which hides a missing file from this check. So package
// capacity is needed as well.
package ctimecheck

import (
	"cmp"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A Guard judges differences by their ctimes. It belongs to a replica's loop. Times are in nanoseconds since 1970.
type Guard struct {
	Lstat    func(path string) (safefs.Info, error)
	Recorded func(path string) index.Disk
	// Trusted reports whether the disk has exact ctimes, all from one clock.
	Trusted func() bool
	// Crash returns the last loss of power while its effects are unclear, or nil.
	Crash func() *index.Crash

	// Scanned is index.Meta.Scanned: all changes from before this time are in the records.
	Scanned int64
	listed  int64 // the next value of Scanned, which Settled applies; 0 if there is none
}

// ScanEnded records a scan of the whole folder that began at begun. latest is the greatest ctime that it has seen. The
// earlier of the two becomes the next Scanned, because the clock of a file server may be behind.
func (g *Guard) ScanEnded(begun time.Time, latest int64) {
	if root, err := g.Lstat("."); err == nil {
		latest = max(latest, root.CTime)
	}
	g.listed = min(begun.Add(-fsclock.Fine).UnixNano(), latest+1)
}

// Settled advances Scanned. Call it when all that the last scan has found is published or held.
func (g *Guard) Settled() { g.Scanned, g.listed = cmp.Or(g.listed, g.Scanned), 0 }

// unflushed is the assumed delay of the disk's write-back. A power loss may undo a write that was made up to this long
// before the last commit.
const unflushed = int64(time.Minute)

// Lacks reports whether a path is missing, or older than its record, without a ctime as evidence of a change. found is
// zero if the path is missing. It returns false where ctimes prove nothing: after the clock went back, or for a write
// that a power loss may have undone.
func (g *Guard) Lacks(path string, found index.Disk) bool {
	was := g.Recorded(path)
	isOlder := found.CTime < was.CTime && (found.Kind != merkle.Dir || was.Kind != merkle.Dir)
	wasOnDisk := was.Kind != 0 && (was.CTime > 0 || was.Checked > 0) // on-demand mode records a file to delete it
	if !wasOnDisk || found.Kind != 0 && !isOlder || !g.Trusted() {
		return false
	}
	lastSeen := max(g.Scanned, min(was.CTime, was.Checked)) // the ctime alone may be that of the file under a new name
	clockWentBack := max(g.Scanned, was.CTime) > time.Now().UnixNano()
	if crash := g.Crash(); clockWentBack || crash != nil && was.CTime > crash.Committed-unflushed {
		return false
	}
	return !g.hasEvidenceAbove(path, lastSeen, found.Kind == 0)
}

// hasEvidenceAbove reports whether a directory above path was put in place since a time. For a missing path, any change
// of the nearest directory counts too, and so does one that cannot be examined.
func (g *Guard) hasEvidenceAbove(path string, since int64, missing bool) bool {
	for dir := path; dir != ""; {
		dir, _ = merkle.SplitPath(dir)
		info, err := g.Lstat(cmp.Or(dir, "."))
		if folder.Absent(err) {
			continue
		}
		was := g.Recorded(dir)
		isAnother := dir != "" && (was.Inode != info.Inode || was.Checked > since) // the scan may have recorded it first
		if err != nil || info.CTime >= since && (missing || isAnother) {
			return true
		}
		missing = false
	}
	return false
}
