//go:build unix

package kqueue

import (
	"cmp"
	"path/filepath"
	"slices"
	"time"

	"github.com/fsnotify/fsnotify"
)

const (
	// pollRest is the least pause after a poll, as a multiple of its duration.
	pollRest = 20
	// slowPass is the duration from which a pass is followed by a pause of the same length. Each change in a large
	// directory costs a listing of it, so changes must accumulate.
	slowPass = 5 * time.Millisecond
)

// run turns the kernel's notes into events until Close.
func (w *Watcher) run() {
	defer close(w.done)
	defer close(w.Errors)
	defer close(w.Events)
	var barriers []fsnotify.Event // wait for the next pass, which finds all that preceded them
	nextPoll := time.Now().Add(w.o.Interval)
	for {
		wait := time.Until(nextPoll)
		if len(barriers) > 0 {
			wait = 0
		}
		notes, err := w.queue.read(wait)
		if err != nil {
			w.fail()
			return
		}
		start := time.Now()
		poll := len(barriers) > 0 || !start.Before(nextPoll)
		events, next := w.splitBarriers(w.pass(notes, poll))
		took := time.Since(start)
		if poll {
			w.rest.Store(int64(pollRest * took))
			nextPoll = time.Now().Add(w.Interval())
		}
		if !w.send(append(events, barriers...)) {
			return
		}
		if barriers = next; took >= slowPass && len(barriers) == 0 {
			w.pause(min(took, time.Second))
		}
	}
}

// pass handles notes, and returns the events that follow from them. Removals come first, so that the reader can
// recognize moves.
func (w *Watcher) pass(notes []note, poll bool) []fsnotify.Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.handle(notes)
	if poll {
		w.poll()
	}
	// A listing may have shown half of a rename that happened just now. An error recurs in the next read.
	more, _ := w.queue.read(0)
	w.handle(more)
	w.closeUnlinked()

	events := make([]fsnotify.Event, 0, len(w.found))
	for path, op := range w.found {
		events = append(events, fsnotify.Event{Name: path, Op: op})
	}
	w.found = make(map[string]fsnotify.Op)
	const away = fsnotify.Remove | fsnotify.Rename
	slices.SortFunc(events, func(a, b fsnotify.Event) int {
		return cmp.Or(cmp.Compare(min(b.Op&away, 1), min(a.Op&away, 1)), cmp.Compare(a.Name, b.Name))
	})
	return events
}

// handle processes notes. One may be meant for a descriptor that was closed since, and whose number is in use again.
// That causes only a needless event.
func (w *Watcher) handle(notes []note) {
	for _, n := range notes { // directories first, so that the files have their current names
		if d := w.dirFDs[n.fd]; d != nil {
			w.dirChanged(d, n.flags)
		}
	}
	for _, n := range notes {
		if f := w.fds[n.fd]; f != nil {
			w.fileChanged(f, n.flags)
		}
	}
}

// splitBarriers separates the events of files that were written in the barrier directory from the others.
func (w *Watcher) splitBarriers(all []fsnotify.Event) (events, barriers []fsnotify.Event) {
	for _, ev := range all {
		if ev.Has(fsnotify.Create|fsnotify.Write) && filepath.Dir(ev.Name) == w.o.Barrier {
			barriers = append(barriers, ev)
		} else if filepath.Dir(ev.Name) != w.o.Barrier {
			events = append(events, ev)
		}
	}
	return events, barriers
}

// send delivers events. It returns false after Close.
func (w *Watcher) send(events []fsnotify.Event) bool {
	for _, ev := range events {
		select {
		case w.Events <- ev:
		case <-w.closing:
			return false
		}
	}
	select {
	case <-w.closing:
		return false
	default:
		return true
	}
}

func (w *Watcher) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-w.closing:
	}
}

// fail asks the reader to replace this Watcher, and waits for Close. The pause makes a lasting failure no worse than
// polling.
func (w *Watcher) fail() {
	w.pause(w.o.Interval)
	select {
	case w.Errors <- fsnotify.ErrEventOverflow:
	case <-w.closing:
	}
	<-w.closing
}
