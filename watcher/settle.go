package watcher

import (
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"
)

// settling holds the files that were being written when last checked. fsnotify does not report closes, so they are
// polled at short intervals. A file is reported when nobody has it open for writing, when it has stopped changing
// though it is open, or when it times out. The last two take longer for larger files.
type settling struct {
	files map[string]*settler
	due   time.Time // the earliest next check

	kept map[string]keptOpen // the large files that were last reported while they were open

	mu    sync.Mutex
	shown map[string]bool // the paths of files, for other goroutines; true for a large one
}

func (s *settling) show(rel string, large bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shown == nil {
		s.shown = make(map[string]bool)
	}
	s.shown[rel] = large
}

func (s *settling) remove(rel string) {
	delete(s.files, rel)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.shown, rel)
}

// Settling returns the files that have changed, and are not reported yet because they are open.
func (w *Watcher) Settling() []string {
	w.settling.mu.Lock()
	defer w.settling.mu.Unlock()
	return slices.Sorted(maps.Keys(w.settling.shown))
}

// Delayed returns those of the settling files that are large.
func (w *Watcher) Delayed() []string {
	paths := w.Settling()
	w.settling.mu.Lock()
	defer w.settling.mu.Unlock()
	return slices.DeleteFunc(paths, func(rel string) bool { return !w.settling.shown[rel] })
}

// A large file that stays open and keeps its size, such as the disk of a virtual machine, waits twice as long for each
// report as for the last.
type keptOpen struct {
	size      int64
	doublings int
	until     time.Time // a change after this starts over
}

const (
	maxDoublings = 6
	keptQuiet    = time.Minute // the least time for which a keptOpen counts
)

type settler struct {
	since          time.Time // of the first change that was not reported
	unchangedSince time.Time // since when it has been unchanged
	next           time.Time // time of the next check
	delay          time.Duration
	size           int64
	mtime          time.Time
	grew           bool // its size changed between two checks
	kept           keptOpen
	change         Change
	epoch          uint64
}

func (s *settling) has(rel string) bool { return s.files[rel] != nil }

func (s *settling) start(rel string, delay time.Duration, fi fs.FileInfo, epoch uint64, c Change) {
	now := time.Now()
	f := &settler{since: now, unchangedSince: now, next: now.Add(delay), delay: delay,
		size: fi.Size(), mtime: fi.ModTime(), epoch: epoch, change: c}
	if kept := s.kept[rel]; now.Before(kept.until) {
		f.kept = kept
	}
	delete(s.kept, rel)
	if len(s.files) == 0 || f.next.Before(s.due) {
		s.due = f.next
	}
	s.files[rel] = f
	s.show(rel, false)
}

// hurryLarge has the files checked now whose checks have become rare.
func (s *settling) hurryLarge(t timing) {
	for _, f := range s.files {
		if f.delay > t.settleMax {
			s.due = time.Now()
			f.next = s.due
		}
	}
}

// checkSettling checks the files that are due.
func (w *Watcher) checkSettling(now time.Time) {
	s := &w.settling
	s.due = now.Add(w.t.settleLarge)
	for rel, f := range s.files {
		if !f.next.After(now) && w.settled(rel, f, now) {
			w.report(rel)
			continue
		}
		if f.next.Before(s.due) {
			s.due = f.next
		}
	}
}

// settled reports whether a file should be reported now. If not, it schedules the next check.
func (w *Watcher) settled(rel string, f *settler, now time.Time) bool {
	fi, err := w.lstat(rel)
	if err != nil || !fi.Mode().IsRegular() || !w.o.Busy(rel) {
		return true
	}
	if fi.Size() != f.size || !fi.ModTime().Equal(f.mtime) {
		f.grew = f.grew || fi.Size() != f.size
		f.unchangedSince, f.size, f.mtime = now, fi.Size(), fi.ModTime()
	}
	extra, longest, wanted := w.t.cost(allocatedSize(fi)), w.t.settleMax, true
	switch {
	case extra > 0 && w.flushing(): // a flush needs the file as it is now
		extra = 0
	case w.t.isLarge(fi):
		w.settling.show(rel, true)
		isKept := f.kept.size == f.size
		if isKept {
			extra <<= f.kept.doublings
		}
		if wanted = w.o.Wanted(); isKept || !wanted {
			longest = w.t.settleLarge
		}
	}
	if wanted && f.isDue(w.t, extra, now) {
		if w.t.isLarge(fi) {
			w.settling.keep(rel, f, extra, now)
		}
		return true
	}
	f.delay = min(2*f.delay, longest)
	f.next = now.Add(f.delay)
	return false
}

// isDue reports whether a file that is still open has stopped changing, or has timed out.
func (f *settler) isDue(t timing, extra time.Duration, now time.Time) bool {
	enough := t.settleMax
	if f.grew {
		enough = t.growing
	}
	return now.Sub(f.since) >= t.settleBound+extra || now.Sub(f.unchangedSince) >= enough+extra
}

// keep notes that a large file is reported while it is open, after an extra delay.
func (s *settling) keep(rel string, f *settler, extra time.Duration, now time.Time) {
	maps.DeleteFunc(s.kept, func(_ string, k keptOpen) bool { return now.After(k.until) })
	next := keptOpen{size: f.size, doublings: 1, until: now.Add(max(extra, keptQuiet))}
	if f.kept.size == f.size {
		next.doublings = min(f.kept.doublings+1, maxDoublings)
	}
	s.kept[rel] = next
}

// isLarge reports whether a file takes at least a second at busyRate.
func (t timing) isLarge(fi fs.FileInfo) bool { return allocatedSize(fi) >= t.busyRate }

// costMax is the upper limit of cost.
const costMax = 10 * time.Minute

// cost returns the extra delay before a busy file of this size is reported. Each report causes the whole file to be
// read here, and written and archived on the peers. A download that is reported every few moments would cost many times
// its size.
func (t timing) cost(size int64) time.Duration {
	return time.Duration(min(float64(size)/float64(t.busyRate), costMax.Seconds()) * float64(time.Second))
}
