package watcher

import (
	"errors"
	"log/slog"

	"github.com/fsnotify/fsnotify"
)

// A feed is one fsnotify instance with its errors read at all times. fsnotify sends some errors with its mutex held, so
// a goroutine that calls Add or Remove and also reads errors would wait for itself.
type feed struct {
	library *backend
	events  <-chan fsnotify.Event
	closes  *closes       // the events that fsnotify omits
	openErr error         // set at the user's limit of inotify instances, or for errNoEvents; the feed is then silent
	idle    chan struct{} // can be received from when all errors so far are handled
	done    chan struct{}
}

func (w *Watcher) openFeed() (*feed, error) {
	f := &feed{idle: make(chan struct{}), done: make(chan struct{})}
	sentinel := ""
	if w.o.Sentinel != "" {
		sentinel = w.abs(w.o.Sentinel)
	}
	fsw, err := openLibrary(w.o.Root, sentinel)
	w.library.Store(fsw)
	switch {
	case limited(err):
		f.closes, f.openErr = new(closes), errInstances{err}
		close(f.done)
		return f, nil
	case err != nil:
		return nil, err
	}
	f.library, f.events, f.closes = fsw, fsw.Events, openCloses()
	go f.errors(fsw.Errors, w.overflow, w.o.Log)
	return f, nil
}

func (f *feed) errors(errs <-chan error, overflow chan<- struct{}, log *slog.Logger) {
	defer close(f.done)
	for {
		select {
		case f.idle <- struct{}{}:
		case err, ok := <-errs:
			if !ok {
				return
			}
			if errors.Is(err, fsnotify.ErrEventOverflow) {
				signal(overflow)
			} else {
				log.Debug("fsnotify", "err", err)
			}
		}
	}
}

// sync waits until any overflow that preceded the events received so far has been signalled.
func (f *feed) sync() {
	select {
	case <-f.idle:
	case <-f.done:
	}
}

func (f *feed) add(name string) error {
	if f.openErr != nil {
		return f.openErr
	}
	return f.library.Add(name)
}

func (f *feed) remove(name string) error {
	f.closes.remove(name)
	return f.library.Remove(name)
}

func (f *feed) close() {
	if f.openErr == nil {
		f.library.Close()
		f.closes.close()
	}
	<-f.done
}
