package replica

import (
	"iter"
	"sync/atomic"
	"time"

	"resonate/internal/engine/subset/readahead"
	"resonate/merkle"
)

// This file downloads the files that package readahead picks. Each is a demand that no program waits for.

// readAhead is the state of that.
type readAhead struct {
	*readahead.Walker
	awaitsOpens atomic.Bool // for goroutines other than the loop
}

// Used notes that a program opens a file.
func (lz *lazyFiles) Used(path string) {
	if lz.cache.Used(path); lz.mountView.ahead.awaitsOpens.Load() {
		lz.loop.TryPost(func() { lz.mountView.ahead.Opened(path, time.Now()) }) // an open does not wait for a busy loop
	}
}

// startReadAhead starts the downloads that follow from the last reads.
func (lz *lazyFiles) startReadAhead(now time.Time) {
	if again := lz.mountView.ahead.Expire(now); again > 0 {
		lz.loop.WakeIn(again)
	}
	files := lz.mountView.ahead.Plan()
	lz.mountView.ahead.awaitsOpens.Store(lz.mountView.ahead.AwaitsOpens())
	for _, f := range files {
		lz.cache.ReadAhead(f.Path)
		lz.mountView.addDemand(f.Path).guessed = true
		lz.backlog.fetchAbsent(f.Path)
	}
}

// A walkedFolder is lazyFiles as package readahead needs it.
type walkedFolder struct{ lz *lazyFiles }

func (f walkedFolder) Children(dir string) iter.Seq2[string, *merkle.Entry] {
	return f.lz.tree.Children(dir)
}

func (f walkedFolder) Room() int64 { return f.lz.cache.Room() }

func (f walkedFolder) Missing(path string) (int64, bool) {
	if f.lz.at(path).is(demanded|inbound) || !f.lz.isNotDownloaded(path) {
		return 0, false
	}
	return f.lz.tree.Get(path).Size, true
}
