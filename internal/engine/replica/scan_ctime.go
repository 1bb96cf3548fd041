package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

// This file gathers the evidence with which package changecheck decides whether a scanned file (scan_path.go) must be
// read.

// verdict reports how a file may have changed, by comparing its present stat, now, with was, which is its record or an
// earlier stat. e has what the caller knows about this one file, such as whether an event has reported it.
func (sc *scanner) verdict(was index.Disk, now safefs.Info, e changecheck.Evidence) changecheck.Verdict {
	return changecheck.Compare(was, now, sc.completeEvidence(e))
}

// completeEvidence adds to e the facts that are the same for all files, such as the clock's resolution.
func (sc *scanner) completeEvidence(e changecheck.Evidence) changecheck.Evidence {
	e.Tick, e.Now, e.KeepOwner, e.XattrsSince = sc.tick, time.Now().UnixNano(), sc.o.KeepOwner, sc.metadata.XattrsSince()
	e.Event = e.Event || sc.interrupted && !sc.catalog.Scanned() // the last run may have left an event unhandled
	return e
}

// noteUnknownName checks whether an event at path, which is not recorded with this inode, may be about a hard link to
// another file. A write through that link raises no event for the file's known names, so a walk of the whole folder is
// then scheduled.
func (sc *scanner) noteUnknownName(path string, info safefs.Info, gone bool) {
	if rec := sc.catalog.Record(path); rec != nil && rec.Kind != 0 && rec.Inode == info.Inode {
		return
	}
	h, c := sc.at(path).hashing, sc.at(path).change
	if sc.evidence.MostAt(path) == watcher.Shared || gone && (h != nil && h.info.Links > 1 || c != nil && c.links > 1) {
		sc.evidence.UnknownName()
	}
}

// rescanStale scans the path of c again, because the file has changed since c was found. If c changed only metadata,
// the file need not be read, because any write since then raises its own event.
func (sc *scanner) rescanStale(c *change) {
	if c.keepBlocks {
		defer sc.evidence.UseOwn()()
	}
	sc.scanPath(c.path, changecheck.ByEvent)
	if h := sc.at(c.path).hashing; c.burstChecked && h != nil && folder.SameDisk(c.disk, h.info) { // as after a new hard link
		sc.paths.mark(c.path, approved)
	}
}
