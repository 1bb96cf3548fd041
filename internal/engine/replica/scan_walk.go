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

// scanBatch is how many entries a scan hands to the loop at a time.
const scanBatch = 1024

// DefaultScanInterval is how often the whole folder is scanned without cause. Writes through a memory map, through
// another hard link, or below a mount raise no event.
const DefaultScanInterval = 10 * time.Minute

// scanRest is the pause between scans of directories that raise no events, as a multiple of the last scan's duration.
// On a large folder or a slow network file system, a scan every few seconds would never end.
const scanRest = 20

func (sc *scanner) restFromScans() time.Duration { return scanRest * time.Duration(sc.scanTook.Load()) }

// A name that was written to and removed before any stat may have been a hard link. Only a scan of the whole folder
// finds the file that it has changed. Temporary files look the same, so these scans take at most one part in
// linkScanRest of the time.
const (
	linkScanDelay = 250 * time.Millisecond
	linkScanRest  = 200
)

// rescanWhenDue starts a scan of the whole folder for the changes that raise no event.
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

// A listing is one directory as a scan has seen it.
type listing struct {
	dir       string
	entries   []safefs.Stat
	unwatched bool // events of its files may be missing
}

// startScan compares everything below dir with the records. It uses stat and reads no content. Scans run one at a time,
// and the first covers the whole folder.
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

// run walks a directory, and posts its listings and its end to the loop.
func (s *scan) run(dir string, first bool, begun time.Time) {
	sc := s.sc
	if first {
		select { // once all is watched, no change after the scan is missed
		case <-sc.watcher.Ready():
		case <-sc.ctx.Done():
			return
		}
		sc.firstListed.Store(time.Now().UnixNano())
	}
	s.dir(dir)
	s.send()
	if first {
		s.postponed()
	}
	sc.loop.Post(func() {
		if sc.scanEnded(dir, first, begun); dir == "" && sc.ctx.Err() == nil {
			sc.ctimeCheck.ScanEnded(begun, s.latest)
		}
	})
}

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
		if sc.ctx.Err() == nil { // else the scan is incomplete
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
		sc.onFirstScanListed() // its rules depend on whether the first scan has found a change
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
	latest  int64         // the greatest ctime so far
	queued  chan struct{} // has a token while a batch waits for the loop

	// The first scan finds all that is missing before it examines anything else. Otherwise what was moved to a
	// directory that is listed earlier would look new.
	known     map[string]bool // the recorded directories; nil: nothing is postponed
	newDirs   []string        // to be listed later
	differing []statResult    // to be examined later; the loop adds to it
}

// recordedDirs returns the paths that are recorded as directories.
func (sc *scanner) recordedDirs() map[string]bool {
	dirs := make(map[string]bool)
	for path := range sc.catalog.RecordsWhere(func(rec *catalog.Record) bool { return rec.Kind == merkle.Dir }) {
		dirs[path] = true
	}
	return dirs
}

// postponed examines the paths that differ from their records, and then scans the new directories.
func (s *scan) postponed() {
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

// dir lists one directory, and then those in it.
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
		s.entries += scanBatch / 16 // many files may be missing, each of which is looked at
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

func (s *scan) failed(path string, err error) {
	if folder.Absent(err) {
		return
	}
	s.sc.loop.Post(func() {
		if s.sc.unknown(path) { // its listing does not come
			s.sc.scanPath(path, changecheck.ByScan)
		}
		s.sc.reportUnreadable(path, err.Error())
	})
}

// send hands a batch to the loop once that has taken the previous one, so other work waits for one batch at most.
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

// compare compares a listing with the records. It scans what is missing, and passes what differs to examine.
func (sc *scanner) compare(l listing, examine func(statResult)) {
	if d := renames.Innermost(sc.goneDirs.byNewName, l.dir); d != nil {
		sc.postponeListing(d, l, examine)
		return
	}
	if sc.unreadable(l.dir) {
		sc.problem(l.dir, "", "")
	}
	sc.worked += len(l.entries) // which leave garbage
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
	for _, path := range sc.notListed(l, seen) { // first: a missing file may turn up under another name
		sc.worked++ // tombstones leave garbage too
		sc.scanPath(path, changecheck.ByScan)
	}
	for _, e := range l.entries {
		path := merkle.Join(l.dir, e.Name)
		if sc.interrupted && !sc.catalog.Scanned() && e.Info.Kind != safefs.Dir && sc.hasLive(path) {
			sc.foundMissingBelow(path, changecheck.ByScan) // the last run had recorded the file, and not yet the end of the directory
		}
		switch rec := sc.catalog.Record(path); {
		case folder.IsOurs(path):
		case folder.IsBeside(path):
			sc.temps.Recover(path)
		case sc.ignores(path, e.Info.Kind == safefs.Dir):
			sc.foundIgnored(path, e.Info, changecheck.ByScan)
		case rec == nil || rec.Ignored || rec.Behind || changecheck.Compare(rec.Disk(), e.Info, listed) != changecheck.Same:
			examine(statResult{path, e.Info})
		case rec.CTime == 0: // an earlier release has recorded it
			rec.CTime = e.Info.CTime
		}
	}
}

// useScanEvidence treats what is examined as listed by a scan, until end is called.
func (sc *scanner) useScanEvidence(unwatched bool) (end func()) {
	return sc.evidence.UseScan(unwatched || !sc.catalog.Scanned() || sc.events.Deferred())
}

// examineListed looks again at a path that differs from its record, because its listing may be stale. A new file needs
// no second stat: it is opened in any case.
func (sc *scanner) examineListed(s statResult) {
	switch {
	case s.info.Kind == safefs.File && sc.catalog.Record(s.path) == nil:
		sc.found(s.path, s.info, changecheck.ByScan)
	case s.info.Kind != safefs.Dir || !sc.defersScan(s.path):
		sc.scanPath(s.path, changecheck.ByScan)
	}
}

// defersScan reports whether a new directory is scanned with its own listing, so that it is published with its
// contents. It is not while an inode is missing: the directory may have been renamed.
func (sc *scanner) defersScan(dir string) bool {
	return !sc.renames.MayHaveMovedDir() && sc.unknown(dir)
}

// notListed returns the known paths of a directory that are not in its listing.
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
