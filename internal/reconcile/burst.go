package reconcile

import (
	"slices"
	"time"
)

// A Burst sets how many simultaneous deletions and rewrites need the user's approval: more than Files, and more than
// Share of the folder's files. The zero Burst holds nothing back.
type Burst struct {
	Files int
	Share float64 // 0 to 1
}

// ExceededBy reports whether the changes of n files of total are a burst.
func (b Burst) ExceededBy(n, total int) bool {
	return n > b.Files && float64(n) > b.Share*float64(total)
}

// DefaultBurst holds back more than 100 files and half of the folder.
var DefaultBurst = Burst{Files: 100, Share: 0.5}

// Once more than an eighth of Burst.Files deletions and rewrites have come within burstRecent, they wait until there is
// a pause of burstQuiet, and are then judged together. Any deletion waits for burstPause, because a program removes a
// directory file by file. The exception is a file that keeps coming and going, such as a database journal, because the
// next user is waiting for that deletion.
const (
	burstQuiet  = 60 * time.Millisecond
	burstRecent = 500 * time.Millisecond
	burstPause  = 8 * time.Millisecond
)

// BurstMemory is how long a published change counts towards a burst. It is also the longest that a change waits for
// others, since a program may never pause.
const BurstMemory = 10 * time.Second

// A Verdict is the decision about deletions and rewrites that are waiting to be published.
type Verdict int

// The verdicts.
const (
	Unchecked Verdict = iota // no Guard was asked yet
	Go                       // send them
	Postpone                 // more are coming; ask again
	Hold                     // too many; they need the user's approval
)

// A Guard judges a stream of deletions and rewrites. It reads no clock: the caller passes the time. Not safe for
// concurrent use.
type Guard struct {
	Burst     Burst
	published []publishedFiles     // published within the last BurstMemory
	counted   map[string]fileState // the files of passed, each once
	gone      int                  // how many of counted are deleted
	count     int                  // number of waiting changes at the last Judge
	grown     time.Time            // when that number last grew
	since     time.Time            // when the first of them began to wait; zero if none is waiting
}

// A fileState is the state of a file whose change was recently published.
type fileState struct {
	gone bool // it is deleted now
	back bool // it was deleted and created again
}

type publishedFiles struct {
	at    time.Time
	files []string // by path
}

// Waiting describes the changes that are waiting to be published.
type Waiting struct {
	Deletions, Rewrites int
	Again               int       // how many of them are of files for which Counted is true
	Recreated           int       // how many of the deletions are of files for which Recreated is true
	Unselected          int       // how many of the deletions may only be meant to free an unselected directory
	Held                int       // held changes of other files that belong to the same burst: see IsRecentHold
	HeldEarlier         int       // other held changes of a burst that a first scan has found again; they count if many are waiting
	Last                time.Time // when the last one of them was seen
	Total               int       // synced files in the folder, before the waiting and held changes
}

// Judge returns the verdict on the waiting changes. With Postpone it also returns when to ask again.
func (g *Guard) Judge(w Waiting, now time.Time) (Verdict, time.Duration) {
	if count := w.Deletions + w.Rewrites; count > g.count {
		g.count, g.grown = count, w.Last
	}
	if g.since.IsZero() {
		g.since = now
	}
	verdict, again := g.judge(w, now)
	if verdict != Postpone {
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
	for _, p := range g.published {
		before += len(p.files)
		if now.Sub(p.at) <= burstRecent {
			recent += len(p.files)
		}
	}
	quiet := now.Sub(g.grown)
	sum := waiting - w.Again + before + w.Held
	if waiting > g.few() {
		sum += w.HeldEarlier
	}
	burst := g.Burst.ExceededBy(sum, w.Total+g.gone)
	burst = burst || w.Unselected > 0 // the user may only want the space, and believe that syncing has ended there
	switch {
	case waiting == 0:
		return Go, 0
	case burst && quiet < burstQuiet: // the files may yet turn out to be only moved
		return Postpone, burstQuiet - quiet
	case burst:
		return Hold, 0
	case now.Sub(g.since) >= BurstMemory:
		return Go, 0
	case waiting+recent > g.few() && quiet < burstQuiet:
		return Postpone, burstQuiet - quiet
	case w.Deletions > w.Recreated && quiet < burstPause:
		return Postpone, burstPause - quiet
	}
	return Go, 0
}

// few is how many changes are published without waiting for more.
func (g *Guard) few() int { return g.Burst.Files / 8 }

// Many reports whether the waiting and the recently published changes are enough to matter for a later burst.
func (g *Guard) Many(w Waiting) bool {
	return g.Burst != Burst{} && w.Deletions+w.Rewrites+len(g.counted) > g.few()
}

// Recent returns the paths of the published changes that still count.
func (g *Guard) Recent() (paths []string) {
	for _, p := range g.published {
		paths = append(paths, p.files...)
	}
	return paths
}

// Discount stops counting the published changes of some files, which have turned out to be harmless.
func (g *Guard) Discount(harmless map[string]bool) {
	for i, p := range g.published {
		g.published[i].files = slices.DeleteFunc(p.files, func(path string) bool { return harmless[path] })
	}
	for path := range harmless {
		g.uncount(path)
	}
}

func (g *Guard) uncount(path string) {
	g.NoteSynced(path, true)
	delete(g.counted, path)
}

// forget drops the changes that were published too long ago to count.
func (g *Guard) forget(now time.Time) {
	for len(g.published) > 0 && now.Sub(g.published[0].at) > BurstMemory {
		for _, path := range g.published[0].files {
			g.uncount(path)
		}
		g.published = g.published[1:]
	}
}

// Counted reports whether a change of the file at path was published recently enough to still count.
func (g *Guard) Counted(path string, now time.Time) bool {
	g.forget(now)
	_, counted := g.counted[path]
	return counted
}

// IsRecreated reports whether the file at path was recently deleted and created again.
func (g *Guard) IsRecreated(path string) bool { return g.counted[path].back }

// IsRecentHold reports whether a change that was held at the given time, and still needs approval, belongs with the
// changes that are judged now. Changes that closely follow a burst are part of it.
func (g *Guard) IsRecentHold(held, now time.Time) bool { return now.Sub(held) <= BurstMemory }

// Passed records that changes of these files are published.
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
		g.counted = make(map[string]fileState)
	}
	for _, path := range files {
		g.counted[path] = fileState{}
	}
	g.published = append(g.published, publishedFiles{now, files})
}

// NoteSynced records whether a file now exists at path. Recently deleted files still count towards the size of the
// folder.
func (g *Guard) NoteSynced(path string, there bool) {
	f, counted := g.counted[path]
	switch {
	case !counted || f.gone == !there:
		return
	case there:
		g.gone--
	default:
		g.gone++
	}
	g.counted[path] = fileState{gone: !there, back: f.back || there}
}

// Decided records that the user has approved or undone the held changes. Later changes are not part of that burst.
func (g *Guard) Decided() { g.published, g.counted, g.gone = nil, nil, 0 }
