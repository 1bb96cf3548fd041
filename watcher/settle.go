package watcher

import (
	"io/fs"
	"slices"
	"sync"
	"time"
)

// settling holds the files that were being written when last checked, and those that pause (throttle.go). fsnotify does
// not report closes, so they are polled at short intervals. A file has settled when nobody has it open for writing,
// when it has stopped changing though it is open, or when it times out. The last two take longer for larger files.
type settling struct {
	files map[string]*settler
	due   time.Time // the earliest next check

	mu    sync.Mutex
	shown map[string]waitState // the states of files, for other goroutines
}

// A waitState says why a file is not reported yet.
type waitState uint8

const (
	written      waitState = iota // it is open for writing
	writtenLarge                  // likewise, and it may wait long
	pausing
)

func (s *settling) show(rel string, f *settler, state waitState) {
	f.state = state
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shown[rel] = state
}

func (s *settling) remove(rel string) {
	delete(s.files, rel)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.shown, rel)
}

// list returns the sorted paths of the files in some states.
func (s *settling) list(match func(waitState) bool) (paths []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for rel, state := range s.shown {
		if match(state) {
			paths = append(paths, rel)
		}
	}
	slices.Sort(paths)
	return paths
}

// Settling returns the files that have changed, and are not reported yet because they are open or pause.
func (w *Watcher) Settling() []string { return w.settling.list(func(waitState) bool { return true }) }

// Delayed returns those of the settling files that are large or pause.
func (w *Watcher) Delayed() []string {
	return w.settling.list(func(s waitState) bool { return s != written })
}

type settler struct {
	since          time.Time // of the first change that was not reported
	unchangedSince time.Time // since when it has been unchanged
	next           time.Time // time of the next check
	delay          time.Duration
	size           int64
	mtime          time.Time
	grew           bool // its size changed between two checks
	state          waitState
	change         Change
	epoch          uint64

	pace      pace
	unit      time.Duration // of its pauses
	expedited bool          // its pause was ended early
	closed    bool          // a writer has closed it during the pause
}

// newSettler returns the state of a file that has just changed.
func (w *Watcher) newSettler(rel string, fi fs.FileInfo, c Change, now time.Time) settler {
	return settler{
		since: now, unchangedSince: now, next: now.Add(w.t.settleMin), delay: w.t.settleMin, size: fi.Size(),
		mtime: fi.ModTime(), change: c, pace: w.paceOf(rel, fi, now), unit: w.t.unit(allocatedSize(fi), false),
	}
}

func (s *settling) has(rel string) bool { return s.files[rel] != nil }

// settle lets a file wait.
func (w *Watcher) settle(rel string, f settler, state waitState) {
	s := &w.settling
	if len(s.files) == 0 || f.next.Before(s.due) {
		s.due = f.next
	}
	f.epoch, s.files[rel] = w.epochs.start(), &f
	s.show(rel, &f, state)
}

// checkLargeNow has the files checked now whose checks have become rare.
func (s *settling) checkLargeNow(t timing) {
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
		if !f.next.After(now) {
			w.check(rel, f, now)
		} else if f.next.Before(s.due) {
			s.due = f.next
		}
	}
}

// check reports a file if it has waited enough.
func (w *Watcher) check(rel string, f *settler, now time.Time) {
	if w.settled(rel, f, now) {
		w.noteReport(rel, f, now)
		w.report(rel)
	} else if f.next = now.Add(f.delay); f.next.Before(w.settling.due) {
		w.settling.due = f.next
	}
}

// settled reports whether a file should be reported now. If not, it sets the delay of the next check.
func (w *Watcher) settled(rel string, f *settler, now time.Time) bool {
	fi, err := w.lstat(rel)
	if err != nil || !fi.Mode().IsRegular() {
		return true
	}
	if fi.Size() != f.size || !fi.ModTime().Equal(f.mtime) {
		f.grew = f.grew || fi.Size() != f.size
		f.unchangedSince, f.size, f.mtime = now, fi.Size(), fi.ModTime()
	}
	open, flushing := w.o.Busy(rel), w.flushing() // a flush needs the file as it is now
	large := open && w.t.isLarge(fi)
	inFull := large && (f.pace.reports == 0 || f.pace.size == f.size)
	f.unit = w.t.unit(allocatedSize(fi), inFull)
	pause := f.pace.pauseEnd(f.unit, f.unchangedSince).Sub(now)
	state, extra, wanted := written, w.t.cost(allocatedSize(fi)), true
	switch {
	case flushing:
		pause, extra = 0, 0
	case large:
		state, wanted = writtenLarge, w.o.Wanted()
	case f.expedited:
		pause = 0
	case pause > 0:
		if state = pausing; w.isUrgent(f) {
			pause = f.pace.reported.Sub(now)
		}
	}
	switch {
	case pause > 0:
		f.delay = min(pause, w.t.settleLarge)
	case !open, wanted && f.isDue(w.t, extra, now):
		return true
	case wanted:
		f.delay = min(2*f.delay, w.t.settleMax)
	default:
		f.delay = min(2*f.delay, w.t.settleLarge)
	}
	w.settling.show(rel, f, state)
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
