package dirchanges

import (
	"sync"

	"github.com/fsnotify/fsnotify"
)

// A queue keeps the reader from waiting for the receiver, which may itself be waiting in Add. Unlike a large channel,
// it takes no memory while it is empty.
type queue struct {
	mu     sync.Mutex
	events []fsnotify.Event
	filled chan struct{} // holds a token after put
	closed chan struct{}
}

func newQueue() *queue { return &queue{filled: make(chan struct{}, 1), closed: make(chan struct{})} }

// put appends an event. If the queue is full, it drops all events and returns false.
func (q *queue) put(ev fsnotify.Event) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.events) == queueMax {
		q.events = nil
		return false
	}
	q.events = append(q.events, ev)
	select {
	case q.filled <- struct{}{}:
	default:
	}
	return true
}

// forward sends the events to a channel until the queue is closed, and then closes the channel.
func (q *queue) forward(out chan<- fsnotify.Event) {
	defer close(out)
	for {
		select {
		case <-q.filled:
		case <-q.closed:
			return
		}
		q.mu.Lock()
		events := q.events
		q.events = nil
		q.mu.Unlock()
		for _, ev := range events {
			select {
			case out <- ev:
			case <-q.closed:
				return
			}
		}
	}
}

func (q *queue) close() { close(q.closed) }
