package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/replica/internal/core/disk/renames"
	"resonate/replica/internal/core/state/catalog"
)

// scanBatch is how many entries a scan hands to the loop at a time.
const scanBatch = 1024

// rescanInterval is how often the whole folder is scanned without cause. Writes through a memory map, through another
// hard link, or below a mount raise no event.
const rescanInterval = 10 * time.Minute

// scanRest is the pause between scans of directories that raise no events, as a multiple of the last scan's duration.
// On a large folder or a slow network file system, a scan every few seconds would never end.
const scanRest = 20

func (r *Replica) restFromScans() time.Duration { return scanRest * time.Duration(r.scanTook.Load()) }

// A name that was written to and removed before any stat may have been a hard link. Only a scan of the whole folder
// finds the file that it has changed. Temporary files look the same, so these scans take at most one part in
// linkScanRest of the time.
const (
	linkScanDelay = 250 * time.Millisecond
	linkScanRest  = 200
)

// rescanWhenDue starts a scan of the whole folder for the changes that raise no event.
func (r *Replica) rescanWhenDue(now time.Time) {
	if !r.catalog.Scanned() || r.scans > 0 {
		return
	}
	wait := rescanInterval - now.Sub(r.lastScan)
	if since, ok := r.evidence.UnknownNameSince(); ok {
		wait = min(wait, max(linkScanDelay-now.Sub(since), linkScanRest*r.lastScanTook-now.Sub(r.lastScan)))
		r.loop.WakeIn(max(wait, 0))
	}
	if wait <= 0 {
		r.startScan("", false)
	}
}

// A listing is one directory as a scan has seen it.
type listing struct {
	dir       string
	entries   []beneath.Stat
	unwatched bool // events of its files may be missing
}

// startScan compares everything below dir with the records. It uses stat and reads no content. Scans run one at a time,
// and the first covers the whole folder.
func (r *Replica) startScan(dir string, first bool) {
	if r.scans > 0 {
		r.rescan[dir] = true
		return
	}
	r.scans++
	r.evidence.ScanBegins(dir)
	r.readAgainNow(folder.Below(dir))
	begun := time.Now()
	s := &scan{r: r, queued: make(chan struct{}, 1)}
	if first {
		s.known = r.recordedDirs()
	}
	r.loop.Go(func() { s.run(dir, first, begun) })
}

// scanUnreported starts a scan of a directory whose changes have raised no events.
func (r *Replica) scanUnreported(dir string) {
	r.evidence.MissingBelow(dir)
	r.startScan(dir, false)
}

// inFirstScan reports whether the first scan has begun, and has not ended.
func (r *Replica) inFirstScan() bool { return r.scans > 0 && !r.catalog.Scanned() }

// run walks a directory, and posts its listings and its end to the loop.
func (s *scan) run(dir string, first bool, begun time.Time) {
	r := s.r
	if first {
		select { // once all is watched, no change after the scan is missed
		case <-r.watcher.Ready():
		case <-r.ctx.Done():
			return
		}
		r.firstListed.Store(time.Now().UnixNano())
	}
	s.dir(dir)
	s.send()
	if first {
		s.postponed()
	}
	r.loop.Post(func() { r.scanEnded(dir, first, begun) })
}

func (r *Replica) scanEnded(dir string, first bool, begun time.Time) {
	r.scans--
	r.scansEnded++
	r.catalog.ScanEnded(dir)
	if !first {
		r.scanTook.Store(int64(time.Since(begun)))
	}
	if dir == "" {
		r.lastScan, r.lastScanTook = time.Now(), time.Since(begun)
		r.evidence.FullScanEnded()
		r.retryLeftBehind()
		if r.ctx.Err() == nil { // else the scan is incomplete
			r.rules.Prune()
		}
		r.saveRules()
	}
	r.scanHeld(dir)
	if first {
		r.expandAll(func(d *goneDir) bool { return d.newName == "" })
		r.firstScanListed()
		r.onFirstScanListed() // its rules depend on whether the first scan has found a change
		if r.unclean || r.judgesBackup() || r.review.Open() || r.paths.count(beingRead) > 0 {
			r.retryAll() // incoming versions have waited for this scan
		}
		r.catalog.SetScanned(true)
		r.log.Info("folder scanned", "dir", r.root.Name(), "took", time.Since(begun).Round(time.Millisecond))
	}
	if len(r.rescan) > 0 {
		next := slices.Sorted(maps.Keys(r.rescan))[0]
		if next == "" { // it covers the others
			clear(r.rescan)
		}
		delete(r.rescan, next)
		r.startScan(next, false)
	} else {
		r.inodeSearch = catalog.InodeSearch{}
	}
}

// A scan is one walk over a part of the folder, in a goroutine of its own.
type scan struct {
	r       *Replica
	batch   []listing
	entries int
	queued  chan struct{} // has a token while a batch waits for the loop

	// The first scan finds all that is missing before it examines anything else. Otherwise what was moved to a
	// directory that is listed earlier would look new.
	known     map[string]bool // the recorded directories; nil: nothing is postponed
	newDirs   []string        // to be listed later
	differing []statResult    // to be examined later; the loop adds to it
}

// recordedDirs returns the paths that are recorded as directories.
func (r *Replica) recordedDirs() map[string]bool {
	dirs := make(map[string]bool)
	for path := range r.catalog.RecordsWhere(func(rec *catalog.Record) bool { return rec.Kind == merkle.Dir }) {
		dirs[path] = true
	}
	return dirs
}

// postponed examines the paths that differ from their records, and then scans the new directories.
func (s *scan) postponed() {
	r := s.r
	for more := true; more; {
		err := r.loop.Do(r.ctx, func() {
			defer r.evidence.UseScan(true)()
			n := min(len(s.differing), scanBatch)
			r.findSources(s.differing[:n])
			for _, found := range s.differing[:n] {
				r.examineListed(found)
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
	if s.r.ctx.Err() != nil || (dir != "" && s.r.rules.Ignored(dir, true)) {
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
		if e.Err != nil {
			s.failed(path, e.Err)
		}
		if e.Info.Kind == beneath.Dir && !folder.IsOurs(path) {
			s.r.rules.NoteDir(path, e.Info.Inode)
			if inode := e.Info.Inode; s.r.rules.IsBind(path, e.Info) {
				s.r.loop.Post(func() { s.r.foundBind(path, inode) })
			}
			if s.r.rules.NoteMount(path, e.Info.Device) {
				s.r.loop.Post(func() { s.r.mountChanged(path) })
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
func (s *scan) statDir(dir string) ([]beneath.Stat, error) {
	defer s.r.folder.Turn.Last()()
	return s.r.root.StatDir(dir)
}

func (s *scan) failed(path string, err error) {
	if folder.Absent(err) {
		return
	}
	s.r.loop.Post(func() {
		if s.r.unknown(path) { // its listing does not come
			s.r.scanPath(path, true)
		}
		s.r.reportUnreadable(path, err.Error())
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
	case <-s.r.loop.Ended():
		return
	}
	postpones := s.known != nil
	s.r.loop.Post(func() {
		<-s.queued
		if !postpones {
			s.r.compareAll(batch)
			return
		}
		for _, l := range batch {
			s.r.compare(l, func(found statResult) { s.differing = append(s.differing, found) })
		}
	})
}

// compareAll compares listings with the records, and examines the differences at once.
func (r *Replica) compareAll(batch []listing) {
	r.findListedSources(batch)
	for _, l := range batch {
		r.compare(l, r.examineListed)
	}
}

// compare compares a listing with the records. It scans what is missing, and passes what differs to examine.
func (r *Replica) compare(l listing, examine func(statResult)) {
	if d := renames.Innermost(r.goneDirs.byNewName, l.dir); d != nil {
		r.postponeListing(d, l, examine)
		return
	}
	if r.unreadable(l.dir) {
		r.problem(l.dir, "", "")
	}
	r.worked += len(l.entries) // which leave garbage
	seen := make(map[string]bool, len(l.entries))
	for _, e := range l.entries {
		seen[e.Name] = true
	}
	if r.rules.MayDiffer(l.dir, seen) {
		r.refreshRules(l.dir)
	}
	if l.entries = r.listedNew(l); r.unknown(l.dir) && r.at(l.dir).hashing == nil {
		r.scanPath(l.dir, true)
	}
	defer r.useScanEvidence(l.unwatched)()
	listed := r.completeEvidence(evidence.Evidence{Unwatched: l.unwatched || !r.catalog.Scanned()})
	for _, path := range r.notListed(l, seen) { // first: a missing file may turn up under another name
		r.scanPath(path, true)
	}
	for _, e := range l.entries {
		path := merkle.Join(l.dir, e.Name)
		if r.interrupted && !r.catalog.Scanned() && e.Info.Kind != beneath.Dir && r.hasLive(path) {
			r.foundMissingBelow(path, true) // the last run had recorded the file, and not yet the end of the directory
		}
		switch rec := r.catalog.Record(path); {
		case folder.IsOurs(path):
		case folder.IsBeside(path):
			r.temps.Recover(path)
		case r.ignores(path, e.Info.Kind == beneath.Dir):
			r.foundIgnored(path, e.Info, true)
		case rec == nil || rec.Ignored || rec.Behind || evidence.Compare(rec.Disk(), e.Info, listed) != evidence.Same:
			examine(statResult{path, e.Info})
		case rec.CTime == 0: // an earlier release has recorded it
			rec.CTime = e.Info.CTime
		}
	}
}

// useScanEvidence treats what is examined as listed by a scan, until end is called.
func (r *Replica) useScanEvidence(unwatched bool) (end func()) {
	return r.evidence.UseScan(unwatched || !r.catalog.Scanned() || r.folder.Carried)
}

// examineListed looks again at a path that differs from its record, because its listing may be stale. A new file needs
// no second stat: it is opened in any case.
func (r *Replica) examineListed(s statResult) {
	switch {
	case s.info.Kind == beneath.File && r.catalog.Record(s.path) == nil:
		r.found(s.path, s.info, true)
	case s.info.Kind != beneath.Dir || !r.defersScan(s.path):
		r.scanPath(s.path, true)
	}
}

// defersScan reports whether a new directory is scanned with its own listing, so that it is published with its
// contents. It is not while an inode is missing: the directory may have been renamed.
func (r *Replica) defersScan(dir string) bool {
	return !r.renames.MayHaveMovedDir() && r.unknown(dir)
}

// notListed returns the known paths of a directory that are not in its listing.
func (r *Replica) notListed(l listing, seen map[string]bool) (missing []string) {
	for name := range r.tree.Names(l.dir) {
		if !seen[name] {
			missing = append(missing, merkle.Join(l.dir, name))
		}
	}
	slices.Sort(missing)
	return missing
}

// scanIsDue reports whether a scan is running or queued.
func (r *Replica) scanIsDue() bool { return r.scans > 0 || len(r.rescan) > 0 }
