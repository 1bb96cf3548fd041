// Package ctimecheck finds the differences that no program can have made. A pool such as mergerfs shows them when one
// of its disks is replaced, or returns with old files.
//
// Whatever changes a file advances its ctime, and whatever removes one advances the ctime of its directory. That ctime
// is the witness of the change. A directory that was renamed into place is the witness for all below it.
//
// A directory that has changed for another reason is a false witness, so package capacity is needed as well.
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

	// Scanned is index.Meta.Scanned: the records have all changes from before then.
	Scanned int64
	listed  int64 // takes its place when the findings of the last scan are settled; 0: it has
}

// ScanEnded notes a scan of the whole folder. latest is the greatest ctime that it has seen. The earlier of the two
// times counts, because the clock of a file server may be behind.
func (g *Guard) ScanEnded(begun time.Time, latest int64) {
	if root, err := g.Lstat("."); err == nil {
		latest = max(latest, root.CTime)
	}
	g.listed = min(begun.Add(-fsclock.Fine).UnixNano(), latest+1)
}

// Settled notes that all that was found is published or held.
func (g *Guard) Settled() { g.Scanned, g.listed = cmp.Or(g.listed, g.Scanned), 0 }

// unflushed is how long before the last commit a write may have been made that a loss of power has undone.
const unflushed = int64(time.Minute)

// Lacks reports whether the difference between a path and its record has no witness. found is zero if it is missing.
func (g *Guard) Lacks(path string, found index.Disk) bool {
	was := g.Recorded(path)
	isOlder := found.CTime < was.CTime && (found.Kind != merkle.Dir || was.Kind != merkle.Dir)
	wasOnDisk := was.Kind != 0 && (was.CTime > 0 || was.Checked > 0) // a lazy node also records a file in order to delete it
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
