package locker

import (
	"context"
	"time"

	"resonate/locking"
	"resonate/locking/desk"
	"resonate/replica"
)

// The news of a lock and what was changed under it come here by different ways. Who listens is to hear that a path is
// free after what was changed there: so news wait until the peers have told all, as for who takes the lock next.

// changesPatience is how long news wait for changes at most: long files come later.
const changesPatience = 10 * time.Second

// Hear takes in news of the locks of all nodes.
func (n *Notes) Hear(h desk.Heard) {
	note := lockNote{news: &h}
	note.Time = time.Now()
	n.news.add(note)
}

// handNewsOn has news of locks join the notes, until ctx ends.
func (n *Notes) handNewsOn(ctx context.Context) {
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
			_ = n.replica.AwaitNewest(within, s, &locking.Grant{Unknown: true}) // else they are told all the same
			cancel()
		}
		for _, note := range list {
			if note.news == nil { // that some were lost, which the audit does not miss
				note.Only = replica.ToListeners
			}
			n.own.add(note)
		}
	}
}

// freed returns what lies around all paths that other nodes than self have unlocked, and whether there are any.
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
