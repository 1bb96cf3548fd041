package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/replica/internal/core/safety/reread"
	"resonate/watcher"
)

// Some writes raise no event: those through a memory map, into a mounted image, through a hard link outside the folder,
// or by another client of a network file system. The first two raise one when the file is closed. To catch the others,
// and writes before the close, a wait first compares the disk by stat.
//
// Stat misses some writes through a memory map. The kernel sets the times when a page is first written to, and not
// again until it has written that page to disk. So a file that was read while open for writing is read again when it is
// closed.

// firstListsAfter reports whether the first scan has begun to list the folder after t, or has yet to begin.
func (r *Replica) firstListsAfter(t time.Time) bool {
	listed := r.firstListed.Load()
	return listed == 0 || t.UnixNano() < listed
}

// eventLag is how long a closed file waits for its event if a peer's mount depends on the order of changes. Closes are
// reported apart from the other events, and may be ahead of those of earlier changes.
const eventLag = 250 * time.Millisecond

// scanClosed checks the files that writers have closed. Other events have caused most of them to be read already.
func (r *Replica) scanClosed() {
	survey := r.root.Survey()
	defer survey.Close()
	for _, path := range r.watcher.Closed() {
		info, err := survey.Lstat(path)
		switch {
		case err != nil || info.Kind != beneath.File: // events report these
		case r.asFound(path, info):
			r.readIfClosed(path)
		case r.sessions.SendsNotices() && r.at(path).hashing == nil && !r.ignores(path, false):
			r.rest(path, &hashState{info: info}, eventLag)
		default:
			r.scanWritten(path)
		}
	}
}

// scanWritten scans a path that may have been written to. Coarse times do not show a write. The file is read like any
// other change, unless it is damaged: a program that closes a file need not have written to it.
func (r *Replica) scanWritten(path string) {
	if r.tick.IsCoarse() {
		defer r.evidence.Use(func(string) watcher.Change { return watcher.Content })()
	}
	rec := r.catalog.Record(path)
	doubted := rec != nil && rec.Suspect
	r.scanPath(path, doubted && !r.tick.IsCoarse())
}

// beingRead reports whether a file is queued or being read, and unchanged since. With coarse times it returns false.
func (r *Replica) beingRead(path string, info beneath.Info) bool {
	h := r.at(path).hashing
	return h != nil && h.info == info && !r.tick.IsCoarse()
}

// asFound reports whether a file is unchanged since it was found. It may still be being read, or wait to be published.
func (r *Replica) asFound(path string, info beneath.Info) bool {
	c, rec := r.at(path).change, r.catalog.Record(path)
	var d index.Disk
	switch {
	case r.at(path).hashing != nil:
		return r.beingRead(path, info)
	case c != nil && c.attrs != nil:
		d = c.disk
	case c == nil && rec != nil && !rec.Behind:
		d = rec.Disk()
	}
	return r.verdict(d, info, evidence.Evidence{Writes: evidence.SuspectedIf(r.tick.IsCoarse())}).SameContentAndMode()
}

// noteOpen notes whether somebody had a file open for writing when it was read.
func (r *Replica) noteOpen(path string, open bool) {
	r.paths.note(path, openForWriting, open)
	if r.catalog.HasRules(path) {
		r.refreshRules(dirOf(path))
	}
}

// readIfClosed reads a file again if it was read while open for writing, and is closed now.
func (r *Replica) readIfClosed(path string) {
	if !r.at(path).is(openForWriting) || r.at(path).hashing != nil || r.busyWriting(path) {
		return // a file that is being read is checked afterwards
	}
	r.paths.unmark(path, openForWriting)
	if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && !r.ignores(path, false) {
		r.hash(path, info, false)
	}
}

// readOnceMore schedules another read of a file that was read in the tick of a coarse clock in which it changed.
func (r *Replica) readOnceMore(path string, d index.Disk) {
	if !r.tick.IsCoarse() || !r.tick.ReadInTick(d) {
		return
	}
	r.reread.AfterTick(path, time.Unix(0, max(d.CTime, d.Checked)).Add(time.Duration(r.tick)))
}

// readAgain reads the files whose time has come: see package reread. Those of a tick wait until nothing else is to be
// done. Those of a failed sync wait for the next commit: see readDoubted.
func (r *Replica) readAgain(now time.Time) {
	for path, due := range r.reread.Due() {
		if wait := due.Sub(now); wait > 0 {
			r.loop.WakeIn(wait)
			continue
		}
		if r.busy(reconcile.Hashing | reconcile.Receiving) {
			r.loop.WakeIn(quietTime)
			break
		}
		r.reread.Remove(path, reread.Tick)
		if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && folder.SameDisk(r.catalog.CurrentDisk(path), info) {
			r.hash(path, info, true)
		}
	}
	r.readUnsteady(now)
	if r.catalog.Scanned() {
		for _, path := range r.reread.Tend(now) {
			r.markForReading(path)
		}
	}
}

// readAheadOfBacklog has a file read now if it is queued since an unclean boot, because something depends on it.
func (r *Replica) readAheadOfBacklog(path string) {
	if r.reread.Has(path, reread.Boot) {
		r.reread.Remove(path, reread.Boot)
		r.catalog.CommitLater() // the position
		r.markForReading(path)
	}
}

// markForReading has the scan read a synced file. Its record says so, and a restart does not skip it.
func (r *Replica) markForReading(path string) {
	if r.catalog.Record(path).HoldsSyncedFile() {
		r.doubtContent(path)
		r.markChanged(path)
		r.markForComparison(path)
	}
}

// readAgainNow reads at once the covered files that readOnceMore has noted, for a caller that needs all changes.
func (r *Replica) readAgainNow(covers func(path string) bool) {
	for path := range r.reread.Due() {
		if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && covers(path) {
			r.hash(path, info, false)
		}
	}
}

// A file that a program writes all the time, such as a download or the disk of a virtual machine, changes during every
// read. After a long read such a file rests, and keeps its hashState. The node reads it again later, or as soon as an
// event finds it without a writer, or a caller waits for it. All other work goes on meanwhile.

const (
	shortRead     = 50 * time.Millisecond  // after which a file is read again at once
	restFor       = 3                      // times as long as the read took
	longestRest   = 30 * time.Second       // of a file that grows
	maxDoublings  = 6                      // of the rest of any other
	ruleRest      = 100 * time.Millisecond // of a rule file that may not be completely saved
	restsToReport = 3                      // after this many, the status shows a problem
)

// letRest lets a file rest that changed during a read of length took, if that was long. It reports whether it did.
func (r *Replica) letRest(path string, h *hashState, took time.Duration) bool {
	if took < shortRead || !r.busyWriting(path) {
		return false
	}
	wait := min(restFor*took, longestRest)
	now, err := r.root.Lstat(path)
	if err == nil && now.Size == h.restedSize {
		wait = restFor * took << min(h.rests, maxDoublings)
	}
	r.rest(path, &hashState{info: h.info, rests: h.rests + 1, restedSize: now.Size, forPeers: true}, wait)
	if h.rests+1 >= restsToReport {
		r.problem(path, "it is written continuously, and changes while it is read", "no action is needed: it is sent as soon as it can be read completely")
	}
	return true
}

// rest schedules another read of a file after wait. h becomes its state.
func (r *Replica) rest(path string, h *hashState, wait time.Duration) {
	h.until = time.Now().Add(wait)
	r.paths.setHashing(path, h)
	r.paths.mark(path, unsteady)
	r.loop.WakeIn(wait)
}

// endRest ends the rest of a file, so that it is read in this turn.
func (r *Replica) endRest(path string) {
	if h := r.at(path).hashing; h.resting() {
		h.until, h.forPeers = time.Now(), false
		r.loop.WakeIn(0)
	}
}

// readUnsteady reads the files again whose rest is over.
func (r *Replica) readUnsteady(now time.Time) {
	for path, p := range r.paths.with(unsteady) {
		h := p.hashing
		if h.until.After(now) {
			r.loop.WakeIn(h.until.Sub(now))
			continue
		}
		if h.forPeers && !r.sessions.HasReceiver() && r.busyWriting(path) {
			continue
		}
		r.dropHashing(path)
		r.hash(path, h.info, false)
		again := r.at(path).hashing
		again.rests, again.restedSize = h.rests, h.restedSize
	}
}

// dropHashing forgets that a file is read, or rests. Versions that have waited for that go on.
func (r *Replica) dropHashing(path string) {
	r.paths.setHashing(path, nil)
	r.paths.unmark(path, unsteady)
	r.resume(path)
}

// resting reports whether a file is left alone for a time.
func (h *hashState) resting() bool { return h != nil && !h.until.IsZero() }

// retryBlocked reads again what could not be read, because no event reports that a writer or a read error has gone. It
// is called every markerInterval. The pauses for a file or directory double, because reading it may take long.
func (r *Replica) retryBlocked(now time.Time) {
	for _, path := range r.paths.sorted(troubled) {
		r.reviewClash(path)
		if r.at(path).is(badRules) {
			r.refreshRules(dirOf(path))
		} else if r.inUse(path) && !r.at(path).is(inbound) { // a peer's version has its own retries
			r.markForScan(path)
		} else if r.unreadable(path) {
			if n := now.Sub(r.problems.First(path).Since) / markerInterval; n > 0 && n&(n-1) == 0 {
				r.markForComparison(path)
			}
		}
	}
}
