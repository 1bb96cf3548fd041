package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/pkg/fs/safefs"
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
func (sc *scanner) firstListsAfter(t time.Time) bool {
	listed := sc.firstListed.Load()
	return listed == 0 || t.UnixNano() < listed
}

// eventLag is how long a closed file waits for its event if a peer's mount depends on the order of changes. Closes are
// reported apart from the other events, and may be ahead of those of earlier changes.
const eventLag = 250 * time.Millisecond

// scanClosed checks the files that writers have closed. Other events have caused most of them to be read already.
func (sc *scanner) scanClosed() {
	for _, path := range sc.watcher.Closed() {
		sc.unfinished.NoteFinished(path, time.Now())
		info, err := sc.root.Lstat(path)
		switch {
		case err != nil || info.Kind != safefs.File: // events report these
		case sc.unchangedSinceFound(path, info):
			sc.readIfClosed(path)
		case sc.sessions.SendsNotices() && sc.at(path).hashing == nil && !sc.ignores(path, false):
			sc.rest(path, &hashState{info: info}, eventLag)
		default:
			sc.scanWritten(path)
		}
	}
}

// scanWritten scans a path that may have been written to. Coarse times do not show a write. The file is read like any
// other change, unless it is damaged: a program that closes a file need not have written to it.
func (sc *scanner) scanWritten(path string) {
	if sc.tick.IsCoarse() {
		defer sc.evidence.Use(func(string) watcher.Change { return watcher.Content })()
	}
	trigger := changecheck.ByEvent
	if rec := sc.catalog.Record(path); rec != nil && rec.Suspect && !sc.tick.IsCoarse() {
		trigger = changecheck.ByScan
	}
	sc.scanPath(path, trigger)
}

// beingRead reports whether a file is queued or being read, and unchanged since. With coarse times it returns false.
func (sc *scanner) beingRead(path string, info safefs.Info) bool {
	h := sc.at(path).hashing
	return h != nil && h.info == info && !sc.tick.IsCoarse()
}

// unchangedSinceFound reports whether a file is unchanged since it was found. It may still be being read, or wait to be published.
func (sc *scanner) unchangedSinceFound(path string, info safefs.Info) bool {
	c, rec := sc.at(path).change, sc.catalog.Record(path)
	var d index.Disk
	switch {
	case sc.at(path).hashing != nil:
		return sc.beingRead(path, info)
	case c != nil && c.attrs != nil:
		d = c.disk
	case c == nil && rec != nil && !rec.Behind:
		d = rec.Disk()
	}
	return sc.verdict(d, info, changecheck.Evidence{Writes: changecheck.SuspectedIf(sc.tick.IsCoarse())}).SameContentAndMode()
}

// noteOpen notes whether somebody had a file open for writing when it was read.
func (sc *scanner) noteOpen(path string, open bool) {
	sc.paths.note(path, openForWriting, open)
	if sc.catalog.HasRules(path) {
		sc.refreshRules(dirOf(path))
	}
}

// readIfClosed reads a file again if it was read while open for writing, and is closed now.
func (sc *scanner) readIfClosed(path string) {
	if !sc.at(path).is(openForWriting) || sc.at(path).hashing != nil || sc.busyWriting(path) {
		return // a file that is being read is checked afterwards
	}
	sc.paths.unmark(path, openForWriting)
	if info, err := sc.root.Lstat(path); err == nil && info.Kind == safefs.File && !sc.ignores(path, false) {
		sc.hash(path, info, changecheck.ByEvent)
	}
}

// readOnceMore schedules another read of a file that was read in the tick of a coarse clock in which it changed.
func (sc *scanner) readOnceMore(path string, d index.Disk) {
	if !sc.tick.IsCoarse() || !sc.tick.ReadInTick(d) {
		return
	}
	sc.reread.AfterTick(path, time.Unix(0, max(d.CTime, d.Checked)).Add(time.Duration(sc.tick)))
}

// readAgain reads the files whose time has come: see package reread. Those of a tick wait until nothing else is to be
// done. Those of a failed sync wait for the next commit: see rereadSuspects.
func (sc *scanner) readAgain(now time.Time) {
	for path, due := range sc.reread.Due() {
		if wait := due.Sub(now); wait > 0 {
			sc.loop.WakeIn(wait)
			continue
		}
		if sc.backlog.busy(reconcile.Hashing | reconcile.Receiving) {
			sc.loop.WakeIn(quietTime)
			break
		}
		sc.reread.Remove(path, reread.Tick)
		if info, err := sc.root.Lstat(path); err == nil && info.Kind == safefs.File && folder.SameDisk(sc.catalog.CurrentDisk(path), info) {
			sc.hash(path, info, changecheck.ByScan)
		}
	}
	sc.readUnsteady(now)
	if sc.catalog.Scanned() {
		for _, path := range sc.reread.NextBatch(now) {
			sc.markForReading(path)
		}
	}
}

// readAheadOfBacklog has a file read now if it is queued since an unclean boot, because something depends on it.
func (sc *scanner) readAheadOfBacklog(path string) {
	if sc.reread.Has(path, reread.Boot) {
		sc.reread.Remove(path, reread.Boot)
		sc.catalog.CommitLater() // the position
		sc.markForReading(path)
	}
}

// markForReading has the scan read a synced file. Its record says so, and a restart does not skip it.
func (sc *scanner) markForReading(path string) {
	if sc.catalog.Record(path).HoldsSyncedFile() {
		sc.forceRehash(path)
		sc.markChanged(path)
		sc.markForComparison(path)
	}
}

// readAgainNow reads at once the covered files that readOnceMore has noted, for a caller that needs all changes.
func (sc *scanner) readAgainNow(covers func(path string) bool) {
	for path := range sc.reread.Due() {
		if info, err := sc.root.Lstat(path); err == nil && info.Kind == safefs.File && covers(path) {
			sc.hash(path, info, changecheck.ByEvent)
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

// delayUnsteadyRead lets a file rest that changed during a read of length took, if that was long. It reports whether it did.
func (sc *scanner) delayUnsteadyRead(path string, h *hashState, took time.Duration) bool {
	if took < shortRead || !sc.busyWriting(path) {
		return false
	}
	wait := min(restFor*took, longestRest)
	now, err := sc.root.Lstat(path)
	if err == nil && now.Size == h.restedSize {
		wait = restFor * took << min(h.rests, maxDoublings)
	}
	sc.rest(path, &hashState{info: h.info, rests: h.rests + 1, restedSize: now.Size, forPeers: true}, wait)
	if h.rests+1 >= restsToReport {
		sc.problem(path, "it is written continuously, and changes while it is read", "no action is needed: it is sent as soon as it can be read completely")
	}
	return true
}

// rest schedules another read of a file after wait. h becomes its state.
func (sc *scanner) rest(path string, h *hashState, wait time.Duration) {
	h.until, h.trigger = time.Now().Add(wait), changecheck.ByScan // until an event reports it again
	sc.paths.setHashing(path, h)
	sc.paths.mark(path, unsteady)
	sc.loop.WakeIn(wait)
}

// endRest ends the rest of a file, so that it is read in this turn.
func (sc *scanner) endRest(path string) {
	if h := sc.at(path).hashing; h.resting() {
		h.until, h.forPeers = time.Now(), false
		sc.loop.WakeIn(0)
	}
}

// readUnsteady reads the files again whose rest is over.
func (sc *scanner) readUnsteady(now time.Time) {
	for path, p := range sc.paths.with(unsteady) {
		h := p.hashing
		if h.until.After(now) {
			sc.loop.WakeIn(h.until.Sub(now))
			continue
		}
		if h.forPeers && !sc.sessions.HasReceiver() && sc.busyWriting(path) {
			continue
		}
		sc.dropHashing(path)
		sc.hash(path, h.info, changecheck.ByEvent)
		if again := sc.at(path).hashing; again != nil {
			again.rests, again.restedSize = h.rests, h.restedSize
		}
	}
}

// dropHashing forgets that a file is read, or rests. Versions that have waited for that go on.
func (sc *scanner) dropHashing(path string) {
	sc.paths.setHashing(path, nil)
	sc.paths.unmark(path, unsteady)
	sc.resume(path)
}

// resting reports whether a file is left alone for a time.
func (h *hashState) resting() bool { return h != nil && !h.until.IsZero() }

// retryBlocked reads again what could not be read, because no event reports that a writer or a read error has gone. It
// is called every markerInterval. The pauses for a file or directory double, because reading it may take long.
func (sc *scanner) retryBlocked(now time.Time) {
	for _, path := range sc.paths.sorted(troubled) {
		sc.reviewClash(path)
		if sc.at(path).is(badRules) {
			sc.refreshRules(dirOf(path))
		} else if sc.inUse(path) && !sc.at(path).is(inbound) { // a peer's version has its own retries
			sc.markForScan(path)
		} else if sc.unreadable(path) {
			if n := now.Sub(sc.problems.First(path).Since) / markerInterval; n > 0 && n&(n-1) == 0 {
				sc.markForComparison(path)
			}
		}
	}
}
