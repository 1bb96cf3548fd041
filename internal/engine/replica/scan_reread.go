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

// This file reads files again when neither an event nor a stat (scan_path.go) can be trusted to show a write.
//
// Some writes raise no event: those through a memory map, into a mounted image, through a hard link outside the folder,
// or by another client of a network file system. The first two raise one when the file is closed. Walks find the
// others, and resonate wait begins with one. A stat can miss a write too, so these files are read again:
//
//   - A file that was read while it was open for writing, once it is closed. For a memory map, the kernel sets
//     the times when a page is first written to, and not again until it has written that page to disk.
//   - A file that was read in the same tick of a coarse clock in which it changed.
//   - A file that a power loss may have changed: see package reread.
//   - A file that changed during its read.

// firstListsAfter reports whether the first scan has begun to list the folder after t, or has yet to begin. That scan
// then finds all changes from before t.
func (sc *scanner) firstListsAfter(t time.Time) bool {
	listed := sc.firstListed.Load()
	return listed == 0 || t.UnixNano() < listed
}

// eventLag is how long the read of a closed file waits for the file's event, if a peer's mount depends on the order of
// changes. The watcher reports closes separately, so a close can overtake the events of earlier changes.
const eventLag = 250 * time.Millisecond

// scanClosed checks the files that writers have closed since the last call. Most of them have been read already,
// because of other events.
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

// scanWritten scans a file that a writer has closed. With a coarse clock the file is always read, because its times may
// not show a write. Otherwise a file that is known to be damaged gets the trigger ByScan: the program need not have
// written to it, and the damage must not be published as an edit.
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

// beingRead reports whether a file is queued for reading or being read, and still has the stat that it had then. It
// returns false if the disk's timestamps are too coarse to prove that.
func (sc *scanner) beingRead(path string, info safefs.Info) bool {
	h := sc.at(path).hashing
	return h != nil && h.info == info && !sc.tick.IsCoarse()
}

// unchangedSinceFound reports whether info matches the latest that is known of a file: its read in progress, its
// pending change, or its record.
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

// noteOpen records whether a program had a file open for writing when it was read. If it is a rule file, the rules are
// refreshed.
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

// readAgain starts the repeated reads that are due: those that readOnceMore has scheduled, once nothing is being hashed
// or received; the delayed reads of files that kept changing; and the next files to verify after a power loss.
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

// readAheadOfBacklog moves a file to the front of the background reread that follows an unclean boot, because something
// depends on its content now. It does nothing if the file is not waiting for that reread.
func (sc *scanner) readAheadOfBacklog(path string) {
	if sc.reread.Has(path, reread.Boot) {
		sc.reread.Remove(path, reread.Boot)
		sc.catalog.CommitLater() // to store the progress of the reread
		sc.markForReading(path)
	}
}

// markForReading schedules a read of a synced file, even if its stat is unchanged. The request is stored in the record,
// so it survives a restart.
func (sc *scanner) markForReading(path string) {
	if sc.catalog.Record(path).HoldsSyncedFile() {
		sc.forceRehash(path)
		sc.markChanged(path)
		sc.markForComparison(path)
	}
}

// readAgainNow starts the reads that readOnceMore has scheduled for the paths that covers matches, without waiting for
// their time. It serves callers that need all changes now.
func (sc *scanner) readAgainNow(covers func(path string) bool) {
	for path := range sc.reread.Due() {
		if info, err := sc.root.Lstat(path); err == nil && info.Kind == safefs.File && covers(path) {
			sc.hash(path, info, changecheck.ByEvent)
		}
	}
}

// A file that a program writes all the time, such as a download or the disk of a virtual machine, changes during every
// read. So after a long read that has failed in this way, the next one is delayed: the file rests. It keeps its
// hashState, and has the flag unsteady. The rest ends early if an event finds the file without a writer, or if a caller
// waits for it. All other work goes on meanwhile.

const (
	shortRead     = 50 * time.Millisecond  // a read that was shorter than this is repeated without a delay
	restFor       = 3                      // the delay is this many times as long as the read
	longestRest   = 30 * time.Second       // the longest delay for a file whose size changes
	maxDoublings  = 6                      // how often the delay doubles while the file keeps its size
	ruleRest      = 100 * time.Millisecond // the delay for a rule file that may be half saved
	restsToReport = 3                      // after this many delays, the status shows a problem
)

// delayUnsteadyRead delays the next read of a file that has changed while it was read, and reports whether it did. took
// is the duration of that read. There is no delay if the read was short, or if the file has no writer any more.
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

// rest delays the next read of a file by wait. h becomes the file's hashState.
func (sc *scanner) rest(path string, h *hashState, wait time.Duration) {
	h.until, h.trigger = time.Now().Add(wait), changecheck.ByScan // until an event reports it again
	sc.paths.setHashing(path, h)
	sc.paths.mark(path, unsteady)
	sc.loop.WakeIn(wait)
}

// endRest ends the delay of a file's next read, if there is one, so that the file is read at once.
func (sc *scanner) endRest(path string) {
	if h := sc.at(path).hashing; h.resting() {
		h.until, h.forPeers = time.Now(), false
		sc.loop.WakeIn(0)
	}
}

// readUnsteady starts the delayed reads whose time has come, such as those of files that kept changing.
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

// dropHashing removes the hashState of path, and resumes the incoming versions that have waited for its read.
func (sc *scanner) dropHashing(path string) {
	sc.paths.setHashing(path, nil)
	sc.paths.unmark(path, unsteady)
	sc.resume(path)
}

// resting reports whether the file's next read is delayed. h may be nil.
func (h *hashState) resting() bool { return h != nil && !h.until.IsZero() }

// retryBlocked retries the paths that could not be read, because no event reports that a read error has ended or that
// another program has let go of a file. It is called every markerInterval. The interval doubles for an unreadable file
// or directory, because each attempt may take long.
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
