// Package watcher watches a folder for changes, with fsnotify. It reports which paths below a folder may have changed:
// recursively, once each, after they have settled. If the kernel cannot report changes (its queue overflowed, or a
// directory could not be watched), the watcher requests a rescan of just that subtree. So a reader that follows all
// requests misses nothing.
//
// One goroutine, Run, owns all state. It handles events first, and walks new directories one at a time in between. A
// directory is watched before it is listed, and whatever happens to it later raises an event in its parent, which is
// already watched. So every decision is based on the path's current state, and a stale result is always followed by an
// event that corrects it.
//
// An edit passes the walk of a large new directory (walk.go). The folders of a process share inotify instances
// (instances_linux.go), or a budget of descriptors for kqueue.
package watcher

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"resonate/pkg/fs/pathwatch"
)

// errRootGone is returned (wrapped) by Run when the root was removed, moved, unmounted or replaced.
var errRootGone = errors.New("the folder no longer exists")

// errStopped is what Flush returns when Run has ended.
var errStopped = errors.New("watcher has stopped")

// Options say what to watch. All paths but Root are relative to it and slash-separated.
// The functions are called from the goroutine of Run, and must not call the Watcher.
type Options struct {
	Root string // absolute path of the folder
	// True: neither watch nor report the path or anything below it; may be nil.
	Skip func(path string) bool
	// True: neither watch nor report the directory's contents; see Recheck; may be nil.
	Ignore func(dir string) bool
	// True: the regular file is open for writing; must take only microseconds; may be nil.
	Busy func(path string) bool
	Own  func(path string, inode uint64, fi fs.FileInfo) bool // true: the reader wrote this file itself; may be nil
	// False: the file is spelled differently on disk, and counts as absent; may be nil.
	Exact func(path string) bool
	// The least time between two polling rescans; may be nil.
	Rest func() time.Duration
	// Recent is called every few seconds while polls are rarer than that. It must not block. polled reports whether a
	// file's changes may raise no event, and may be called from any goroutine. Recent may be nil.
	Recent func(polled func(path string) bool)
	// An existing directory under a skipped path, for the files of Flush; "" disables Flush.
	Sentinel string
	Log      *slog.Logger // nil: silent

	// Untouched is like Own, for a file in a newly watched directory. It reports which parts are certainly as the
	// reader left them. If it is nil, none are.
	Untouched func(path string, inode uint64, fi fs.FileInfo) (content, attributes bool)
	// Moved reports whether the reader has just moved a directory to path. Its contents are then rescanned, and not
	// reported one by one. It may be nil.
	Moved func(path string, inode uint64) bool
	// MovedTrees says that the reader handles Batch.Tree.
	MovedTrees bool
	// Wanted reports whether anybody can receive changes now. If not, a large file is reported only when it is closed,
	// or for a Flush. It may be nil.
	Wanted func() bool
	// Ordered reports whether no change may be reported before a file that was closed earlier. It may be nil.
	Ordered func() bool
	// MayPause reports whether a file that changes again may pause. If not, its pace starts over. It may be nil.
	MayPause func(rel string) bool
}

// timing holds the durations that tests shorten.
type timing struct {
	settleMin   time.Duration // delay of the second check of a busy file; it doubles for each further check
	settleMax   time.Duration // longest delay between checks, and how long a busy file must be unchanged
	settleLarge time.Duration // longest delay between checks of a large file that waits longer than usual
	growing     time.Duration // how long a file that has grown must be unchanged
	settleBound time.Duration // a busy file is reported at the latest this long after its first change
	leastPause  time.Duration // a file is not paced if its longest pause would be shorter
	busyRate    int64         // limit of the bytes per second that are reported of a busy file
	poll        time.Duration // interval of rescans of unwatched directories, and of checks of the root
}

var defaults = timing{
	settleMin:   2 * time.Millisecond,
	settleMax:   10 * time.Millisecond,
	settleLarge: 250 * time.Millisecond,
	growing:     100 * time.Millisecond,
	settleBound: 3 * time.Second,
	leastPause:  100 * time.Millisecond,
	busyRate:    32 << 20,
	poll:        10 * time.Second,
}

// drainMax is how many events are handled before a waiting reader gets its turn: about half a millisecond of work.
const drainMax = 64

// A Watcher reports changes below one root. Its methods may be called from any goroutine.
type Watcher struct {
	o      Options
	t      timing
	prefix string   // of the name of each event: the root and a slash
	rootID identity // the root directory when New was called
	remote string   // the root's network file system type, or ""; remote changes are polled for

	batches chan Batch
	ready   chan struct{} // closed when the first walk is done
	stopped chan struct{} // closed when Run has ended

	add       func(path string) error // watches an absolute path; replaced in tests of the limit
	overflow  chan struct{}           // holds a token when events were lost
	asked     chan struct{}           // holds a token after Recheck or Flush
	watched   atomic.Int64
	gathers   atomic.Int64 // until when, in Unix nanoseconds; see Gather
	overflows atomic.Uint64
	urgent    atomic.Pointer[time.Time] // the last call of Prioritize
	rest      atomic.Int64              // the last result of Options.Rest
	library   atomic.Pointer[backend]   // that of the latest feed, for Status

	mu        sync.Mutex
	recheck   map[string]struct{} // the directories passed to Recheck
	closedOut map[string]bool     // what Closed returns next
	flushes   map[string]*flush   // by name of the sentinel file
	uncovered map[string]*gap     // top-most directories without a watch; written by Run only

	// The rest belongs to Run.
	feed     *feed
	root     pathwatch.Watch
	sentinel error // why the sentinel directory is not watched; nil: it is
	dirs     dirs
	todo     []job     // directories to watch and list; the last one is next
	walking  time.Time // when the walk of new directories began
	lastLeaf identity  // see isKnownLeaf
	moves    int       // renames since a batch last left nothing to walk
	tally    []tally   // uncovered directories to count, when there is nothing else to do
	after    []rescan  // to be reported when todo is empty
	settling settling
	paces    throttles
	rush     burstCounter
	renamed  map[identity]bool // the directories that were renamed away, and not found again
	leftTree leftTree
	epochs   epochs
	pending  pending
	closed   map[string]bool // closed files, for Closed after the next batch
	out      *Batch          // offered to the reader
	built    uint64          // number of batches made so far, out included
	polling  bool            // the rescans of a poll are still in after
	polled   uint64          // the batch that carries the rescans of the last poll
	polledAt time.Time
}

// New watches the root and the sentinel directory. Run must be called exactly once, because it releases the watches.
func New(o Options) (*Watcher, error) {
	if !filepath.IsAbs(o.Root) {
		return nil, fmt.Errorf("watch %s: path is not absolute", o.Root)
	}
	o.Root = filepath.Clean(o.Root)
	if o.Sentinel != "" {
		o.Sentinel = path.Clean(o.Sentinel)
	}
	if o.Skip == nil {
		o.Skip = func(string) bool { return false }
	}
	if o.Ignore == nil {
		o.Ignore = func(string) bool { return false }
	}
	if o.Busy == nil {
		o.Busy = func(string) bool { return false }
	}
	if o.Untouched == nil {
		o.Untouched = func(string, uint64, fs.FileInfo) (_, _ bool) { return false, false }
	}
	if o.Own == nil {
		o.Own = func(string, uint64, fs.FileInfo) bool { return false }
	}
	if o.Wanted == nil {
		o.Wanted = func() bool { return true }
	}
	if o.Rest == nil {
		o.Rest = func() time.Duration { return 0 }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	fi, err := stat(o.Root, true)
	if err != nil {
		return nil, fmt.Errorf("watch folder: %w", err)
	}
	w := &Watcher{
		o: o, t: defaults, rootID: identify(fi), remote: remoteKind(o.Root),
		prefix:    strings.TrimSuffix(o.Root, string(filepath.Separator)) + "/",
		batches:   make(chan Batch),
		ready:     make(chan struct{}),
		stopped:   make(chan struct{}),
		overflow:  make(chan struct{}, 1),
		asked:     make(chan struct{}, 1),
		recheck:   make(map[string]struct{}),
		flushes:   make(map[string]*flush),
		uncovered: make(map[string]*gap),
		dirs:      newDirs(),
		settling:  settling{files: make(map[string]*settler), shown: make(map[string]waitState)},
		paces:     throttles{files: make(map[string]pace)},
		epochs:    epochs{count: make(map[uint64]int)},
		pending:   newPending(),
		renamed:   make(map[identity]bool),
		closed:    make(map[string]bool),
		closedOut: make(map[string]bool),
	}
	w.add = w.watch
	if w.feed, err = w.openFeed(); err != nil {
		return nil, fmt.Errorf("watch %s: %w", o.Root, err)
	}
	if o.Sentinel != "" {
		err = w.watchSentinel()
	}
	if err == nil {
		err = w.add(o.Root)
	}
	if err != nil && !limited(err) { // directories beyond the limit are polled
		w.feed.close()
		return nil, fmt.Errorf("watch %s: %w", o.Root, err)
	}
	return w, nil
}

// Batches delivers what may have changed. While nobody receives, changes coalesce in bounded memory.
// The channel is closed when Run ends.
func (w *Watcher) Batches() <-chan Batch { return w.batches }

// Ready is closed when all of the tree is watched, as far as limits allow: a scan that starts afterwards misses
// nothing. What the first walk finds is not reported.
func (w *Watcher) Ready() <-chan struct{} { return w.ready }

// Run walks and watches the tree, and delivers batches until ctx is done; then it returns nil. It returns errRootGone
// (wrapped) when the folder was removed, moved or replaced, without reporting its content as removed.
func (w *Watcher) Run(ctx context.Context) error {
	defer w.stop()
	poll := time.NewTicker(w.t.poll)
	defer poll.Stop()
	settle := time.NewTimer(time.Hour)
	defer settle.Stop()
	work := make(chan struct{})
	close(work)

	w.push(".", false)
	for {
		if err := w.gather(ctx); err != nil {
			return err
		}
		if err := w.offer(); err != nil {
			return err
		}
		var (
			err     error
			batch   Batch
			batches chan Batch
			more    = work
			look    <-chan time.Time
		)
		if w.out != nil {
			batches, batch = w.batches, *w.out
		}
		if len(w.todo)+len(w.tally) == 0 || w.walkIsAhead() {
			more = nil
		}
		if len(w.settling.files) > 0 {
			settle.Reset(time.Until(w.settling.due))
			look = settle.C
		}
		select {
		case <-ctx.Done():
			return nil
		case ev, ok := <-w.feed.events:
			err = w.drain(ev, ok)
		case <-w.feed.closes.ready:
			w.collectCloses()
		case <-w.overflow:
			err = w.overflowed()
		case <-w.asked:
			w.rechecks()
			w.reachedUnwatched()
		case batches <- batch:
			w.out = nil
		case now := <-look:
			w.checkSettling(now)
		case <-poll.C:
			err = w.poll()
		case <-more:
			w.step()
		}
		if err != nil {
			return err
		}
	}
}

func (w *Watcher) stop() {
	w.feed.close()
	close(w.stopped)
	close(w.batches)
}

// offer passes finished work on to the reader: rescans once the walk is done, and a new batch once the last one was
// received. It also completes the flushes whose changes were received.
func (w *Watcher) offer() error {
	if len(w.todo) == 0 {
		w.walked()
	}
	if w.out == nil && w.hasPending() && !w.walkingNewDirs() {
		// A root that is unmounted or moved away looks like one whose files are all gone.
		if err := w.checkRoot(); err != nil {
			return err
		}
		w.collectCloses()
		w.publishClosed()
		b := w.pending.take()
		w.out = &b
		w.rush.note(b.Paths, time.Now())
		w.built++
		if len(w.todo) == 0 {
			w.moves = 0
		}
	}
	w.release()
	return nil
}

// hasPending reports whether the next batch has anything to report.
func (w *Watcher) hasPending() bool { return len(w.closed) > 0 || !w.pending.empty() }

// delivered is the number of batches received.
func (w *Watcher) delivered() uint64 {
	if w.out != nil {
		return w.built - 1
	}
	return w.built
}

// pendingBatch returns the number of the batch that will deliver everything that is now pending.
func (w *Watcher) pendingBatch() uint64 {
	if !w.hasPending() {
		return w.built
	}
	return w.built + 1
}

func (w *Watcher) checkRoot() error {
	fi, err := stat(w.o.Root, true)
	switch {
	case err != nil:
		return fmt.Errorf("watch %s: %w (%w)", w.o.Root, errRootGone, err)
	case identify(fi) != w.rootID:
		return fmt.Errorf("watch %s: %w (it was replaced by another directory)", w.o.Root, errRootGone)
	}
	return nil
}

func (w *Watcher) abs(rel string) string {
	if rel == "." {
		return w.o.Root
	}
	return w.prefix + rel
}

func (w *Watcher) lstat(rel string) (fs.FileInfo, error) {
	if rel == "." {
		return stat(w.o.Root, true)
	}
	fi, err := stat(w.abs(rel), false)
	if errors.Is(err, syscall.ENAMETOOLONG) {
		fi, err = w.lstatLong(rel)
	}
	if err == nil && w.o.Exact != nil && !w.o.Exact(rel) {
		return nil, fs.ErrNotExist
	}
	return fi, err
}

// lstatLong resolves a path element by element, because it is too long for one system call. Such paths cannot be
// watched.
func (w *Watcher) lstatLong(rel string) (fs.FileInfo, error) {
	root, err := os.OpenRoot(w.o.Root)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Lstat(rel)
}

// watch adds a watch on a directory. If the sentinel directory has no watch, no other gets one, because Flush could not
// tell when all earlier events have arrived.
func (w *Watcher) watch(name string) error {
	sentinel := w.o.Sentinel != "" && name == w.abs(w.o.Sentinel)
	if w.watchesNothing() && !sentinel {
		return w.sentinel
	}
	err := w.feed.add(name)
	if limited(err) && w.feed.closes.yield() {
		err = w.feed.add(name)
	}
	if err == nil && !sentinel {
		w.feed.closes.add(name)
	}
	return err
}

// signal puts a token into c, unless it holds one already.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
