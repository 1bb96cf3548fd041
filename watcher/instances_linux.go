//go:build !portable

package watcher

import (
	"slices"
	"sync"
)

// instances counts the inotify instances of this process. A feed has one that it needs, and one for closes. With many
// folders the latter are given up, the newest first, so that no folder has to be polled.
var instances instanceCount

type instanceCount struct {
	mu    sync.Mutex
	feeds []*closes // of each open feed, the oldest first
}

// add counts a new feed, and leaves an eighth of the user's limit to other programs. A limit of 0 is unknown.
func (n *instanceCount) add(c *closes, limit int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.feeds = append(n.feeds, c)
	spare := limit - limit/8 - len(n.feeds)
	for _, c := range n.feeds {
		if !c.isOpen() || limit == 0 {
			continue
		}
		if spare--; spare < 0 {
			c.release()
		}
	}
}

func (n *instanceCount) remove(c *closes) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.feeds = slices.DeleteFunc(n.feeds, func(other *closes) bool { return other == c })
}

// freeOne gives up an instance for closes, and reports whether there was one.
func (n *instanceCount) freeOne() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range slices.Backward(n.feeds) {
		if c.isOpen() {
			c.release()
			return true
		}
	}
	return false
}
