package watcher

import (
	"io/fs"
	"maps"
	"time"
)

// Each report of a file has it read here, and written and archived on the peers. So a file that is written in place
// again and again, open or closed, pauses after each report, and each pause is twice as long as the last. A rest
// starts that over.
//
// A pause ends early for a Flush or Sync, before a removal or rename is reported, and with Options.Ordered before
// anything else is.

const (
	maxDoublings = 6
	// pacedSize is the most that a file's size counts for its pauses, which limits them to four seconds. But a large
	// file that stays open and keeps its size, such as the disk of a virtual machine, counts in full.
	pacedSize = 2 << 20
	leastRest = 2 * time.Second
)

// A pace is the state of a file that was reported lately. The zero value is that of any other.
type pace struct {
	reports  int // in a row
	reported time.Time
	size     int64     // at that time
	rested   time.Time // a change after this starts over
}

// throttles holds the pace of each file, by path.
type throttles struct {
	files map[string]pace
	swept time.Time
}

// of returns the pace of a file that changes now.
func (ps *throttles) of(rel string, now time.Time) pace {
	if p := ps.files[rel]; now.Before(p.rested) {
		return p
	}
	return pace{}
}

func (ps *throttles) set(rel string, p pace) {
	if p.reported.Sub(ps.swept) > leastRest {
		ps.swept = p.reported
		maps.DeleteFunc(ps.files, func(_ string, old pace) bool { return p.reported.After(old.rested) })
	}
	ps.files[rel] = p
}

// paceOf is paces.of, as far as Options.MayPause allows. A large open file pauses in any case.
func (w *Watcher) paceOf(rel string, fi fs.FileInfo, now time.Time) pace {
	p := w.paces.of(rel, now)
	if p.reports == 0 || w.o.MayPause == nil || w.o.MayPause(rel) || w.t.isLarge(fi) && w.o.Busy(rel) {
		return p
	}
	return pace{}
}

// unit returns the time of which the pauses of a file are multiples. inFull says that its whole size counts.
func (t timing) unit(allocated int64, inFull bool) time.Duration {
	if !inFull {
		allocated = min(allocated, pacedSize)
	}
	return t.cost(allocated)
}

// rest returns how long a file must be unchanged to start over.
func rest(unit time.Duration) time.Duration { return max(leastRest, unit<<(maxDoublings-1)) }

// pauseEnd returns when the pause ends for a file that last changed at a time.
func (p pace) pauseEnd(unit time.Duration, changed time.Time) time.Time {
	if p.reports == 0 {
		return time.Time{}
	}
	end, rested := p.reported.Add(unit<<min(p.reports, maxDoublings)), changed.Add(rest(unit))
	if rested.Before(end) {
		return rested
	}
	return end
}

// noteReport begins the next pause of a file, unless even its longest would be too short to save anything.
func (w *Watcher) noteReport(rel string, f *settler, now time.Time) {
	if f.unit<<maxDoublings >= w.t.leastPause {
		rested := f.unchangedSince.Add(rest(f.unit))
		w.paces.set(rel, pace{reports: f.pace.reports + 1, reported: now, size: f.size, rested: rested})
	}
}

// endPauses ends the pauses, and reports the files that waited for nothing else. Files that count in full pause until a
// Flush.
func (w *Watcher) endPauses() {
	for rel, f := range w.settling.files {
		if f.state == pausing {
			f.expedited = true
			w.check(rel, f, time.Now())
		}
	}
}

// Pausing returns those of the settling files whose pauses Sync would end.
func (w *Watcher) Pausing() []string {
	return w.settling.list(func(s waitState) bool { return s == pausing })
}
