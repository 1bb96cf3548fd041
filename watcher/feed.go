package watcher

import (
	"errors"
	"log/slog"

	"github.com/fsnotify/fsnotify"
)

// A feed is one fsnotify instance with its errors read at all times. fsnotify sends some errors with its mutex held, so
// a goroutine that calls Add or Remove and also reads errors would wait for itself.
type feed struct {
	fsw     instance
	openErr error         // set if the user's limit of inotify instances is reached; fsw is then silent
	idle    chan struct{} // can be received from when all errors so far are handled
	done    chan struct{}
}

// An instance is an fsnotify watcher, plus the close events that fsnotify omits.
type instance struct {
	library *library
	Events  <-chan fsnotify.Event
	closes  *closes
}

// Remove ends the watch of a directory.
func (i instance) Remove(name string) error {
	i.closes.remove(name)
	return i.library.Remove(name)
}

func (w *Watcher) openFeed() (*feed, error) {
	f := &feed{idle: make(chan struct{}), done: make(chan struct{})}
	sentinel := ""
	if w.o.Sentinel != "" {
		sentinel = w.abs(w.o.Sentinel)
	}
	fsw, err := openLibrary(sentinel)
	w.library.Store(fsw)
	switch {
	case limited(err):
		f.fsw, f.openErr = instance{closes: new(closes)}, errInstances{err}
		close(f.done)
		return f, nil
	case err != nil:
		return nil, err
	}
	f.fsw = instance{fsw, fsw.Events, openCloses()}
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
			if !errors.Is(err, fsnotify.ErrEventOverflow) {
				log.Debug("fsnotify", "err", err)
				continue
			}
			select {
			case overflow <- struct{}{}:
			default:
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
	return f.fsw.library.Add(name)
}

func (f *feed) close() {
	if f.openErr == nil {
		f.fsw.library.Close()
		f.fsw.closes.close()
	}
	<-f.done
}
