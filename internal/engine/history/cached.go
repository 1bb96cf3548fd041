package history

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
)

// On a node with a cache size, the synced versions that peers have replaced or deleted count as cache. All others, such
// as the loser of a conflict, may be the only copy of a user's work, and stay within the ordinary bounds.

// A span is the time in which such a version went to the history. The history names each version by its time.
type span struct{ from, to int64 }

// cached is the Pruner's state of these versions.
type cached struct {
	spans []span
	limit int64 // bytes that they may take; negative: not known yet
	bytes int64 // that they took when they were last counted
	due   bool  // they are to be counted
}

// Replaced notes that a synced version went to the history between two times.
func (k *Pruner) Replaced(from, to time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := span{from.UnixMicro(), to.UnixMicro()}
	k.cached.spans, k.cached.due = append(k.cached.spans, s), true
	k.cached.limit = -1                                                                                       // a peer may need this version until the owner sets a limit again
	_ = statefile.HistoryCached.Append(k.folder.State, statefile.HistoryCached.AppendLine(nil, s.from, s.to)) // else it only stays longer
}

// LimitCached removes some of these versions in the background, until the others take at most bytes.
func (k *Pruner) LimitCached(bytes int64) {
	k.signal(func() { k.cached.limit = max(bytes, 0) })
}

// CachedBytes returns how much these versions took when they were last counted.
func (k *Pruner) CachedBytes() int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.cached.bytes
}

// Spare returns how many bytes of the disk are free beyond the reserve. It is negative if the reserve is not free.
func (k *Pruner) Spare() int64 {
	free, capacity, err := k.space()
	if err != nil || capacity.Bytes == 0 { // some file systems do not know
		return math.MaxInt64 / 2
	}
	return min(free.Bytes, math.MaxInt64/2) - k.reserve(capacity).Bytes
}

func (k *Pruner) loadCached() {
	k.cached.limit = -1
	var s span
	_ = statefile.HistoryCached.Scan(k.folder.State, func() {
		if s.to-s.from < time.Minute.Microseconds() {
			k.cached.spans, k.cached.due = append(k.cached.spans, s), true
		}
	}, &s.from, &s.to)
}

// trimCached applies the last limit. It reports whether some versions are too young to be removed yet.
func (k *Pruner) trimCached(ctx context.Context) (again bool) {
	k.mu.Lock()
	c := k.cached
	if c.limit < 0 || !c.due && c.bytes <= c.limit {
		k.mu.Unlock()
		return false
	}
	k.cached.due = false
	k.mu.Unlock()

	spans := slices.SortedFunc(slices.Values(c.spans), func(a, b span) int { return cmp.Compare(a.to, b.to) })
	used := make(map[span]bool)
	bytes, err := k.history.Limit(ctx, time.Now(), c.limit, func(v control.HistoryVersion) bool {
		at := v.Time.UnixMicro()
		i := sort.Search(len(spans), func(i int) bool { return spans[i].to >= at })
		if i == len(spans) || spans[i].from > at {
			return false
		}
		used[spans[i]] = true
		return true
	})
	if err != nil && ctx.Err() == nil {
		k.log.Warn("cannot trim the history to the cache size", "cause", err)
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cached.bytes = bytes; err != nil {
		return false
	}
	if len(used) < len(c.spans)/2 {
		k.cached.spans = append(slices.Collect(maps.Keys(used)), k.cached.spans[len(c.spans):]...)
		k.saveCached()
	}
	return bytes > c.limit
}

// saveCached writes the file of spans again. The caller holds the mutex.
func (k *Pruner) saveCached() {
	var text []byte
	for _, s := range k.cached.spans {
		text = statefile.HistoryCached.AppendLine(text, s.from, s.to)
	}
	_ = statefile.HistoryCached.Write(k.folder.State, text) // the old file is only longer
}
