package replica

import (
	"cmp"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// A lazy node has room for CacheSize bytes. Beyond that it evicts the least recently used files. It evicts a file only
// when a peer that keeps everything has just proved that it has the content. The node saves a record of the file's
// absence before it touches the disk. So a crash never makes an eviction look like a deletion.

// caching is the loop's state of what a lazy node has on its disk.
type caching struct {
	still   bool      // nothing was put here since the last count
	counted time.Time // the time of that count
	took    time.Duration
	after   time.Time // no file is evicted before; zero: at any time
	room    int64     // what that count has left for old versions
	roomDue bool      // the history has yet to be told
	proving bool      // peers are being asked to prove that they have the files to evict
}

// uses are the times at which programs have opened files through the mount.
type uses struct {
	mu sync.Mutex
	at map[string]time.Time
}

const (
	countRest  = time.Second / 10 // the least time between two counts
	proofRest  = 10 * time.Second // the pause after a round in which no file could be evicted
	proveMost  = 4096             // files evicted at a time
	proofBytes = 64               // bytes of each file that a peer is asked for
	proofTime  = time.Minute      // for its answer
)

// Used notes that a program opens a file.
func (r *Replica) Used(path string) {
	r.uses.mu.Lock()
	defer r.uses.mu.Unlock()
	if r.uses.at == nil {
		r.uses.at = make(map[string]time.Time)
	}
	r.uses.at[path] = time.Now()
}

// A cached is a file that may be evicted.
type cached struct {
	path    string
	size    int64
	content merkle.Hash
	used    int64 // nanoseconds since 1970
	proved  bool
}

// tendCache downloads pinned files, and evicts others when they exceed the cache size.
func (r *Replica) tendCache(now time.Time) {
	r.still = r.still && r.catalog.DirtyCount() == 0
	if !r.after.IsZero() && !now.Before(r.after) {
		r.still, r.after = false, time.Time{}
	} else if !r.after.IsZero() {
		r.loop.WakeIn(r.after.Sub(now))
	}
	hasAll := func(p *peer) bool { return p.Root == r.tree.Root().State }
	if r.still && r.roomDue && slices.ContainsFunc(r.keepers(), hasAll) { // so no peer needs this history
		r.keeper.LimitCached(r.room)
		r.roomDue = false
	}
	if !r.o.Lazy || r.o.CacheSize == 0 && r.pins.Len() == 0 || r.still || r.proving || !r.scanned {
		return
	}
	keepers := r.keepers()
	if len(keepers) == 0 {
		r.parts.Limit(cmp.Or(r.o.CacheSize, math.MaxInt64))
		return // until one connects
	}
	if wait := max(countRest, scanRest*r.took) - now.Sub(r.counted); wait > 0 {
		r.loop.WakeIn(wait)
		return
	}
	r.still, r.counted = true, now
	r.pins.Follow(r.tree, now)
	for _, pin := range r.pins.List() { // a rename may have brought files there
		r.fetchPinned(pin)
	}
	list, here := r.evictable()
	if r.took = time.Since(now); r.o.CacheSize == 0 {
		return
	}
	most := min(r.o.CacheSize, here+r.keeper.Spare())
	for _, p := range r.paths.with(demanded) {
		if in := p.first(); in != nil {
			here += in.theirs.Size
		}
	}
	here += r.parts.Limit(max(most-here, most/4, 0))
	r.room, r.roomDue = most-here, true
	r.loop.WakeIn(0)
	if here <= most || !r.after.IsZero() {
		return
	}
	list = oldest(list, here-most+most/10) // some more, so that the next file finds room
	if len(list) == 0 {
		return // until something changes
	}
	r.proving = true
	r.loop.Go(func() { r.makeRoom(keepers, list) })
}

// makeRoom evicts the files that a peer proves to have. It runs beside the loop, and hands the loop a few at a time.
func (r *Replica) makeRoom(keepers []*peer, list []cached) {
	for _, p := range keepers {
		r.prove(p, list)
	}
	gone := 0
	for some := range slices.Chunk(list, 32) {
		if r.loop.Do(r.ctx, func() { gone += r.evictAll(some) }) != nil {
			return
		}
	}
	r.log.Debug("evicted files from the cache", "files", gone, "of", len(list))
	r.loop.Post(func() {
		r.proving, r.still = false, false // there may be more
		if gone == 0 {
			r.after = time.Now().Add(proofRest)
		}
	})
}

// evictable returns the files that may be evicted, and the total size of all files on disk.
func (r *Replica) evictable() (list []cached, here int64) {
	r.uses.mu.Lock()
	defer r.uses.mu.Unlock()
	for path, rec := range r.catalog.AllRecords() {
		if rec.Kind != merkle.File || rec.Ignored {
			continue
		}
		here += rec.Size
		if e := r.tree.Get(path); r.mayEvict(path, e) {
			c := cached{path: path, size: rec.Size, content: e.Content, used: rec.CTime}
			if at, ok := r.uses.at[path]; ok {
				c.used = max(c.used, at.UnixNano())
			}
			list = append(list, c)
		}
	}
	return list, here
}

// mayEvict tells whether a file is exactly as agreed, and no work on it is pending. A file with attributes that this
// disk refused stays: only its record knows of them.
func (r *Replica) mayEvict(path string, e *merkle.Entry) bool {
	rec := r.catalog.Record(path)
	return rec != nil && rec.Kind == merkle.File && !rec.Ignored && !rec.Behind && !rec.Suspect && rec.Refused() == "" && r.mayLack(path, e) &&
		!r.at(path).is(unpublished) && len(r.at(path).incoming) == 0 && !r.at(path).is(inDoubt) && !r.reread.Has(path)
}

// oldest returns the least recently used files that add up to bytes, and at most proveMost of them.
func oldest(list []cached, bytes int64) []cached {
	slices.SortFunc(list, func(a, b cached) int { return cmp.Compare(a.used, b.used) })
	n := 0
	for ; n < min(len(list), proveMost) && bytes > 0; n++ {
		bytes -= list[n].size
	}
	return list[:n]
}

// keepers returns the connected peers that keep everything, the nearest first.
func (r *Replica) keepers() (out []*peer) {
	for id, p := range r.peers {
		if !r.lazy[id] && !r.sessions.IsWitness(id) {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b *peer) int { return cmp.Compare(a.Link.RTT(), b.Link.RTT()) })
	return out
}

// prove asks a peer for some bytes of each file that is not proved yet, and compares them with the local ones. It runs
// beside the loop.
func (r *Replica) prove(p *peer, list []cached) {
	var wants []syncproto.Want
	var whose []*cached
	for i := range list {
		if c := &list[i]; !c.proved {
			if w, err := r.sample(c); err == nil {
				wants, whose = append(wants, w), append(whose, c)
			}
		}
	}
	if len(wants) == 0 {
		return
	}
	stream, err := p.Source.Open()
	if err != nil {
		return
	}
	f := syncproto.NewFetcher(stream)
	defer f.Close()
	defer time.AfterFunc(proofTime, func() { f.Close() }).Stop()
	err = f.Blocks(wants, func(i int, _ []byte, err error) error {
		whose[i].proved = err == nil
		return nil
	})
	if err != nil {
		r.log.Debug("a peer did not confirm that it has the file", "peer", p.ID.Short(), "cause", err)
	}
}

// sample makes a want of a few bytes, anywhere in a file that is here.
func (r *Replica) sample(c *cached) (w syncproto.Want, err error) {
	f, err := r.root.Open(c.path)
	if err != nil {
		return w, err
	}
	defer f.Close()
	data := make([]byte, min(proofBytes, c.size))
	w = syncproto.Want{Path: c.path, Content: c.content, Offset: rand.Int64N(c.size - int64(len(data)) + 1)}
	_, err = f.ReadAt(data, w.Offset)
	w.Block = merkle.Block{Hash: merkle.HashBlock(data), Size: uint32(len(data))}
	return w, err
}

// evictAll evicts the proved files that have not changed since, and returns how many it evicted.
func (r *Replica) evictAll(list []cached) (gone int) {
	list = slices.DeleteFunc(slices.Clone(list), func(c cached) bool {
		e := r.tree.Get(c.path)
		return !c.proved || !r.mayEvict(c.path, e) || e.Content != c.content
	})
	if len(list) == 0 {
		return 0
	}
	// After a crash, a file that is missing without such a record counts as deleted. Disk is for one that is still there.
	records := make([]index.Intent, len(list))
	for i, c := range list {
		absent := &index.Record{Entry: r.tree.Get(c.path), Before: r.catalog.Record(c.path).Before()}
		records[i] = index.Intent{Path: c.path, Known: absent, KeepBlocks: true, Disk: r.catalog.CurrentDisk(c.path)}
	}
	err := cmp.Or(r.root.At("evict.intent"), r.catalog.WriteAhead(records...), r.flusher.Now())
	for _, c := range list {
		if r.touch(c.path); err != nil {
			continue
		}
		if err := evictHidden(r, c.path); err != nil {
			r.log.Debug("cannot evict a file, although the cache is full", "path", c.path, "cause", err)
			continue
		}
		gone++
	}
	return gone
}

// isAsAgreed reports whether the file that was moved from path to temp has no change that the watcher has yet to report.
func (r *Replica) isAsAgreed(path, temp string, recorded index.Disk, info beneath.Info) bool {
	a, err := r.folder.AttributesAt(temp)
	e := r.tree.Get(path)
	sameXattrs := merkle.XattrHash(a.Xattrs) == recorded.XattrHash || merkle.SameXattrs(a.Xattrs, e.Xattrs)
	return err == nil && folder.SameDisk(recorded, info) && info.Links == 1 && sameXattrs &&
		(recorded.Owner == "" || a.Owner == recorded.Owner) && !(r.racyTimes(recorded) && r.holdsOther(temp, info.Size, e.Content))
}

// errInUse tells that a program has a file open.
var errInUse = errors.New("a program has it open")

// evict takes a file off the disk that a peer has.
func (r *Replica) evict(path string) error {
	if r.root.InUse(path) {
		return errInUse
	}
	rec := r.catalog.Record(path)
	before := *rec
	back := func() {
		*rec = before
		r.touch(path)
		r.look(path, false)
	}
	r.marks.UndoAt(path)
	r.dropDisk(path)
	rec.SetBefore(before.Before())
	temp := r.folder.TempName()
	if err := r.inWritable(path, func() error { return r.root.Move("evict.move", path, temp) }); err != nil {
		back()
		return err
	}
	info, err := r.root.Lstat(temp)
	// somebody has written to it, or opened it, in this moment
	if err != nil || !r.isAsAgreed(path, temp, before.Disk(), info) || r.root.InUse(temp) {
		if err := r.root.Move("evict.back", temp, path); err != nil {
			r.temps.ArchiveOrRetry(temp, path)
			return err
		}
		back()
		return errInUse
	}
	r.temps.RemoveOrRetry("evict.remove", temp)
	if dir, _ := merkle.SplitPath(path); r.catalog.Record(dir) != nil && r.catalog.Record(dir).DirMTime() != 0 && r.cacheMount.Load() == nil {
		r.paths.mark(dir, mtimeDue)
	}
	r.uses.mu.Lock()
	delete(r.uses.at, path)
	r.uses.mu.Unlock()
	return nil
}
