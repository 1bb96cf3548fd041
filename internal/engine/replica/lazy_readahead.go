package replica

import (
	"iter"
	"sync/atomic"
	"time"

	"resonate/internal/engine/subset/readahead"
	"resonate/merkle"
)

// This file downloads the files that a program is likely to read next. Package readahead picks them, and each becomes a
// demand that no program waits for yet. lazyfiles.go explains files on demand.

// readAhead is a readahead.Walker with a flag that other goroutines may read.
type readAhead struct {
	*readahead.Walker
	// awaitsOpens is true while read-ahead needs to hear of the files that programs open. While it is false, an open
	// does not involve the loop.
	awaitsOpens atomic.Bool
}

// Used tells the cache and read-ahead that a program opens a file.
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

// A walkedFolder implements readahead.Folder.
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
