package replica

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Events do not reveal every change: the daemon may have been stopped, the kernel may drop events, and some writes
// raise none. A scan finds the rest. It walks a directory tree, and compares the stat of each path with its record.
//
// The walk runs in its own goroutine, and posts batches of listings to the loop, which compares them. A listing may be
// out of date by then. So a difference is only a hint: the loop examines that path again (scan_path.go), and never
// publishes a deletion because of a listing alone. Only one scan runs at a time, and further requests are queued.
//
// The first scan has to recognize the renames that were made while the daemon was stopped. A file looks new unless its
// old name is already known to be missing. So the first scan has three passes:
//
//   1. It lists the recorded directories, and handles only the missing paths.
//   2. It examines the paths in them that differ from their records.
//   3. It lists the new directories.

// scanBatch is how many entries a scan hands to the loop at a time.
const scanBatch = 1024

// DefaultScanInterval is the default time between periodic scans of the whole folder. They are needed because writes
// through a memory map, through another hard link, or below a mount point raise no event.
const DefaultScanInterval = 10 * time.Minute

// scanRest is the pause between scans of directories that raise no events, as a multiple of the last scan's duration.
// On a large folder or a slow network file system, a scan every few seconds would never end.
const scanRest = 20

// restFromScans returns the minimum pause before the next scan of the directories that raise no events.
func (sc *scanner) restFromScans() time.Duration { return scanRest * time.Duration(sc.scanTook.Load()) }

// A name that is written to and removed before this node can stat it may have been a hard link to a synced file. Only a
// scan of the whole folder finds that file, so one starts after linkScanDelay. Temporary files raise the same events
// all the time, so the pause before such a scan is at least linkScanRest times the duration of the last full scan.
const (
	linkScanDelay = 250 * time.Millisecond
	linkScanRest  = 200
)

// rescanWhenDue starts a scan of the whole folder if the scan interval has passed, or if a vanished name may have been
// a hard link (see linkScanDelay).
func (sc *scanner) rescanWhenDue(now time.Time) {
	if !sc.catalog.Scanned() || sc.scans > 0 || sc.events.Deferred() {
		return
	}
	wait := cmp.Or(sc.o.ScanInterval, DefaultScanInterval) - now.Sub(sc.lastScan)
	if sc.o.ScanInterval < 0 {
		wait = math.MaxInt64
	}
	if since, ok := sc.evidence.UnknownNameSince(); ok {
		wait = min(wait, max(linkScanDelay-now.Sub(since), linkScanRest*sc.lastScanTook-now.Sub(sc.lastScan)))
		sc.loop.WakeIn(max(wait, 0))
	}
	if wait <= 0 {
		sc.startScan("", false)
	}
}

// A listing has the entries of one directory, with their stats, as they were when a scan read them.
type listing struct {
	dir       string
	entries   []safefs.Stat
	unwatched bool // events of its files may be missing
}

// startScan starts a scan of everything below dir, or queues it if another scan is running. first is true only for the
// first scan of a run, which covers the whole folder.
func (sc *scanner) startScan(dir string, first bool) {
	if sc.scans > 0 {
		sc.rescan[dir] = true
		return
	}
	sc.scans++
	sc.evidence.ScanBegins(dir)
	if dir == "" {
		sc.capacity.ScanBegins()
		sc.displaced.CheckAll()
	}
	sc.readAgainNow(folder.Below(dir))
	begun := time.Now()
	s := &scan{sc: sc, queued: make(chan struct{}, 1)}
	if first {
		s.known = sc.recordedDirs()
	}
	sc.loop.Go(func() { s.run(dir, first, begun) })
}

// scanUnreported starts a scan of a directory whose changes have raised no events.
func (sc *scanner) scanUnreported(dir string) {
	sc.evidence.MissingBelow(dir)
	sc.startScan(dir, false)
}

// inFirstScan reports whether the first scan has begun, and has not ended.
func (sc *scanner) inFirstScan() bool { return sc.scans > 0 && !sc.catalog.Scanned() }

// run walks dir, and posts the listings and the end of the scan to the loop. It runs in the scan's goroutine.
func (s *scan) run(dir string, first bool, begun time.Time) {
	sc := s.sc
	if first {
		// The walk waits until all directories are watched. A change between the listing of a directory and the start
		// of its watch would otherwise be missed.
		select {
		case <-sc.watcher.Ready():
		case <-sc.ctx.Done():
			return
		}
		sc.firstListed.Store(time.Now().UnixNano())
	}
	s.dir(dir)
	s.send()
	if first {
		s.runLaterPasses()
	}
	sc.loop.Post(func() {
		if sc.scanEnded(dir, first, begun); dir == "" && sc.ctx.Err() == nil {
			sc.ctimeCheck.ScanEnded(begun, s.latest)
		}
	})
}

// scanEnded runs on the loop after all listings of a scan have been compared. It does the work that has waited for the
// scan, and starts the next queued one.
func (sc *scanner) scanEnded(dir string, first bool, begun time.Time) {
	sc.scans--
	sc.scansEnded++
	sc.catalog.ScanEnded(dir)
	if !first {
		sc.scanTook.Store(int64(time.Since(begun)))
	}
	if dir == "" {
		sc.lastScan, sc.lastScanTook = time.Now(), time.Since(begun)
		sc.evidence.FullScanEnded()
		sc.retryLeftBehind()
		if sc.ctx.Err() == nil { // a cancelled scan is incomplete
			if sc.rules.Prune(); sc.rules.Settle(sc.forRules) {
				sc.rulesChanged("")
			}
		}
		sc.saveRules()
	}
	sc.scanHeld(dir)
	if first {
		sc.expandAll(func(d *goneDir) bool { return d.newName == "" })
		sc.firstScanListed()
		// The changes that were found so far are judged now, because other rules apply to those of the first scan.
		sc.onFirstScanListed()
		if sc.unclean || sc.judgesBackup() || sc.review.Open() || sc.paths.count(beingRead) > 0 {
			sc.retryAll() // incoming versions have waited for this scan
		}
		sc.catalog.SetScanned(true)
		sc.log.Info("folder scanned", "dir", sc.root.Name(), "took", time.Since(begun).Round(time.Millisecond))
	}
	if dir == "" && sc.ctx.Err() == nil {
		sc.acceptCapacity()
	}
	if len(sc.rescan) > 0 {
		next := slices.Sorted(maps.Keys(sc.rescan))[0]
		if next == "" { // it covers the others
			clear(sc.rescan)
		}
		delete(sc.rescan, next)
		sc.startScan(next, false)
	} else {
		sc.inodeSearch = catalog.InodeSearch{}
	}
}

// A scan is one walk over a part of the folder, in a goroutine of its own.
type scan struct {
	sc      *scanner
	batch   []listing
	entries int
	latest  int64 // the greatest ctime so far
	// queued holds a token while a batch waits for the loop, which keeps the walk from running far ahead.
	queued chan struct{}

	// known has the recorded directories while the first scan lists only those, and is nil otherwise.
	known map[string]bool
	// newDirs has the unrecorded directories, which the first scan lists last.
	newDirs []string
	// differing has the paths that differ from their records. The first scan examines them after it has found all
	// missing paths. Only the loop accesses it while batches are pending.
	differing []statResult
}

// recordedDirs returns the paths that are recorded as directories.
func (sc *scanner) recordedDirs() map[string]bool {
	dirs := make(map[string]bool)
	for path := range sc.catalog.RecordsWhere(func(rec *catalog.Record) bool { return rec.Kind == merkle.Dir }) {
		dirs[path] = true
	}
	return dirs
}

// runLaterPasses continues the first scan after the recorded directories are listed. It examines the paths that differ
// from their records, on the loop and in batches so that other work can go on. Then it lists the new directories.
func (s *scan) runLaterPasses() {
	sc := s.sc
	for more := true; more; {
		err := sc.loop.Do(sc.ctx, func() {
			defer sc.evidence.UseScan(true)()
			n := min(len(s.differing), scanBatch)
			sc.findSources(s.differing[:n])
			for _, found := range s.differing[:n] {
				sc.examineListed(found)
			}
			s.differing = s.differing[n:]
			more = len(s.differing) > 0
		})
		if err != nil {
			return
		}
	}
	s.known, s.differing = nil, nil
	for _, dir := range s.newDirs {
		s.dir(dir)
	}
	s.send()
}

// dir lists a directory, adds the listing to the batch, and then descends into its subdirectories. It skips ignored
// directories, and reports mount points to the loop.
func (s *scan) dir(dir string) {
	if s.sc.ctx.Err() != nil || (dir != "" && s.sc.rules.Ignored(dir, true)) {
		return
	}
	names, err := s.statDir(cmp.Or(dir, "."))
	if err != nil {
		s.failed(dir, err)
		return
	}
	l := listing{dir: dir, entries: names}
	var dirs []string
	for _, e := range names {
		path := merkle.Join(dir, e.Name)
		if s.latest = max(s.latest, e.Info.CTime); e.Err != nil {
			s.failed(path, e.Err)
		}
		if e.Info.Kind == safefs.Dir && !folder.IsOurs(path) {
			s.sc.rules.NoteDir(path, e.Info.Inode)
			if inode := e.Info.Inode; s.sc.rules.IsBind(path, e.Info) {
				s.sc.loop.Post(func() { s.sc.foundBind(path, inode) })
			}
			if s.sc.rules.NoteMount(path, e.Info.Device) {
				s.sc.loop.Post(func() { s.sc.mountChanged(path) })
			}
			dirs = append(dirs, path)
		}
	}
	s.batch = append(s.batch, l)
	s.entries += len(l.entries)
	if len(dirs) == len(l.entries) {
		// A directory without files counts extra, because it may have lost many, and the loop examines each of those.
		s.entries += scanBatch / 16
	}
	if s.entries >= scanBatch {
		s.send()
	}
	for _, d := range dirs {
		if s.known == nil || s.known[d] {
			s.dir(d)
		} else {
			s.newDirs = append(s.newDirs, d)
		}
	}
}

// statDir lists a directory with the lowest I/O priority.
func (s *scan) statDir(dir string) ([]safefs.Stat, error) {
	defer s.sc.folder.Turn.Last()()
	return s.sc.root.StatDir(dir)
}

// failed reports to the loop that path could not be read. A path that has vanished since it was listed is no failure.
func (s *scan) failed(path string, err error) {
	if folder.Absent(err) {
		return
	}
	s.sc.loop.Post(func() {
		// The walk cannot list this path, so it is scanned by itself.
		if s.sc.unknown(path) {
			s.sc.scanPath(path, changecheck.ByScan)
		}
		s.sc.reportUnreadable(path, err.Error())
	})
}

// send posts the current batch to the loop. It first waits until the loop has taken the previous one, so other work on
// the loop never waits for more than one batch.
func (s *scan) send() {
	batch := s.batch
	s.batch, s.entries = nil, 0
	if len(batch) == 0 {
		return
	}
	select {
	case s.queued <- struct{}{}:
	case <-s.sc.loop.Ended():
		return
	}
	postpones := s.known != nil
	s.sc.loop.Post(func() {
		<-s.queued
		if !postpones {
			s.sc.compareAll(batch)
			return
		}
		for _, l := range batch {
			s.sc.compare(l, func(found statResult) { s.differing = append(s.differing, found) })
		}
	})
}

// compareAll compares listings with the records, and examines the differences at once.
func (sc *scanner) compareAll(batch []listing) {
	sc.findListedSources(batch)
	for _, l := range batch {
		sc.compare(l, sc.examineListed)
	}
}

// compare compares a listing with the records. It scans the paths that are missing from the listing, and calls examine
// for each listed path that is new or differs from its record.
func (sc *scanner) compare(l listing, examine func(statResult)) {
	// The directory may be the new name of one that has vanished, so its records may still be under the old name.
	if d := renames.Innermost(sc.goneDirs.byNewName, l.dir); d != nil {
		sc.postponeListing(d, l, examine)
		return
	}
	if sc.unreadable(l.dir) {
		sc.problem(l.dir, "", "")
	}
	// worked estimates the garbage that the scan leaves, to decide when to free memory.
	sc.worked += len(l.entries)
	seen := make(map[string]bool, len(l.entries))
	for _, e := range l.entries {
		seen[e.Name] = true
	}
	if sc.rules.MayDiffer(l.dir, seen) {
		sc.refreshRules(l.dir)
	}
	if l.entries = sc.listedNew(l); sc.unknown(l.dir) && sc.at(l.dir).hashing == nil {
		sc.scanPath(l.dir, changecheck.ByScan)
	}
	defer sc.useScanEvidence(l.unwatched)()
	listed := sc.completeEvidence(changecheck.Evidence{Unwatched: l.unwatched || !sc.catalog.Scanned()})
	// Missing paths come first, so that a renamed file is recognized when its new name is examined.
	for _, path := range sc.notListed(l, seen) {
		sc.worked++ // tombstones leave garbage too
		sc.scanPath(path, changecheck.ByScan)
	}
	for _, e := range l.entries {
		path := merkle.Join(l.dir, e.Name)
		if sc.interrupted && !sc.catalog.Scanned() && e.Info.Kind != safefs.Dir && sc.hasLive(path) {
			// A file has replaced a directory. The last run may have ended after it recorded the file, but before it
			// deleted the directory's entries.
			sc.foundMissingBelow(path, changecheck.ByScan)
		}
		switch rec := sc.catalog.Record(path); {
		case folder.IsOurs(path):
		case folder.IsBeside(path):
			sc.temps.Recover(path)
		case sc.ignores(path, e.Info.Kind == safefs.Dir):
			sc.foundIgnored(path, e.Info, changecheck.ByScan)
		case rec == nil || rec.Ignored || rec.Behind || changecheck.Compare(rec.Disk(), e.Info, listed) != changecheck.Same:
			examine(statResult{path, e.Info})
		// The record is from an earlier release, which stored no ctime.
		case rec.CTime == 0:
			rec.CTime = e.Info.CTime
		}
	}
}

// useScanEvidence tells the check for changes that the paths examined from now on were found by a scan, and whether
// their events may be missing. The caller must call end to undo that.
func (sc *scanner) useScanEvidence(unwatched bool) (end func()) {
	return sc.evidence.UseScan(unwatched || !sc.catalog.Scanned() || sc.events.Deferred())
}

// examineListed examines a listed path that differs from its record. It takes a new stat, because the listing may be
// out of date. A new file needs none, because it is opened in any case.
func (sc *scanner) examineListed(s statResult) {
	switch {
	case s.info.Kind == safefs.File && sc.catalog.Record(s.path) == nil:
		sc.found(s.path, s.info, changecheck.ByScan)
	case s.info.Kind != safefs.Dir || !sc.defersScan(s.path):
		sc.scanPath(s.path, changecheck.ByScan)
	}
}

// defersScan reports whether dir is a new directory that is examined only when its own listing arrives, so that it can
// be published together with its contents. That is not done while a recorded directory may have moved, because dir may
// be its new name.
func (sc *scanner) defersScan(dir string) bool {
	return !sc.renames.MayHaveMovedDir() && sc.unknown(dir)
}

// notListed returns the paths in the tree's directory l.dir whose names are not in seen, sorted. They include
// tombstones.
func (sc *scanner) notListed(l listing, seen map[string]bool) (missing []string) {
	for name := range sc.tree.Names(l.dir) {
		if !seen[name] {
			missing = append(missing, merkle.Join(l.dir, name))
		}
	}
	slices.Sort(missing)
	return missing
}

// scanIsDue reports whether a scan is running or queued.
func (sc *scanner) scanIsDue() bool { return sc.scans > 0 || len(sc.rescan) > 0 }
