package control

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of a Feed.
const (
	maxListeners = 32
	maxQueued    = 1024 // events queued for one listener
)

// A Feed delivers events to listeners. The sender never blocks: a slow listener loses events, and gets their number.
// The zero value is ready, and it is safe for concurrent use.
type Feed struct {
	count atomic.Int32 // of listeners

	mu        sync.Mutex
	listeners map[*listener]struct{}
}

// A listener is one call of Listen. The feed's mutex guards it.
type listener struct {
	events []Event
	lost   int
	wake   chan struct{} // signals queued events
}

// HasListeners reports whether there is a listener. If not, the caller need not build an event.
func (f *Feed) HasListeners() bool { return f.count.Load() > 0 }

// Publish sends an event to all listeners.
func (f *Feed) Publish(e Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for l := range f.listeners {
		if len(l.events) >= maxQueued {
			l.lost++
			continue
		}
		l.events = append(l.events, e)
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// Listen calls report with each new event, in order and starting with EventListening, until ctx is done or report
// fails. It returns errBusy if there are too many listeners.
func (f *Feed) Listen(ctx context.Context, report func(Event) error) error {
	l, err := f.join()
	if err != nil {
		return err
	}
	defer f.leave(l)
	if err := report(Event{Kind: EventListening, Time: time.Now()}); err != nil {
		return err
	}
	for {
		select {
		case <-l.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		events, lost := f.take(l)
		if lost > 0 {
			events = append(events, Event{Kind: EventLost, Time: time.Now(), Count: uint64(lost)})
		}
		for _, e := range events {
			if err := report(e); err != nil {
				return err
			}
		}
	}
}

func (f *Feed) join() (*listener, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.listeners) >= maxListeners {
		return nil, fmt.Errorf("%d clients are already listening to events: %w", maxListeners, errBusy)
	}
	if f.listeners == nil {
		f.listeners = make(map[*listener]struct{})
	}
	l := &listener{wake: make(chan struct{}, 1)}
	f.listeners[l] = struct{}{}
	f.count.Store(int32(len(f.listeners)))
	return l, nil
}

func (f *Feed) leave(l *listener) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.listeners, l)
	f.count.Store(int32(len(f.listeners)))
}

// take returns a listener's queued events, and the number lost after them.
func (f *Feed) take(l *listener) (events []Event, lost int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	events, lost = l.events, l.lost
	l.events, l.lost = nil, 0
	return events, lost
}
