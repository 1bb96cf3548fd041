package replica

import (
	"iter"
	"sync/atomic"
	"time"

	"resonate/merkle"
	"resonate/replica/internal/subset/readahead"
)

// This file downloads the files that package readahead picks. Each is a demand that no program waits for.

// readAhead is the state of that.
type readAhead struct {
	*readahead.Walker
	awaitsOpens atomic.Bool // for goroutines other than the loop
}

// Used notes that a program opens a file.
func (r *Replica) Used(path string) {
	if r.cache.Used(path); r.ahead.awaitsOpens.Load() {
		r.loop.TryPost(func() { r.ahead.Opened(path, time.Now()) }) // an open does not wait for a busy loop
	}
}

// tendReadAhead starts the downloads that follow from the last reads.
func (r *Replica) tendReadAhead(now time.Time) {
	if again := r.ahead.Expire(now); again > 0 {
		r.loop.WakeIn(again)
	}
	files := r.ahead.Plan()
	r.ahead.awaitsOpens.Store(r.ahead.AwaitsOpens())
	for _, f := range files {
		r.cache.ReadAhead(f.Path)
		r.addDemand(f.Path).guessed = true
		r.fetchAbsent(f.Path)
	}
}

// A walkedFolder is a replica as package readahead needs it.
type walkedFolder struct{ r *Replica }

func (f walkedFolder) Children(dir string) iter.Seq2[string, *merkle.Entry] {
	return f.r.tree.Children(dir)
}

func (f walkedFolder) Room() int64 { return f.r.cache.Room() }

func (f walkedFolder) Missing(path string) (int64, bool) {
	if f.r.at(path).is(demanded|inbound) || !f.r.isNotDownloaded(path) {
		return 0, false
	}
	return f.r.tree.Get(path).Size, true
}
