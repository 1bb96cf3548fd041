// Package reread queues the files that must be hashed again although their size and times match their records. Each has
// one or more reasons why its content may have changed unnoticed. Until a file is read, its record proves nothing about
// its content.
package reread

import (
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder"
)

// A Reason says why a file is queued, and so when it is read. Reasons can be combined with |.
type Reason uint8

const (
	// Tick means that a write in the current tick of the disk's clock would show neither in the file's times nor as an
	// event. The file is read when the tick is over: see Due.
	Tick Reason = 1 << iota
	// Boot means that the machine was not shut down cleanly. fdatasync writes a file's bytes and not its times, so the
	// file may have new content with the recorded times. It is read in the background: see Reader.
	Boot
	// FailedSync means that the file was written before a sync that failed. It is read from the disk itself, after the
	// next good sync.
	FailedSync

	// Any matches all reasons.
	Any = Tick | Boot | FailedSync
)

// A Queue holds the files to be read again. The zero Queue is empty. The loop owns it.
type Queue struct {
	tick       paths[time.Time] // when each is due
	boot       backlog
	failedSync paths[bool]
}

// AfterTick queues a file to be read again at due, when the current tick of the disk's clock is over.
func (q *Queue) AfterTick(path string, due time.Time) { q.tick.add(path, due) }

// AfterSync queues a file to be read again because an fsync has failed since it was written.
func (q *Queue) AfterSync(path string) { q.failedSync.add(path, true) }

// Has reports whether a file is queued for one of the reasons.
func (q *Queue) Has(path string, why Reason) bool {
	return why&Tick != 0 && !q.tick[path].IsZero() || why&Boot != 0 && q.boot.has(path) || why&FailedSync != 0 && q.failedSync[path]
}

// Len returns how many files are queued for why, which must be a single reason.
func (q *Queue) Len(why Reason) int { return q.part(why).Len() }

// Remove clears why, which must be a single reason, for a file. It reports whether the file was queued for it.
func (q *Queue) Remove(path string, why Reason) bool { return q.part(why).Remove(path) }

// Below returns, sorted, the files at and below top that are queued for a single reason.
func (q *Queue) Below(top string, why Reason) (list []string) {
	covers := folder.Below(top)
	for path := range q.part(why).All() {
		if covers(path) {
			list = append(list, path)
		}
	}
	slices.Sort(list)
	return list
}

// Due yields the files that wait for the end of a tick of the disk's clock, with that time. The caller may remove them
// meanwhile.
func (q *Queue) Due() iter.Seq2[string, time.Time] { return maps.All(q.tick) }

// Move follows a file that was renamed.
func (q *Queue) Move(from, to string) {
	q.tick.Move(from, to)
	q.boot.move(from, to)
	q.failedSync.Move(from, to)
}

// A part has the files that are queued for one reason.
type part interface {
	Len() int
	All() iter.Seq[string]
	Remove(path string) bool
}

func (q *Queue) part(why Reason) part {
	switch why {
	case Tick:
		return &q.tick
	case Boot:
		return &q.boot
	case FailedSync:
		return &q.failedSync
	}
	panic("reread: not a single reason")
}

// paths is an unordered set of queued files, each with a value. It takes no memory while it is empty.
type paths[V any] map[string]V

func (p *paths[V]) add(path string, v V) {
	if *p == nil {
		*p = make(paths[V])
	}
	(*p)[path] = v
}

func (p *paths[V]) Len() int              { return len(*p) }
func (p *paths[V]) All() iter.Seq[string] { return maps.Keys(*p) }

func (p *paths[V]) Remove(path string) bool {
	_, had := (*p)[path]
	delete(*p, path)
	if len(*p) == 0 {
		*p = nil
	}
	return had
}

func (p *paths[V]) Move(from, to string) {
	if v, ok := (*p)[from]; ok {
		p.Remove(from)
		p.add(to, v)
	}
}
