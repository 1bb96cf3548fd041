package dirchanges

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/windows"
)

const (
	queueMax  = 1 << 16                // events that wait for the receiver; more are an overflow
	probeWait = 300 * time.Millisecond // for the event of the probe, which Windows raises before the file is created
	holdMax   = 2 * time.Second        // how long the barrier's events wait for the other directories to be quiet
)

// A Watcher reports changes in the directories that were added, which are all below one root.
type Watcher struct {
	Events chan fsnotify.Event
	Errors chan error // fsnotify.ErrEventOverflow, before any later event; it must be received from at all times

	root     string
	prefix   string // the root and a slash
	barrier  string // the directory whose events come after all earlier ones, or ""
	port     windows.Handle
	requests chan func() // run by the reader, one for each packet without a read that is posted to the port
	queue    *queue
	running  sync.WaitGroup

	// The rest belongs to the reader.
	dirs      dirSet
	watches   map[string]*watch
	reading   map[*windows.Overlapped]*watch
	eachDir   bool             // each directory has its own watch
	held      []fsnotify.Event // of the barrier, if eachDir
	heldSince time.Time
	probe     string // the file whose event New waits for
	failure   error  // why the watch of the root has ended
	closing   bool
}

// New starts to watch a tree. Events in the barrier, a directory below the root, are delivered after those of all
// earlier changes; it may be "". Names are the root, a slash, and a path with slashes.
func New(root, barrier string) (*Watcher, error) {
	port, err := windows.CreateIoCompletionPort(windows.InvalidHandle, 0, 0, 1)
	if err != nil {
		return nil, os.NewSyscallError("CreateIoCompletionPort", err)
	}
	w := &Watcher{
		Events: make(chan fsnotify.Event, 1024), Errors: make(chan error),
		root: root, prefix: strings.TrimSuffix(root, `\`) + "/", port: port, requests: make(chan func(), 1), queue: newQueue(),
		dirs: dirSet{}, watches: map[string]*watch{}, reading: map[*windows.Overlapped]*watch{},
	}
	w.barrier = strings.TrimPrefix(barrier, w.prefix)
	w.running.Go(w.run)
	w.running.Go(func() { w.queue.forward(w.Events) })
	if err := w.do(w.start); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// start watches the tree, unless a change in the barrier raises no event then.
func (w *Watcher) start() error {
	if err := w.open(".", true); err != nil || w.barrier == "" {
		return err
	}
	w.probe = path.Join(w.barrier, rand.Text())
	file := w.abs(w.probe)
	if os.WriteFile(file, nil, 0o600) != nil {
		return nil // nothing speaks against the watch of the tree
	}
	defer os.Remove(file)
	for w.probe != "" && w.receive(probeWait) {
	}
	if w.eachDir = w.probe != ""; w.eachDir {
		w.shut(".")
	}
	return w.failure
}

// Add watches a directory.
func (w *Watcher) Add(name string) error {
	return w.do(func() error {
		dir := w.rel(name)
		if w.eachDir {
			w.shut(dir)
			if err := w.open(dir, false); err != nil {
				return err
			}
		}
		w.dirs.add(dir)
		return w.failure
	})
}

// Remove stops watching a directory.
func (w *Watcher) Remove(name string) error {
	return w.do(func() error {
		dir := w.rel(name)
		if spelled, _ := w.dirs.find(dir); spelled != dir {
			return nil // it was renamed to another case, and is watched under that name
		}
		if w.eachDir {
			w.shut(dir)
		}
		w.dirs.remove(dir)
		return nil
	})
}

// Close ends all watches, and closes Events and Errors.
func (w *Watcher) Close() {
	_ = w.do(func() error {
		for dir := range w.watches {
			w.shut(dir)
		}
		w.closing = true
		return nil
	})
	w.queue.close()
	w.running.Wait()
	windows.CloseHandle(w.port)
}

func (w *Watcher) rel(name string) string {
	if name == w.root {
		return "."
	}
	return strings.TrimPrefix(name, w.prefix)
}

func (w *Watcher) abs(rel string) string { return filepath.Join(w.root, rel) }

// do has the reader call f, and waits for the result.
func (w *Watcher) do(f func() error) error {
	result := make(chan error, 1)
	w.requests <- func() { result <- f() }
	if err := windows.PostQueuedCompletionStatus(w.port, 0, 0, nil); err != nil {
		<-w.requests
		return fmt.Errorf("wake the reader of events: %w", err)
	}
	return <-result
}

// run is the reader. Wine finishes a read in the thread that has begun it. So when that thread finds the port empty, no
// directory has an event left.
func (w *Watcher) run() {
	runtime.LockOSThread()
	defer close(w.Errors)
	for !w.closing || len(w.reading) > 0 {
		if len(w.held) == 0 {
			w.receive(windows.INFINITE * time.Millisecond)
		} else if !w.receive(0) || time.Since(w.heldSince) > holdMax {
			w.deliver(w.held...)
			w.held = nil
		}
	}
}

// receive handles one packet of the port, and reports whether there was one in time.
func (w *Watcher) receive(wait time.Duration) bool {
	var (
		size       uint32
		key        uintptr
		overlapped *windows.Overlapped
	)
	err := windows.GetQueuedCompletionStatus(w.port, &size, &key, &overlapped, uint32(wait.Milliseconds()))
	switch d := w.reading[overlapped]; {
	case d != nil:
		delete(w.reading, overlapped)
		w.completed(d, size, err)
	case err == nil:
		(<-w.requests)()
	}
	return overlapped != nil || !errors.Is(err, windows.WAIT_TIMEOUT)
}

// changed queues the events for an action on a path.
func (w *Watcher) changed(action uint32, rel string) {
	if rel == w.probe {
		w.probe = ""
	}
	for _, ev := range w.dirs.translate(action, rel) {
		if !w.eachDir || path.Dir(ev.Name) != w.barrier {
			w.deliver(ev)
		} else if w.held = append(w.held, ev); len(w.held) == 1 {
			w.heldSince = time.Now()
		}
	}
}

func (w *Watcher) deliver(events ...fsnotify.Event) {
	for _, ev := range events {
		if ev.Name == "." {
			ev.Name = w.root
		} else {
			ev.Name = w.prefix + ev.Name
		}
		if !w.queue.put(ev) {
			w.lost()
		}
	}
}

// lost reports that events were lost. Those from before the first Add do not matter, and nobody receives errors yet.
func (w *Watcher) lost() {
	if len(w.dirs) > 0 {
		w.Errors <- fsnotify.ErrEventOverflow
	}
}
