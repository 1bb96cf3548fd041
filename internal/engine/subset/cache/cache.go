// Package cache keeps the files of a lazy node within its cache size.
//
// Above that size, the node evicts files that were read ahead and never opened, and then the least recently used ones.
// It evicts a file only when a peer that is not lazy has just proved that it stores the file. The node saves a
// record of the file's absence before it touches the disk. So a crash never makes an eviction look like a deletion.
//
// Room says how much may be read ahead.
package cache

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/history"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/subset/pins"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/timers"
)

const (
	countRest  = time.Second / 10 // the least time between two counts
	countShare = 20               // counting takes at most 1/countShare of the time
	proofRest  = 10 * time.Second // the pause after a round in which no file could be evicted
	proveMost  = 4096             // files evicted at a time
	lastRest   = time.Minute      // the longest pause before the keepers are asked again about files that they lack
)

// A Host is what a Cache needs of its replica. The loop calls it.
type Host interface {
	// FetchPinned begins to download the pinned files at and below a path.
	FetchPinned(path string)
	// Downloading returns the size in bytes of the files that are being downloaded for programs, and of those that are
	// being read ahead.
	Downloading() (needed, ahead int64)
	// MayEvict reports whether the file at a path is exactly its synced version e, and no work on it is pending.
	MayEvict(path string, e *merkle.Entry) bool
	// Flush returns when the log of intents is on the disk.
	Flush() error
	// Evict removes a file from the disk, unless a program uses it.
	Evict(path, temp string) error
	// TempName returns the name of a new temporary file, through which a file is evicted.
	TempName() string
}

// A Tracker knows who stores a file. *copies.Tracker is one.
type Tracker interface {
	Keepers() []*session.Peer
	Mirrored() bool
	Prove(context.Context, *session.Peer, *safefs.Root, []replication.File) ([]replication.Answer, error)
}

// Config has the dependencies and the settings of a Cache.
type Config struct {
	Lazy        bool  // if false, nothing is ever evicted
	Size        int64 // in bytes; 0: any
	Root        *safefs.Root
	Catalog     *catalog.Catalog
	Loop        *loop.Loop
	Replication Tracker
	Pins        *pins.Set
	Parts       *transfer.PartialDownloads
	History     *history.Pruner
	Host        Host
	Log         *slog.Logger
}

// A Cache decides which files to evict. It belongs to the replica's loop, except for Used.
type Cache struct {
	Config

	unchanged bool      // nothing was put here since the last count
	counted   time.Time // the time of that count
	took      time.Duration
	after     time.Time // the earliest time of the next eviction; zero: any time
	room      int64     // what that count has left for old versions
	free      int64     // what it has left for read-ahead, less the downloads that have begun since
	roomDue   bool      // the history has yet to get that limit
	proving   bool      // peers are being asked to prove that they have the files to evict

	// Files that no keeper stores are passed over for a while, so that others are evicted instead.
	unproved map[string]bool
	retry    time.Time      // when that ends
	rest     timers.Backoff // how long it lasts; it doubles while no file is evicted

	mu   sync.Mutex
	used map[string]time.Time // when programs have opened files through the mount; zero: it was only read ahead
}

// New returns a Cache that counts the files at its first FetchAndEvict.
func New(c Config) *Cache {
	return &Cache{Config: c, used: make(map[string]time.Time), unproved: make(map[string]bool)}
}

// Used notes that a program opens a file.
func (c *Cache) Used(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Size > 0 {
		c.used[path] = time.Now()
	}
}

// ReadAhead notes that a file is downloaded although no program has asked for it.
func (c *Cache) ReadAhead(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, opened := c.used[path]; !opened && c.Size > 0 {
		c.used[path] = time.Time{}
	}
}

// Reserve notes that a download of some bytes begins.
func (c *Cache) Reserve(bytes int64) { c.free, c.unchanged = c.free-bytes, false }

// Room returns how many bytes can be read ahead without displacing a file or an old version. It is 0 unless a peer that
// keeps everything is connected: a lazy one would download the files too.
func (c *Cache) Room() int64 {
	switch {
	case len(c.Replication.Keepers()) == 0:
		return 0
	case c.Size == 0:
		return c.History.Spare()
	}
	return c.free - c.History.CachedBytes()
}

// Recount makes the next FetchAndEvict count the files again.
func (c *Cache) Recount() { c.unchanged = false }

// Usage describes the cache for the status. It leaves out the downloads that are under way.
func (c *Cache) Usage() *control.OnDemand {
	out := &control.OnDemand{CacheSize: c.Size, Pinned: c.Pins.Len()}
	out.PartialBytes, out.HistoryBytes = c.Parts.Bytes(), c.History.CachedBytes()
	for _, rec := range c.Catalog.AllRecords() {
		if rec.Kind == merkle.File && !rec.Ignored {
			out.Here++
			out.HereBytes += rec.Size
		}
	}
	return out
}

// A candidate is a file that may be evicted.
type candidate struct {
	path   string
	size   int64
	entry  *merkle.Entry
	used   int64 // nanoseconds since 1970; 0: it was only read ahead
	proved bool
}

// FetchAndEvict downloads pinned files, and evicts others when they exceed the cache size.
func (c *Cache) FetchAndEvict(now time.Time) {
	c.unchanged = c.unchanged && c.Catalog.DirtyCount() == 0
	if !c.after.IsZero() && !now.Before(c.after) {
		c.unchanged, c.after = false, time.Time{}
	} else if !c.after.IsZero() {
		c.Loop.WakeIn(c.after.Sub(now))
	}
	c.retryUnproved(now)
	if c.unchanged && c.roomDue && c.Replication.Mirrored() { // so no peer needs this history
		c.History.LimitCached(c.room)
		c.roomDue = false
	}
	if !c.Lazy || c.Size == 0 && c.Pins.Len() == 0 || c.unchanged || c.proving || !c.Catalog.Scanned() {
		return
	}
	keepers := c.Replication.Keepers()
	if len(keepers) == 0 {
		c.Parts.Limit(cmp.Or(c.Size, math.MaxInt64))
		return // until one connects
	}
	if wait := max(countRest, countShare*c.took) - now.Sub(c.counted); wait > 0 {
		c.Loop.WakeIn(wait)
		return
	}
	c.unchanged, c.counted = true, now
	for _, pin := range c.Pins.List() { // a rename may have brought files there
		c.Host.FetchPinned(pin)
	}
	list, here := c.evictable()
	if c.took = time.Since(now); c.Size == 0 {
		return
	}
	most := min(c.Size, here+c.History.Spare())
	needed, ahead := c.Host.Downloading()
	here += needed
	here += c.Parts.Limit(max(most-here, most/4, 0))
	c.room, c.free, c.roomDue = most-here, most-here-ahead, true
	c.Loop.WakeIn(0)
	if here <= most || !c.after.IsZero() {
		return
	}
	list = victims(list, here-most, most/10) // some more, so that the next file finds room
	if len(list) == 0 {
		return // until something changes
	}
	c.proving = true
	c.Loop.Go(func() { c.makeRoom(keepers, list) })
}

// retryUnproved makes the files that were passed over candidates again, when that is due.
func (c *Cache) retryUnproved(now time.Time) {
	switch wait := c.retry.Sub(now); {
	case len(c.unproved) == 0:
	case wait > 0:
		c.Loop.WakeIn(wait)
	default:
		clear(c.unproved)
		c.unchanged = false
	}
}

// makeRoom evicts the files that a peer proves to have. It runs on a worker, and hands the loop a few at a time.
func (c *Cache) makeRoom(keepers []*session.Peer, list []candidate) {
	slices.SortStableFunc(keepers, func(a, b *session.Peer) int { return cmp.Compare(a.Link.RTT(), b.Link.RTT()) })
	for _, p := range keepers {
		c.prove(p, list)
	}
	gone := 0
	for some := range slices.Chunk(list, 32) {
		if c.Loop.Do(c.Loop.Context(), func() { gone += c.evictAll(some) }) != nil {
			return
		}
	}
	c.Log.Debug("evicted files from the cache", "files", gone, "of", len(list))
	c.Loop.Post(func() { c.endRound(list, gone) })
}

// endRound schedules what follows a round that has evicted so many files of a list.
func (c *Cache) endRound(list []candidate, gone int) {
	c.proving, c.unchanged = false, false // there may be more
	if gone > 0 {
		c.rest.Reset()
	}
	before := len(c.unproved)
	for _, file := range list {
		if !file.proved {
			c.unproved[file.path] = true
		}
	}
	switch passedOver := len(c.unproved) > before; {
	case passedOver && before == 0:
		c.retry = time.Now().Add(c.rest.Next(proofRest, lastRest))
	case !passedOver && gone == 0:
		c.after = time.Now().Add(proofRest)
	}
}

// evictable returns the files that may be evicted, and the total size of all files on disk.
func (c *Cache) evictable() (list []candidate, here int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.used, func(path string, _ time.Time) bool { return !c.Catalog.Tree.Get(path).Live() })
	for path, rec := range c.Catalog.AllRecords() {
		if rec.Kind != merkle.File || rec.Ignored {
			continue
		}
		here += rec.Size
		if e := c.Catalog.Tree.Get(path); !c.unproved[path] && c.Host.MayEvict(path, e) {
			file := candidate{path: path, size: rec.Size, entry: e, used: rec.CTime}
			if at, ok := c.used[path]; ok && at.IsZero() {
				file.used = 0
			} else if ok {
				file.used = max(file.used, at.UnixNano())
			}
			list = append(list, file)
		}
	}
	return list, here
}

// victims returns the least recently used files that add up to excess and extra bytes, and at most proveMost of them.
// If the files that were only read ahead cover the excess, it returns no others.
func victims(list []candidate, excess, extra int64) []candidate {
	slices.SortFunc(list, func(a, b candidate) int { return cmp.Compare(a.used, b.used) })
	n := 0
	for ; n < min(len(list), proveMost) && excess+extra > 0; n++ {
		if excess <= 0 && list[n].used != 0 && list[n-1].used == 0 {
			break
		}
		excess -= list[n].size
	}
	return list[:n]
}

// prove asks a keeper to prove that it stores the files that are not proved yet. It runs on a worker.
func (c *Cache) prove(p *session.Peer, list []candidate) {
	var files []replication.File
	var whose []*candidate
	for i := range list {
		if file := &list[i]; !file.proved {
			files, whose = append(files, replication.File{Path: file.path, Entry: file.entry}), append(whose, file)
		}
	}
	answers, err := c.Replication.Prove(c.Loop.Context(), p, c.Root, files)
	if err != nil {
		c.Log.Debug("a peer did not confirm that it has the file", "peer", p.ID.Short(), "cause", err)
	}
	for i, a := range answers {
		whose[i].proved = a.Stores()
	}
}

// evictAll evicts the proved files that have not changed since, and returns how many it evicted.
func (c *Cache) evictAll(list []candidate) (gone int) {
	var paths []string
	for _, file := range list {
		if e := c.Catalog.Tree.Get(file.path); file.proved && c.Host.MayEvict(file.path, e) && e.Content == file.entry.Content {
			paths = append(paths, file.path)
		}
	}
	return c.Evict(paths, func(string) bool { return true })
}

// Evict removes synced files from the disk without deleting them elsewhere, and returns how many it removed. The caller
// knows that a peer stores them. may has the last word on each, after the flush.
func (c *Cache) Evict(paths []string, may func(path string) bool) (gone int) {
	if len(paths) == 0 {
		return 0
	}
	// After a crash, a file that is missing without such a record counts as deleted. Disk is for one that is still
	// there.
	records := make([]index.Intent, len(paths))
	for i, path := range paths {
		absent := &index.Record{Entry: c.Catalog.Tree.Get(path), Before: c.Catalog.Record(path).Before()}
		records[i] = intent.Evict(path, absent, c.Catalog.CurrentDisk(path), c.Host.TempName())
	}
	err := cmp.Or(c.Root.At("evict.intent"), c.Catalog.WriteAhead(records...), c.Host.Flush())
	for i, path := range paths {
		if c.Catalog.RecordChanged(path); err != nil || !may(path) {
			continue
		}
		if err := c.Host.Evict(path, records[i].Temp); err != nil {
			c.Log.Debug("cannot evict a file", "path", path, "cause", err)
			continue
		}
		c.mu.Lock()
		delete(c.used, path)
		c.mu.Unlock()
		gone++
	}
	return gone
}
