package transfer

import (
	"slices"
	"sync"
	"time"

	"resonate/merkle"
)

// A node caches the block lists of replaced large files for a while. It then sends only the difference to a peer that
// has the earlier version.
const (
	MinOldList  = 64       // blocks; shorter ones are sent whole
	maxOldLists = 16 << 20 // total encoded size of the cached lists, in bytes
	oldListAge  = 10 * time.Minute
)

// OldLists caches block lists by content hash. It is safe for concurrent use.
type OldLists struct {
	mu    sync.Mutex
	lists []oldList // oldest first
	bytes int
}

type oldList struct {
	path    string // the path at which the content was replaced
	content merkle.Hash
	list    merkle.BlockList
	since   time.Time
}

// Add caches the list of a file that was replaced at path. It drops the oldest lists if they have expired, or the cache
// is full.
func (o *OldLists) Add(path string, content merkle.Hash, list merkle.BlockList, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(list) < MinOldList {
		return
	}
	o.lists = append(o.lists, oldList{path, content, list, now})
	o.bytes += listBytes(list)
	for o.bytes > maxOldLists || len(o.lists) > 0 && now.Sub(o.lists[0].since) > oldListAge {
		o.bytes -= listBytes(o.lists[0].list)
		o.lists[0] = oldList{} // reslicing alone would not free the list
		o.lists = o.lists[1:]
	}
}

// Get returns the block list of a content, or nil if it is not cached.
func (o *OldLists) Get(content merkle.Hash) merkle.BlockList {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, l := range o.lists {
		if l.content == content {
			return l.list
		}
	}
	return nil
}

// Of returns the content that was last replaced at path, and its block list. The list is nil if it is not cached.
func (o *OldLists) Of(path string) (merkle.Hash, merkle.BlockList) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, l := range slices.Backward(o.lists) {
		if l.path == path {
			return l.content, l.list
		}
	}
	return merkle.Hash{}, nil
}

func listBytes(l merkle.BlockList) int { return len(l) * (merkle.HashSize + 4) }
