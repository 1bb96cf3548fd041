package watcher

import (
	"io/fs"
	"maps"
	"strings"
	"sync"
	"time"
)

// Each report of a file has it read here, and written and archived on the peers. So a file that is written in place
// again and again, open or closed, pauses after each report, and each pause is twice as long as the last. A rest
// starts that over.
//
// A pause ends early for Flush and EndPauses, when its file is moved or removed, and with Options.Ordered before
// anything else is reported. Prioritize only moves a report forward, so it does not make them more frequent.

const (
	maxDoublings = 6
	// pacedSize is the most that a file's size counts for its pauses, which limits them to four seconds. But a large
	// file that stays open and keeps its size, such as the disk of a virtual machine, counts in full.
	pacedSize = 2 << 20
	leastRest = 2 * time.Second
)

// A pace is the state of a file that was reported lately. The zero value is that of any other.
type pace struct {
	reports  int       // in a row
	reported time.Time // if that was early: when it would have been due
	size     int64     // at that time
	rested   time.Time // a change after this starts over
	large    bool      // it was open and large, so that its pauses cannot be shortened
}

// throttles holds the pace of each file, by path.
type throttles struct {
	mu    sync.Mutex // Run holds it to change files, and other goroutines to read it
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

func (ps *throttles) set(rel string, p pace, now time.Time) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if now.Sub(ps.swept) > leastRest {
		ps.swept = now
		maps.DeleteFunc(ps.files, func(_ string, old pace) bool { return now.After(old.rested) })
	}
	ps.files[rel] = p
}

func (ps *throttles) forget(rel string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.files, rel)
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
		p := pace{reports: f.pace.reports + 1, reported: now, size: f.size, large: f.state == writtenLarge}
		p.rested = f.unchangedSince.Add(rest(f.unit))
		if due := f.pace.pauseEnd(f.unit, f.unchangedSince); w.isUrgent(f) && due.After(now) {
			p.reported = due
		}
		w.paces.set(rel, p, now)
	}
}

// Prioritize has each file that pauses now reported one pause ahead of its time, unless it is that far ahead already.
// Its next pause is longer by as much. So a single call is served at once, and many calls cost no more than none.
func (w *Watcher) Prioritize() { w.urgent.Store(new(time.Now())) }

func (w *Watcher) isUrgent(f *settler) bool {
	at := w.urgent.Load()
	return at != nil && !at.Before(f.since)
}

// endPauses ends the pauses at and below a path, and reports the files that waited for nothing else. Files that count
// in full pause until a Flush.
func (w *Watcher) endPauses(top string) {
	for rel, f := range w.settling.files {
		if f.state == pausing && (top == "." || strings.HasPrefix(rel+"/", top+"/")) {
			f.expedited = true
			w.check(rel, f, time.Now())
		}
	}
}

// Pausing returns those of the settling files whose pauses EndPauses would end.
func (w *Watcher) Pausing() []string {
	return w.settling.list(func(s waitState) bool { return s == pausing })
}

// Paced returns the files that pause, and those whose last report has followed a pause, since the reader may not be
// done with that. A file may be listed twice.
func (w *Watcher) Paced() []string {
	paths := w.Pausing() // first, because a file gets its next pace before it leaves this list
	w.paces.mu.Lock()
	defer w.paces.mu.Unlock()
	for rel, p := range w.paces.files {
		if p.reports > 1 && !p.large {
			paths = append(paths, rel)
		}
	}
	return paths
}
