package discover

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/mdns/v2"

	"resonate/pkg/timers"
)

const (
	service       = "_resonate._tcp"
	window        = 3 * time.Second // the length of a search, and so how long the library caches its answers
	queryInterval = 2 * time.Second // so that a search has two queries
	tagAge        = time.Hour

	// The pause between two searches doubles up to lastPause, which must be well below heardLately. A machine that
	// returns does not wait for that: it searches too, and is answered at once.
	firstPause = 2 * lookInterval
	lastPause  = 16 * lookInterval
)

// A network has the sockets of a Searcher, and decides when they search. It has no goroutine: the nodes attend to it.
type network struct {
	// Tests replace these; nil: findPlace and place.open.
	find func(only netip.Addr) interfaces
	open func(where interfaces, host string) (sockets, error)

	mu         sync.Mutex
	responders map[netip.Addr]*responder // by place.only: there is one, unless nodes listen on different addresses
	searched   time.Time
	pause      timers.Backoff // from then to the next search
}

// A presence is a node that takes part now.
type presence struct {
	own     Key
	at      []netip.AddrPort
	missing bool // it looks for a member
	log     *slog.Logger
}

// A responder announces nodes, and sends queries.
type responder struct {
	conn     sockets // nil: not on any network
	where    interfaces
	lookedAt time.Time // when that was found
	tagUntil time.Time
	nodes    map[Key]mdns.ServiceInstance // with port 0 for one that is not announced
	stop     context.CancelFunc           // ends the last search
	problem  string                       // as logged last
}

// attend announces a node until it leaves, and searches if that is due. hear gets the answers.
func (w *network) attend(p presence, hear func(mdns.ServiceEvent, interfaces, time.Time), now time.Time) {
	port, only := announced(p.at)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.responders == nil {
		w.responders = make(map[netip.Addr]*responder)
	}
	r := w.responders[only]
	if r == nil || r.nodes[p.own].Port != port || r.nodes[p.own].Instance == "" {
		w.remove(p.own)
		if r = w.responders[only]; r == nil {
			r = &responder{where: interfaces{only: only}, nodes: make(map[Key]mdns.ServiceInstance), stop: func() {}}
			w.responders[only] = r
		}
		r.announce(p.own, port)
	}
	if now.Sub(r.lookedAt) >= lookInterval/2 {
		w.renew(r, p, hear, now)
	}
	if p.missing && r.conn != nil && now.Sub(w.searched) >= max(w.pause.Last(), firstPause)-lookInterval/2 {
		w.searched = now
		w.pause.Next(firstPause, lastPause)
		for _, r := range w.responders {
			r.search(p.log)
		}
	}
}

// resetBackoff returns to the shortest pause.
func (w *network) resetBackoff() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pause.Reset()
}

// leave ends the announcement of a node, if there is one. The last node closes the sockets.
func (w *network) leave(own Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.remove(own)
}

func (w *network) remove(own Key) {
	for only, r := range w.responders {
		if old := r.nodes[own]; old.Port != 0 && r.conn != nil {
			r.conn.Unregister(old.Instance, service)
		}
		if delete(r.nodes, own); len(r.nodes) == 0 {
			r.close()
			delete(w.responders, only)
		}
	}
}

// renew opens a responder again, with new tags, if the machine's network has changed or the tags are too old.
func (w *network) renew(r *responder, p presence, hear func(mdns.ServiceEvent, interfaces, time.Time), now time.Time) {
	find, open := findPlace, interfaces.open
	if w.find != nil {
		find, open = w.find, w.open
	}
	where := find(r.where.only)
	moved := !r.lookedAt.IsZero() && !where.equal(r.where)
	if r.lookedAt = now; moved {
		w.pause.Reset()
	} else if r.conn != nil && now.Before(r.tagUntil) {
		return
	}
	r.close()
	if r.where, r.tagUntil = where, now.Add(tagAge); len(where.links) == 0 {
		return
	}
	host := newTag(p.own)
	conn, err := open(where, host)
	if err != nil {
		if err.Error() != r.problem {
			r.problem = err.Error()
			p.log.Warn("cannot search the local network for members; retrying", "cause", err)
		}
		return
	}
	r.conn, r.problem = conn, ""
	conn.OnServiceDiscovered(func(e mdns.ServiceEvent) { hear(e, where, time.Now()) })
	for own, old := range r.nodes {
		if own == p.own {
			r.announceAs(own, old.Port, host)
		} else {
			r.announce(own, old.Port)
		}
	}
}

// announce gives a node a new tag.
func (r *responder) announce(own Key, port uint16) { r.announceAs(own, port, newTag(own)) }

func (r *responder) announceAs(own Key, port uint16, tag string) {
	if r.nodes[own] = (mdns.ServiceInstance{Instance: tag, Service: service, Port: port}); port != 0 && r.conn != nil {
		_ = r.conn.Register(r.nodes[own]) // fails only for an invalid name
	}
}

// search sends the queries of one search, in the background.
func (r *responder) search(log *slog.Logger) {
	if r.conn == nil {
		return
	}
	r.stop()
	ctx, stop := context.WithTimeout(context.Background(), window)
	r.stop = stop
	if err := r.conn.Browse(ctx, service); err != nil {
		log.Debug("search the local network", "err", err)
	}
}

func (r *responder) close() {
	if r.stop(); r.conn != nil {
		_ = r.conn.Close() // nothing is lost with a socket
		r.conn = nil
	}
}
