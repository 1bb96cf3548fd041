package historydir

import (
	"context"
	"errors"
	"maps"
	"math/bits"
	"path"
	"slices"
	"sync"
	"time"

	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// This file has the rule that thins the versions of a file that keeps changing. It acts only on what this run has seen:
// the files in the history do not show whether a version was deleted, lost a conflict, or was followed by a pause.

// A pace is how fast a file must change for its versions to be thinned. Each version counts for some time. A run of
// versions without a pause is busy once they count for much more time than they took.
type pace struct {
	pause  time.Duration // a version that was current this long stays, and ends a run
	worth  time.Duration // what each worthBytes of a version count for
	lead   time.Duration // how much more than its duration a run may count for
	minAge time.Duration // before which a version of a busy run is not thinned
}

// paces has one that only a program reaches, and one that a person may reach too, whose versions stay for an hour.
var paces = [...]pace{
	{pause: 10 * time.Second, worth: 2 * time.Second, lead: 50 * time.Second, minAge: 10 * time.Second},
	{pause: LongPause, worth: 2 * time.Minute, lead: 4 * time.Hour, minAge: time.Hour},
}

// LongPause is how long a version has to be current so that it is never thinned.
const LongPause = 10 * time.Minute

const (
	listedFor  = 10 * time.Minute // how long a version stays after it was listed
	worthBytes = 256 << 10        // a smaller version counts as this large, and none as larger than MinDeltaSize
	perAge     = 4                // a busy run keeps one version for each period of at most 1/perAge of their age
	followFor  = 24 * time.Hour   // how long a busy run still gets sparser after its end
	maxSeries  = 4096             // how many small files are followed
)

type run struct {
	lead time.Duration
	busy bool
}

// A stream is those versions of a path that their own author has replaced, or those that another machine has. The two
// are judged apart, so that a person's edit of a program's busy file stays.
type stream struct {
	last time.Time
	runs [len(paces)]*run
}

// A candidate is a version that may be thinned.
type candidate struct {
	file        string
	at          time.Time
	size, mtime int64
	runs        [len(paces)]*run // nil where it has ended a run
	listed      time.Time
	thinned     *bool
	databases   [2]*bool // of a journal: thinned of the database's versions that were kept just before and after it
}

// A series is what is known of a path that has changed lately.
type series struct {
	next       candidate // the size and mtime of the version that is about to be kept, if it may be thinned
	last       candidate
	own, turns stream
	isTurn     bool        // next belongs to turns
	candidates []candidate // the oldest first
	compactAt  time.Time   // zero: no large version waits to become a difference
	database   *bool       // of a journal: databases[0] of the next version
}

// recent has the series of each path that has changed lately.
type recent struct {
	sync.Mutex
	byPath map[string]*series
}

// Continued announces that the file at p, with a size and an mtime, is about to be kept because a version that has seen
// it replaces it. isTurn says that the two have different authors. No other version is ever thinned.
func (h *History) Continued(p string, size, mtime int64, isTurn bool) {
	h.recent.Lock()
	defer h.recent.Unlock()
	if h.recent.byPath[p] == nil && len(h.recent.byPath) < maxSeries {
		h.recent.byPath[p] = new(series)
	}
	if s := h.recent.byPath[p]; s != nil {
		s.next, s.isTurn = candidate{size: size, mtime: mtime}, isTurn
	}
}

// Interrupted announces that the file at p is displaced for any other reason. The version before it then stays.
func (h *History) Interrupted(p string) {
	h.recent.Lock()
	defer h.recent.Unlock()
	if s := h.recent.byPath[p]; s != nil {
		s.next, s.isTurn, s.candidates = candidate{}, false, s.candidates[:max(len(s.candidates)-1, 0)]
	}
}

// Listed announces that the versions of some paths were listed. They stay for a while, since one may be restored next.
// A list does not prolong that time, or a page that keeps asking would stop the thinning.
func (h *History) Listed(covers func(path string) bool, now time.Time) {
	h.recent.Lock()
	defer h.recent.Unlock()
	for p, s := range h.recent.byPath {
		if !covers(p) {
			continue
		}
		for i, v := range s.candidates {
			if now.Sub(v.listed) > listedFor+time.Minute {
				s.candidates[i].listed = now
			}
		}
	}
}

// add notes that a file has come to the history from p.
func (r *recent) add(p, file string, info safefs.Info) {
	r.Lock()
	defer r.Unlock()
	if r.byPath[p] == nil && info.Size >= MinDeltaSize {
		r.byPath[p] = new(series)
	}
	v := candidate{file: file, at: KeptTime(file), size: info.Size, mtime: info.MTime, thinned: new(bool)}
	if s := r.byPath[p]; s != nil {
		s.add(v)
	}
	// A database is restored only with its journal, which is displaced just before or after it.
	for _, journal := range appfiles.Journals(p) {
		if s := r.byPath[journal]; s != nil {
			if n := len(s.candidates); n > 0 && s.database == nil {
				s.candidates[n-1].databases[1] = v.thinned
			}
			s.database = v.thinned
		}
	}
}

func (s *series) add(v candidate) {
	v.databases[0], s.database = s.database, nil
	// After the clock is set back, new names sort between the old, so a difference may no longer be next to its base.
	if v.at.Before(s.last.at) {
		s.candidates, s.own, s.turns = nil, stream{}, stream{}
	}
	in := &s.own
	if s.isTurn {
		in = &s.turns
	}
	stood := v.at.Sub(in.last) // by the wall clock, which goes on while the machine sleeps
	in.last, s.isTurn = v.at, false
	for i, p := range paces {
		if stood >= p.pause {
			in.runs[i] = new(run)
			continue
		}
		r := in.runs[i]
		r.lead = max(r.lead-stood, 0) + p.worth/worthBytes*time.Duration(min(max(v.size, worthBytes), MinDeltaSize))
		r.busy, v.runs[i] = r.busy || r.lead > p.lead, r
	}
	if v.size == s.next.size && v.mtime == s.next.mtime && v.runs != [len(paces)]*run{} {
		s.candidates = append(s.candidates, v)
	}
	if s.last, s.next = v, (candidate{}); v.size >= MinDeltaSize && s.compactAt.IsZero() {
		s.compactAt = v.at
	}
}

// thin takes the candidates off the list that are to be removed now, and returns their mtimes by file. Of each period
// the journals stay that a database needs, or else the largest version, so that what a truncation has cut off can still
// be restored. So do the last two versions, among which a merge looks for its base.
func (s *series) thin(now time.Time) (drop map[string]int64, isBusy bool) {
	drop = make(map[string]int64)
	var best candidate
	var bestIsNeeded bool
	for _, v := range s.candidates[:max(len(s.candidates)-2, 0)] {
		age, isDue := now.Sub(v.at), false
		for i, r := range v.runs {
			if r != nil && r.busy {
				isBusy, isDue = true, isDue || age >= paces[i].minAge
			}
		}
		isNeeded := slices.ContainsFunc(v.databases[:], func(thinned *bool) bool { return thinned != nil && !*thinned })
		if !isDue || now.Sub(v.listed) < listedFor {
			continue
		}
		// The periods are powers of two, so each is made of two earlier ones, and chooses among what those have kept.
		switch period := time.Duration(1) << (bits.Len64(uint64(age/perAge)) - 1); {
		case !v.at.Truncate(period).Equal(best.at.Truncate(period)):
			best, bestIsNeeded = v, isNeeded
		case bestIsNeeded && isNeeded:
		case !bestIsNeeded && (isNeeded || v.size >= best.size):
			drop[best.file], best, bestIsNeeded = best.mtime, v, isNeeded
		default:
			drop[v.file] = v.mtime
		}
	}
	s.candidates = slices.DeleteFunc(s.candidates, func(v candidate) bool {
		_, *v.thinned = drop[v.file]
		return *v.thinned
	})
	return drop, isBusy
}

// due returns what is to be removed from each path that has work, by its newest file, and when to ask again, or zero.
func (r *recent) due(now time.Time) (work map[string]map[string]int64, next time.Time) {
	r.Lock()
	defer r.Unlock()
	work, crowded := make(map[string]map[string]int64), len(r.byPath) >= maxSeries
	for p, s := range r.byPath {
		drop, isBusy := s.thin(now)
		if len(drop) > 0 {
			work[s.last.file] = drop
		}
		if !s.compactAt.IsZero() && !now.Before(s.compactAt) {
			if work[s.last.file], s.compactAt = drop, s.last.at.Add(CompactAfter); !now.Before(s.compactAt) {
				s.compactAt = time.Time{}
			}
		}
		switch idle := now.Sub(s.last.at); {
		case !s.compactAt.IsZero(), isBusy && idle < followFor:
			if at := now.Add(max(paces[0].minAge, idle/2)); next.IsZero() || at.Before(next) {
				next = at
			}
		case idle >= LongPause, crowded && len(s.candidates) == 0:
			delete(r.byPath, p)
		}
	}
	return work, next
}

// Thin removes versions of the files that keep changing, and turns those of large files into differences. It returns
// when it has more to do unless the history changes first, or zero. A version that it fails to remove stays.
func (h *History) Thin(ctx context.Context, now time.Time) (next time.Time, failed error) {
	work, next := h.recent.due(now)
	if len(work) > 0 {
		failed = h.FinishPatches()
	}
	dir, files := "", map[string][]string(nil)
	for _, last := range slices.Sorted(maps.Keys(work)) {
		var err error
		if path.Dir(last) != dir {
			dir = path.Dir(last)
			files, err = h.versionsIn(dir, nil)
		}
		failed = errors.Join(failed, err, ignoreNotKept(h.thinPath(ctx, files[baseOf(last)], work[last], now)))
	}
	return next, failed
}
