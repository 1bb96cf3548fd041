package userlocks

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"resonate/locking"
	"resonate/locking/lockservice"
)

// Timing of WatchOthers.
const (
	checkAgain  = 2 * time.Second  // how often it checks that the leader is reachable, while something is locked
	markTimeout = 30 * time.Second // after this long without a leader, nothing counts as locked
)

// MarkLocked marks the files in the folder that other nodes have locked, until ctx ends.
func (l *Locker) MarkLocked(ctx context.Context) error {
	l.WatchOthers(ctx, l.files.MarkLocked)
	return nil
}

// WatchOthers calls show with the sorted path scopes of other nodes' explicit locks whenever they change, until ctx
// ends. It lists them once, and then follows the leader's news.
func (l *Locker) WatchOthers(ctx context.Context, show func([]locking.Scope)) {
	news, stop := l.notes.subscribe()
	defer stop()
	defer l.lockService.Listen(ctx)()
	o := others{self: l.self}
	var shown []locking.Scope
	for reached := time.Now(); ; {
		if l.lockService.Guaranteed() {
			reached = time.Now()
			o.list(ctx, l.lockService)
		} else if time.Since(reached) > markTimeout {
			o.held = nil
		}
		for _, note := range news.next() {
			o.hear(note.news)
		}
		if now := o.scopes(); !slices.Equal(now, shown) {
			shown = now
			show(now)
		}
		var again <-chan time.Time
		if o.held == nil {
			again = time.After(min(followRetry+time.Since(reached)/4, checkAgain))
		} else if len(o.held) > 0 {
			again = time.After(checkAgain)
		}
		select {
		case <-ctx.Done():
			return
		case <-news.more:
			reached = time.Now()
		case <-again:
		}
	}
}

// others has the explicit locks of other nodes.
type others struct {
	self locking.NodeID
	held map[locking.RequestID][]locking.Scope // nil: they have to be listed
}

// list asks the leader for the locks, unless they are known. News that are older than the list do no harm: later ones
// follow.
func (o *others) list(ctx context.Context, d *lockservice.Service) {
	if o.held != nil {
		return
	}
	claims, err := d.Claims(ctx, locking.Scope{Kind: locking.Tree})
	if err != nil {
		return
	}
	o.held = make(map[locking.RequestID][]locking.Scope)
	for _, c := range claims {
		o.add(&c)
	}
}

func (o *others) add(c *locking.Claim) {
	if c.Held && c.Explicit() && c.Session.Node != o.self && len(c.Scopes) > 0 && c.Scopes[0].Kind != locking.Name {
		o.held[c.Request] = c.Scopes
	}
}

// hear applies news. nil means that some were dropped.
func (o *others) hear(h *lockservice.EventBatch) {
	if h == nil {
		o.held = nil
		return
	}
	if h.Gap {
		o.held = make(map[locking.RequestID][]locking.Scope)
	}
	for _, n := range h.News {
		if delete(o.held, n.Claim.Request); !n.Over && o.held != nil {
			o.add(&n.Claim)
		}
	}
}

func (o *others) scopes() []locking.Scope {
	scopes := slices.Concat(slices.Collect(maps.Values(o.held))...)
	slices.SortFunc(scopes, locking.Scope.Compare)
	return slices.Compact(scopes)
}

// subscribers has a queue for each listener that receives all lock events without delay.
type subscribers struct {
	mu     sync.Mutex
	queues []*noteQueue
}

// subscribe returns a queue that gets all news until stop is called.
func (s *subscribers) subscribe() (q *noteQueue, stop func()) {
	q = &noteQueue{more: make(chan struct{}, 1)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queues = append(s.queues, q)
	return q, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.queues = slices.DeleteFunc(s.queues, func(o *noteQueue) bool { return o == q })
	}
}

// broadcast adds news to all queues, and reports whether there are any.
func (s *subscribers) broadcast(note lockNote) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.queues {
		q.add(note)
	}
	return len(s.queues) > 0
}
