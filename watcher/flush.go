package watcher

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"syscall"
	"time"
)

// A flush waits until the reader has received everything that was known when its sentinel file was seen.
type flush struct {
	quick  bool   // it is of Sync
	waited bool   // events have gathered while it waited: see awaitRush
	seen   bool   // its file's event arrived, so all earlier events are handled
	epoch  uint64 // work of this and earlier epochs must finish
	ended  bool   // that work has finished, and its results are in a batch
	batch  uint64 // the last such batch
	doneCh chan struct{}

	dirs        func(string) bool // of SyncDirs
	keepsPauses bool
}

// touchAgain is how long Flush waits before it raises another event. It is needed only when the sentinel directory was
// replaced while Flush waited.
const touchAgain = time.Second

// Flush returns when every change made below the root before the call has been received from Batches. The receiver may
// still be processing the last batch. Flush creates a file in the sentinel directory, waits for its event, and then for
// everything that is pending at that time. A file that is being written may delay it until that settles. Before Ready,
// it waits for the first walk, whose results are not reported. It fails if ctx is done, Run has returned, or the file
// cannot be created.
func (w *Watcher) Flush(ctx context.Context) error { return w.await(ctx, new(flush)) }

// Sync is like Flush, but waits only for the events that the kernel has queued. It does not wait for files that are
// being written or pause, or rescan directories that are not watched, and it does not end the period of Gather.
func (w *Watcher) Sync(ctx context.Context) error { return w.SyncDirs(ctx, nil) }

// EndPauses is like Sync, but also waits for the closed files that pause.
func (w *Watcher) EndPauses(ctx context.Context) error { return w.await(ctx, &flush{quick: true}) }

// SyncDirs is like Sync, but also waits for rescans, and for the contents of the new directories that covers selects.
func (w *Watcher) SyncDirs(ctx context.Context, covers func(dir string) bool) error {
	return w.await(ctx, &flush{quick: true, dirs: covers, keepsPauses: true})
}

// walksFor reports whether a flush waits for the walk. Even Sync waits for the new name of a directory.
func (w *Watcher) walksFor(f *flush) bool {
	if f.dirs == nil {
		return f.quick && !f.ended && slices.ContainsFunc(w.todo, func(j job) bool { return j.moved })
	}
	return slices.ContainsFunc(w.after, func(r rescan) bool { return r.epoch <= f.epoch }) ||
		slices.ContainsFunc(w.todo, func(j job) bool { return j.epoch <= f.epoch && f.dirs(j.path) })
}

func (w *Watcher) await(ctx context.Context, f *flush) error {
	if w.o.Sentinel == "" {
		return errors.New("flush watcher: no sentinel directory was given")
	}
	f.doneCh = make(chan struct{})
	name := rand.Text()
	w.mu.Lock()
	w.flushes[name] = f
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		delete(w.flushes, name)
		w.mu.Unlock()
	}()

	file := w.abs(path.Join(w.o.Sentinel, name))
	if err := touch(file); err != nil {
		return fmt.Errorf("flush watcher: %w", err)
	}
	defer os.Remove(file)
	again := time.NewTicker(touchAgain)
	defer again.Stop()
	for {
		signal(w.asked)
		select {
		case <-f.doneCh:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("flush watcher: %w", ctx.Err())
		case <-w.stopped:
			return fmt.Errorf("flush watcher: %w", errStopped)
		case <-again.C:
			if err := touch(file); err != nil {
				return fmt.Errorf("flush watcher: %w", err)
			}
		}
	}
}

// touch creates a sentinel file. With O_NONBLOCK, package os makes no system calls to prepare it for its poller.
func touch(file string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	return f.Close()
}

// reached marks the flush whose sentinel file was seen, and rescans the unwatched directories for it.
func (w *Watcher) reached(name string) {
	w.mu.Lock()
	f := w.flushes[name]
	w.mu.Unlock()
	if f == nil || f.seen {
		return
	}
	w.feed.sync()
	if len(w.overflow) > 0 {
		return // Earlier events were lost; the flush ends with the rescan for them.
	}
	if !f.keepsPauses {
		w.endPauses(".")
	}
	if f.quick && f.dirs == nil {
		f.seen = true
		return
	}
	w.rechecks() // their signal may be handled after this event
	w.collectCloses()
	w.rescanUncovered()
	w.settling.checkLargeNow(w.t)
	f.seen, f.epoch = true, w.epochs.advance()
}

// reachedUnwatched marks all flushes if nothing is watched, since no event will arrive. It rescans everything for them.
func (w *Watcher) reachedUnwatched() {
	if !w.watchesNothing() {
		return
	}
	if w.anyFlush() {
		w.rescanUncovered()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	epoch := w.epochs.advance()
	for _, f := range w.flushes {
		if !f.seen {
			f.seen, f.epoch = true, epoch
		}
	}
}

// reachedAll marks all flushes, even those already marked, before a full rescan. The events of their files, or of
// earlier changes, may be lost.
func (w *Watcher) reachedAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	epoch := w.epochs.advance()
	for _, f := range w.flushes {
		f.seen, f.epoch, f.ended = true, epoch, false
	}
}

// flushing reports whether a flush has seen its sentinel file and is still waiting.
func (w *Watcher) flushing() bool {
	return w.anyWaiting(func(f *flush) bool { return f.seen && !f.quick })
}

// Gather lets events accumulate for d, unless Flush is called, so that a series of changes needs fewer checks. It
// does not shorten an earlier period.
func (w *Watcher) Gather(d time.Duration) {
	if until := time.Now().Add(d).UnixNano(); until > w.gathers.Load() {
		w.gathers.Store(until)
	}
}

// gather lets events accumulate, in a rush or for the period that Gather set. It then handles them, so that they make
// one batch.
func (w *Watcher) gather(ctx context.Context) (err error) {
	await := w.awaitPeriod
	if w.Rushing() {
		await = w.awaitRush
	}
	if !await(ctx) {
		return nil
	}
	for left := len(w.feed.events); left > 0 && len(w.feed.events) > 0 && err == nil; left -= drainMax {
		err = w.drain(<-w.feed.events, true)
	}
	return err
}

// awaitPeriod waits for the period that Gather set, and reports whether there was one.
func (w *Watcher) awaitPeriod(ctx context.Context) bool {
	wait := time.Until(time.Unix(0, w.gathers.Load()))
	if wait <= 0 || w.anyFlush() {
		return false
	}
	select {
	case <-time.After(wait):
	case <-w.asked:
		signal(w.asked) // pass the signal on to Run
	case <-ctx.Done():
	}
	return true
}

// anyFlush reports whether a call of Flush is waiting.
func (w *Watcher) anyFlush() bool { return w.anyWaiting(func(f *flush) bool { return !f.quick }) }

// anyWaiting reports whether is matches a waiting call of Flush or Sync.
func (w *Watcher) anyWaiting(is func(*flush) bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.flushes {
		if is(f) {
			return true
		}
	}
	return false
}

// release ends the flushes whose changes were received.
func (w *Watcher) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, f := range w.flushes {
		if !f.seen || !f.quick && w.epochs.open(f.epoch) || w.walksFor(f) {
			continue
		}
		if !f.ended {
			f.ended, f.batch = true, w.pendingBatch()
		}
		if w.delivered() >= f.batch {
			close(f.doneCh)
			delete(w.flushes, name)
		}
	}
}

// watchSentinel watches the directory that Flush uses.
func (w *Watcher) watchSentinel() error {
	w.sentinel = w.add(w.abs(w.o.Sentinel))
	return w.sentinel
}

// watchesNothing reports whether the watch limit left no watch for the sentinel directory. Then nothing is watched.
func (w *Watcher) watchesNothing() bool { return limited(w.sentinel) }

// sentinelLost watches the sentinel directory again; if that is missing, poll retries later. If the watch limit now
// prevents it, all other watches are dropped.
func (w *Watcher) sentinelLost() {
	before := w.watchesNothing()
	if w.feed.openErr == nil {
		w.unwatch(w.o.Sentinel)
	} else {
		w.dirs = newDirs() // their watches were lost with the previous instance
	}
	switch err := w.watchSentinel(); {
	case err == nil:
	case !w.watchesNothing():
		w.o.Log.Warn("cannot watch sentinel directory", "path", w.abs(w.o.Sentinel), "err", err)
	case !before:
		w.walkAgain(".")
	}
}

// epochs counts unfinished work by when it began, so that a flush waits only for the work that existed when its
// sentinel file was seen. Work that other work discovers belongs to the same epoch.
type epochs struct {
	now   uint64
	count map[uint64]int // never zero
}

func (e *epochs) start() uint64 {
	e.count[e.now]++
	return e.now
}

// join starts work in the epoch of other unfinished work.
func (e *epochs) join(epoch uint64) uint64 {
	e.count[epoch]++
	return epoch
}

func (e *epochs) end(epoch uint64) {
	if e.count[epoch]--; e.count[epoch] == 0 {
		delete(e.count, epoch)
	}
}

// advance begins a new epoch and returns the one that it ends.
func (e *epochs) advance() uint64 {
	e.now++
	return e.now - 1
}

// open reports whether work of this or an earlier epoch is unfinished.
func (e *epochs) open(epoch uint64) bool {
	for k := range e.count {
		if k <= epoch {
			return true
		}
	}
	return false
}
