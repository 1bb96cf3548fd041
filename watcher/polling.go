package watcher

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Status is the state of a Watcher at one moment.
type Status struct {
	Ready     bool     // the first walk is done
	Watched   int      // directories
	Uncovered []string // sorted top-most directories without a watch; they are rescanned periodically
	Overflows uint64   // how often events were lost, each time followed by a rescan of everything
	Cause     string   // why Uncovered is not empty, or why other changes are found only by polling
	Remedy    string   // a shell command that fixes the cause; may be empty
	Delayed   int      // files that have changed, and are not reported yet because they pause, or are large and open

	// With a Cause: the time between two checks of any polled file, and of a recently changed one.
	Interval, RecentInterval time.Duration
}

// A gap is a directory that could not be watched.
type gap struct {
	err  error
	dirs int // number of directories in it, including itself; counted after the walk
}

// A tally is a directory to be counted.
type tally struct {
	path string
	top  string // the uncovered directory that it is in
	gap  *gap
}

// errTwice is the error for a directory that is mounted at two paths, and so watched at only one.
type errTwice struct{ other string }

func (e errTwice) Error() string { return fmt.Sprintf("same directory as %q", e.other) }

// Status returns the present state.
func (w *Watcher) Status() Status {
	s := Status{Watched: int(w.watched.Load()), Overflows: w.overflows.Load(), Delayed: len(w.Delayed())}
	select {
	case <-w.ready:
		s.Ready = true
	default:
	}
	polled := w.polledFiles()
	w.mu.Lock()
	defer w.mu.Unlock()
	s.Interval, s.RecentInterval = w.interval(polled), w.t.poll
	s.Uncovered = slices.Sorted(maps.Keys(w.uncovered))
	missing := 0
	var worst error
	worstPath := ""
	for _, rel := range s.Uncovered {
		g := w.uncovered[rel]
		if limited(g.err) {
			missing += g.dirs
		}
		if worst == nil || limited(g.err) && !limited(worst) {
			worst, worstPath = g.err, rel
		}
	}
	if worst == nil {
		if w.remote != "" {
			s.Cause = fmt.Sprintf("on %s, changes by other machines raise no events", w.remote)
		} else if polled.count > 0 {
			s.Cause = fmt.Sprintf("limit on open files reached: writes to %d files raise no events", polled.count)
			s.Remedy = raiseFileLimit(polled.count)
		}
		return s
	}
	s.Cause = cause(worst)
	if limited(worst) {
		s.Remedy = remedy(worst, missing+polled.count)
	} else if errors.Is(worst, os.ErrPermission) {
		s.Remedy = allowListing(w.abs(worstPath))
	}
	return s
}

// uncover marks the job's directory as unwatched. A new directory is rescanned at once.
func (w *Watcher) uncover(j job, err error) {
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ELOOP) {
		return // It was removed or replaced just now.
	}
	if j.report {
		w.rescanAfterWalk(j.path)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if g := w.uncovered[j.path]; g != nil {
		g.err = err
		return
	}
	if len(w.uncovered) == 0 {
		w.o.Log.Warn("cannot watch directory, polling it instead", "path", w.abs(j.path), "err", withRemedy(err))
	}
	g := &gap{err: err, dirs: 1}
	w.uncovered[j.path] = g
	w.tally = append(w.tally, tally{j.path, j.path, g})
}

// forget removes the gaps at and below a path.
func (w *Watcher) forget(rel string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.uncovered, func(u string, _ *gap) bool { return u == rel || rel == "." || strings.HasPrefix(u, rel+"/") })
}

// poll rescans the unwatched directories and tries to watch them again. It also checks for an unmounted root, which
// raises no event.
func (w *Watcher) poll() error {
	if len(w.todo) == 0 {
		clear(w.renamed) // they have left the folder
	}
	if w.root.Changed(w.o.Root) {
		if err := w.checkRoot(); err != nil {
			return err
		}
	}
	if w.feed.openErr != nil {
		if feed, err := w.openFeed(); err == nil {
			w.feed = feed
		}
	}
	if w.o.Sentinel != "" && w.sentinel != nil {
		w.sentinelLost()
	}
	rest := w.o.Rest()
	w.rest.Store(int64(rest))
	w.pollRecent()
	if w.delivered() >= w.polled && time.Since(w.polledAt) >= rest {
		w.polledAt = time.Now()
		w.rescanUncovered()
		if w.remote != "" {
			w.polling = true
			w.rescanAfterWalk(".")
		}
	}
	return nil
}

// rescanUncovered rescans the unwatched directories, unless the rescans of an earlier call are still to be reported.
func (w *Watcher) rescanUncovered() {
	if w.polling {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for rel := range w.uncovered {
		w.polling = true
		w.push(rel, false)
		w.rescanAfterWalk(rel)
	}
}

// count adds the subdirectories of t to its gap, so that the remedy suggests a high enough limit.
func (w *Watcher) count(t tally) {
	if w.uncovered[t.top] != t.gap {
		return
	}
	entries, err := os.ReadDir(w.abs(t.path))
	if err != nil {
		return // It counts as one.
	}
	n := 0
	for _, e := range entries {
		rel := path.Join(t.path, e.Name())
		if e.IsDir() && !w.o.Skip(rel) && !w.o.Ignore(rel) {
			n++
			w.tally = append(w.tally, tally{rel, t.top, t.gap})
		}
	}
	w.mu.Lock()
	t.gap.dirs += n
	w.mu.Unlock()
}

// limited reports whether err means that the kernel is out of watches (inotify(7): ENOSPC) or files (kqueue: EMFILE,
// ENFILE), or has no watches for this file system.
func limited(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) ||
		errors.As(err, new(errNoEvents))
}

// cause describes err. It names the limit, because "no space left on device" would suggest a full disk.
func cause(err error) string {
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return "limit on inotify watches reached"
	case errors.Is(err, syscall.ENAMETOOLONG):
		return "paths of more than 4,095 bytes raise no events"
	case errors.As(err, new(errInstances)) && readLimit(instancesLimit) > 0:
		return "limit on inotify instances reached"
	}
	return err.Error()
}

const (
	watchesLimit   = "/proc/sys/fs/inotify/max_user_watches"
	instancesLimit = "/proc/sys/fs/inotify/max_user_instances"
)

// remedy returns the command that raises the limit by missing directories. The user's other programs count against the
// same limit, so it starts from the current limit, and adds a quarter to spare.
func remedy(err error, missing int) string {
	if n := readLimit(instancesLimit); n > 0 && errors.As(err, new(errInstances)) {
		return "sysctl fs.inotify.max_user_instances=" + strconv.Itoa(2*n)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		return raiseFileLimit(missing)
	}
	return "sysctl fs.inotify.max_user_watches=" + strconv.Itoa(roomFor(readLimit(watchesLimit), missing))
}

// roomFor adds what is missing and a quarter to a limit, and rounds up to a multiple of 8192.
func roomFor(limit, missing int) int {
	const unit = 8192
	n := limit + missing
	n += n / 4
	return (n + unit - 1) / unit * unit
}

// readLimit returns the number in a file, or 0 if it cannot be read.
func readLimit(file string) int {
	b, _ := os.ReadFile(file)
	n, _ := strconv.Atoi(strings.TrimSpace(string(b)))
	return n
}

// withRemedy adds the remedy to an error about a limit.
func withRemedy(err error) error {
	if !limited(err) || remedy(err, 1) == "" {
		return err
	}
	return fmt.Errorf("%s: %w; remedy: %s", cause(err), err, remedy(err, 1))
}

// errInstances is the limit on inotify instances (inotify_init(2): EMFILE), which programs of this user have reached.
type errInstances struct{ error }

func (e errInstances) Unwrap() error { return e.error }

// errNoEvents is the error for a file system that cannot report changes, such as some network drives on Windows.
type errNoEvents struct{ error }

func (e errNoEvents) Unwrap() error { return e.error }
