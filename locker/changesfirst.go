package locker

import (
	"context"
	"time"

	"resonate/locking"
	"resonate/locking/desk"
	"resonate/replica"
)

// A lock's events and the changes made under it reach this node by different routes. Listeners should learn that a path
// is free only after its changes have arrived. So the events wait until the peers have announced everything, as the
// next holder of the lock would.

// changesPatience is the longest that events wait for changes. Large files may arrive later.
const changesPatience = 10 * time.Second

// Hear queues lock events of all nodes.
func (n *Notes) Hear(h desk.Heard) {
	note := lockNote{news: &h}
	note.Time = time.Now()
	n.news.add(note)
}

// forwardNews moves cluster events to the queue of notes once their changes have arrived, until ctx ends.
func (n *Notes) forwardNews(ctx context.Context) {
	for {
		list := n.news.next()
		if len(list) == 0 {
			select {
			case <-ctx.Done():
				return
			case <-n.news.more:
			}
			continue
		}
		if s, free := freed(list, locking.NodeID(n.replica.Node())); free {
			within, cancel := context.WithTimeout(ctx, changesPatience)
			_ = n.replica.AwaitNewest(within, s, &locking.Grant{Unknown: true}) // on timeout, report them anyway
			cancel()
		}
		for _, note := range list {
			if note.news == nil { // a note about lost events, which the audit log does not need
				note.Only = replica.ToListeners
			}
			n.own.add(note)
		}
	}
}

// freed returns a scope that covers all paths unlocked by nodes other than self, and whether there are any.
func freed(list []lockNote, self locking.NodeID) (s locking.Scope, free bool) {
	for _, note := range list {
		if note.news == nil {
			continue
		}
		for _, one := range note.news.News {
			if !one.Over || one.Cause != locking.Released || one.Claim.Session.Node == self {
				continue
			}
			for _, c := range one.Claim.Scopes {
				switch {
				case c.Kind == locking.Name:
					continue
				case !free:
					s = c
				case !s.Covers(c):
					s = locking.Scope{Kind: locking.Tree, Path: around([]locking.Scope{s, c})}
				}
				free = true
			}
		}
	}
	return s, free
}
