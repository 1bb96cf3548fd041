package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/watcher"
)

// This file gathers the evidence on whether a file has changed, and keeps the ctimes in the records true.

// verdict compares a stat with what was recorded or found earlier. e has what the caller knows of the file.
func (r *Replica) verdict(was index.Disk, now beneath.Info, e evidence.Evidence) evidence.Verdict {
	return evidence.Compare(was, now, r.completeEvidence(e))
}

// completeEvidence adds to e what holds for all files.
func (r *Replica) completeEvidence(e evidence.Evidence) evidence.Evidence {
	e.Tick, e.Now, e.KeepOwner, e.XattrsSince = r.tick, time.Now().UnixNano(), r.o.KeepOwner, r.metadata.XattrsSince()
	e.Event = e.Event || r.interrupted && !r.catalog.Scanned() // the last run may have left an event unhandled
	return e
}

// noteUnknownName notes when an event may be about another name of a known file.
func (r *Replica) noteUnknownName(path string, info beneath.Info, gone bool) {
	if rec := r.catalog.Record(path); rec != nil && rec.Kind != 0 && rec.Inode == info.Inode {
		return
	}
	h, c := r.at(path).hashing, r.at(path).change
	if r.evidence.MostAt(path) == watcher.Shared || gone && (h != nil && h.info.Links > 1 || c != nil && c.links > 1) {
		r.evidence.UnknownName()
	}
}

// rescanStale rescans the path of a stale change. If the change kept the content, an event reports any write since.
func (r *Replica) rescanStale(c *change) {
	if c.keepBlocks {
		defer r.evidence.UseOwn()()
	}
	r.scanPath(c.path, false)
	if h := r.at(c.path).hashing; c.judged && h != nil && folder.SameDisk(c.disk, h.info) { // as after a new hard link
		r.paths.mark(c.path, approved)
	}
}
