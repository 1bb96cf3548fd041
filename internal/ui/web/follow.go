package web

import (
	"context"
	"sync"
	"time"

	"resonate/internal/ui/health"
)

// listInterval is how often Follow lists the folders while all daemons answer.
const listInterval = time.Minute

// Follow calls show with what the page knows of the user's folders, at first and whenever that may have changed. It
// returns when ctx is done, or show fails. It needs only the Sockets and the Folders of the options.
func Follow(ctx context.Context, o Options, show func([]health.Facts) error) {
	(&Server{o: o}).follow(ctx, detail{onlyStatus: true}, func(b *board, u update) error {
		if !u.report {
			return nil
		}
		return show(b.facts())
	})
}

// An update says what is new on a board.
type update struct {
	folder []byte // the event of one folder, or nil
	report bool   // the verdicts are due
	tick   bool   // the list was polled
}

// follow watches the user's daemons, and calls show with each update, until ctx is done or show fails.
func (s *Server) follow(ctx context.Context, want detail, show func(*board, update) error) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sightings, ended, watched := make(chan sighting), make(chan string), map[string]bool{}
	b := board{listed: s.list(ctx), daemons: map[string]sighting{}}
	look := func() {
		for _, socket := range s.sockets() {
			if !watched[socket] {
				watched[socket] = true
				watchers.Go(func() {
					s.watch(ctx, socket, want, sightings)
					_ = send(ctx, ended, socket) // fails only if the page is closed
				})
			}
		}
	}
	tick := time.After(want.pause(true))
	var due <-chan time.Time // one report covers the sightings of a moment, because it judges all folders
	relist, listedAt := false, time.Now()
	look()
	for u := (update{report: true}); ctx.Err() == nil && show(&b, u) == nil; {
		u = update{}
		select {
		case <-ctx.Done():
		case socket := <-ended:
			delete(watched, socket)
		case <-tick:
			// The list costs more than all statuses, and matters only for a folder that gives none.
			if !want.onlyStatus || !b.allAnswer() || time.Since(listedAt) >= listInterval {
				b.listed, listedAt = s.list(ctx), time.Now()
			}
			look()
			u.report, u.tick, tick = true, true, time.After(want.pause(false))
		case seen := <-sightings:
			b.note(seen)
			u.folder = seen.data
			relist = relist || seen.status == nil // it may have stopped, or lost its disk
			if due == nil {
				due = time.After(calm)
			}
		case <-due:
			if relist {
				b.listed = s.list(ctx)
			}
			u.report, due, relist = true, nil, false
		}
	}
}
