package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

// This file gathers the evidence on whether a file has changed.

// verdict compares a stat with what was recorded or found earlier. e has what the caller knows of the file.
func (sc *scanner) verdict(was index.Disk, now safefs.Info, e changecheck.Evidence) changecheck.Verdict {
	return changecheck.Compare(was, now, sc.completeEvidence(e))
}

// completeEvidence adds to e what holds for all files.
func (sc *scanner) completeEvidence(e changecheck.Evidence) changecheck.Evidence {
	e.Tick, e.Now, e.KeepOwner, e.XattrsSince = sc.tick, time.Now().UnixNano(), sc.o.KeepOwner, sc.metadata.XattrsSince()
	e.Event = e.Event || sc.interrupted && !sc.catalog.Scanned() // the last run may have left an event unhandled
	return e
}

// noteUnknownName notes when an event may be about another name of a known file.
func (sc *scanner) noteUnknownName(path string, info safefs.Info, gone bool) {
	if rec := sc.catalog.Record(path); rec != nil && rec.Kind != 0 && rec.Inode == info.Inode {
		return
	}
	h, c := sc.at(path).hashing, sc.at(path).change
	if sc.evidence.MostAt(path) == watcher.Shared || gone && (h != nil && h.info.Links > 1 || c != nil && c.links > 1) {
		sc.evidence.UnknownName()
	}
}

// rescanStale rescans the path of a stale change. If the change kept the content, an event reports any write since.
func (sc *scanner) rescanStale(c *change) {
	if c.keepBlocks {
		defer sc.evidence.UseOwn()()
	}
	sc.scanPath(c.path, changecheck.ByEvent)
	if h := sc.at(c.path).hashing; c.burstChecked && h != nil && folder.SameDisk(c.disk, h.info) { // as after a new hard link
		sc.paths.mark(c.path, approved)
	}
}
