package reconcile

import "time"

// A Burst says how many deletions and rewrites at once are too many to be let out unasked: more than Files, and more
// than Share of the folder's files. The zero Burst holds nothing back.
type Burst struct {
	Files int
	Share float64 // 0 to 1
}

// DefaultBurst holds back more than 100 files and half of the folder.
var DefaultBurst = Burst{Files: 100, Share: 0.5}

// burstQuiet is how long deletions and rewrites must have paused for a burst to be over, and be judged as a whole, once
// more than an eighth of Burst.Files came within burstRecent. A deletion waits for burstPause: what removes a directory
// removes file after file. Only what comes and goes does not: the journal of a database, for which the next user waits.
const (
	burstQuiet  = 60 * time.Millisecond
	burstRecent = 500 * time.Millisecond
	burstPause  = 8 * time.Millisecond
)

// burstMemory is how long a change that was let out counts towards a burst; and the longest that one is made to wait for
// others, since some program may never pause.
const burstMemory = 10 * time.Second

// A Verdict is what is to be done with deletions and rewrites that wait to be published.
type Verdict int

// The verdicts.
const (
	Unjudged Verdict = iota // no Guard was asked yet
	Go                      // send them
	Wait                    // more are coming: ask again
	Hold                    // too many: only with the user's word
)

// A Guard judges a stream of deletions and rewrites. It reads no clock: the time is handed in. Not safe for concurrent
// use.
type Guard struct {
	Burst   Burst
	passed  []passing       // let out in the last burstMemory
	counted map[string]fate // the files of passed, each once
	gone    int             // how many of counted are
	count   int             // of what waits, when last judged
	grown   time.Time       // when the last one was added to them
	since   time.Time       // when the first of them began to wait; zero: none does
}

// A fate is what became of a file of which a change was let out.
type fate struct {
	gone bool // by now
	back bool // it was gone, and was made anew
}

type passing struct {
	at    time.Time
	files []string // by path
}

// Waiting are the changes that wait to be let out.
type Waiting struct {
	Deletions, Rewrites int
	Again               int       // how many of them are of files that Counted knows
	Fleeting            int       // how many of the deletions are of files that Fleeting knows
	Held                int       // changes of other files that belong with them: see Lately
	Last                time.Time // when the last one of them was seen
	Total               int       // files in the folder, as it is agreed: before them, and before what is held
}

// Judge decides over the changes that wait. With Wait comes how long to wait before asking again.
func (g *Guard) Judge(w Waiting, now time.Time) (Verdict, time.Duration) {
	if count := w.Deletions + w.Rewrites; count > g.count {
		g.count, g.grown = count, w.Last
	}
	if g.since.IsZero() {
		g.since = now
	}
	verdict, again := g.judge(w, now)
	if verdict != Wait {
		g.count, g.since = 0, time.Time{}
	}
	return verdict, again
}

func (g *Guard) judge(w Waiting, now time.Time) (Verdict, time.Duration) {
	if g.Burst == (Burst{}) {
		return Go, 0
	}
	g.forget(now)
	waiting, before, recent := w.Deletions+w.Rewrites, 0, 0
	for _, p := range g.passed {
		before += len(p.files)
		if now.Sub(p.at) <= burstRecent {
			recent += len(p.files)
		}
	}
	quiet := now.Sub(g.grown)
	sum := waiting - w.Again + before + w.Held
	burst := sum > g.Burst.Files && float64(sum) > g.Burst.Share*float64(w.Total+g.gone)
	switch {
	case waiting == 0:
		return Go, 0
	case burst && quiet < burstQuiet: // it may yet turn out that the files were only moved
		return Wait, burstQuiet - quiet
	case burst:
		return Hold, 0
	case now.Sub(g.since) >= burstMemory:
		return Go, 0
	case waiting+recent > g.Burst.Files/8 && quiet < burstQuiet:
		return Wait, burstQuiet - quiet
	case w.Deletions > w.Fleeting && quiet < burstPause:
		return Wait, burstPause - quiet
	}
	return Go, 0
}

// forget drops what was let out too long ago to count.
func (g *Guard) forget(now time.Time) {
	for len(g.passed) > 0 && now.Sub(g.passed[0].at) > burstMemory {
		for _, path := range g.passed[0].files {
			g.Agreed(path, true)
			delete(g.counted, path)
		}
		g.passed = g.passed[1:]
	}
}

// Counted tells whether a change of the file at path was let out so lately that it counts still.
func (g *Guard) Counted(path string, now time.Time) bool {
	g.forget(now)
	_, counted := g.counted[path]
	return counted
}

// Fleeting tells whether the file at path was deleted and made anew so lately that it counts still.
func (g *Guard) Fleeting(path string) bool { return g.counted[path].back }

// Lately tells whether what was held at a time, and waits still for the user's word, belongs with what is judged now:
// what comes close behind a burst is part of it.
func (g *Guard) Lately(held, now time.Time) bool { return now.Sub(held) <= burstMemory }

// Passed tells the guard that changes of files are let out.
func (g *Guard) Passed(paths []string, now time.Time) {
	var files []string
	for _, path := range paths {
		if _, counted := g.counted[path]; !counted {
			files = append(files, path)
		}
	}
	if len(files) == 0 || g.Burst == (Burst{}) {
		return
	}
	if g.counted == nil {
		g.counted = make(map[string]fate)
	}
	for _, path := range files {
		g.counted[path] = fate{}
	}
	g.passed = append(g.passed, passing{now, files})
}

// Agreed tells the guard whether a file stands at path by now: what was deleted lately was one of the folder's files.
func (g *Guard) Agreed(path string, there bool) {
	f, counted := g.counted[path]
	switch {
	case !counted || f.gone == !there:
		return
	case there:
		g.gone--
	default:
		g.gone++
	}
	g.counted[path] = fate{gone: !there, back: f.back || there}
}

// Decided tells the guard that the user has approved what was held, or has had it undone: what he does next is no part
// of it.
func (g *Guard) Decided() { g.passed, g.counted, g.gone = nil, nil, 0 }

// Approved records that the user has approved what was held.
//
// Deprecated: Use [Guard.Decided].
func (g *Guard) Approved() { g.Decided() }
