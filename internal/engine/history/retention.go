package history

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
)

const (
	// trimInterval is how often the history is brought back within its bounds of age and size.
	trimInterval = 10 * time.Minute
	// countDelay is how long after a change of the history its totals are brought up to date.
	countDelay = 5 * time.Second
	// countShare times the last count is the delay in a large directory, which each thinning has counted again.
	countShare = 50
	// sizeTimeout is how long Size waits for that.
	sizeTimeout = 50 * time.Millisecond
	// trimTimeout limits AwaitTrim.
	trimTimeout = 30 * time.Second
)

// Bounds say how much a history keeps. 0 is no bound.
type Bounds struct {
	Age  time.Duration
	Size int64 // bytes
	// Reserve is how many bytes of the disk the history leaves free. On a small disk that is a quarter of it. It
	// leaves the same share of the inodes.
	Reserve int64
}

// A Pruner thins a history, and keeps it within its bounds. While the history does not change and nothing expires, it
// reads and writes no file. Its methods are safe for concurrent use.
type Pruner struct {
	folder  *folder.Folder
	history *historydir.History
	bounds  Bounds
	log     *slog.Logger
	space   func() (free, capacity historydir.Space, err error)
	wake    chan struct{}
	urgent  chan struct{} // Run receives from it between its rounds, and begins one

	mu     sync.Mutex
	need   spaceRequest
	cached cached

	calendarMu sync.Mutex
	calendar   ageClock
	unsaved    bool // the calendar has seen time pass since it was saved

	// Of Run.
	enough historydir.Space // with this much free, the history had nothing more to remove
}

// NewPruner returns the pruner of a folder's history. It does nothing until it is Run.
func NewPruner(fo *folder.Folder, h *historydir.History, b Bounds, log *slog.Logger) *Pruner {
	k := &Pruner{folder: fo, history: h, bounds: b, log: log, wake: make(chan struct{}, 1), urgent: make(chan struct{})}
	k.space = k.diskSpace
	k.calendar = loadCalendar(fo.State)
	k.loadCached()
	return k
}

func (k *Pruner) signal(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	select {
	case k.wake <- struct{}{}:
	default: // Run will check anyway
	}
}

// Run does the work until ctx ends.
func (k *Pruner) Run(ctx context.Context) {
	defer k.saveCalendar()
	totals := &k.history.Totals
	if err := k.history.FinishPatches(); err != nil {
		k.log.Warn("cannot finish an interrupted update of a large file in the history", "cause", err)
	}
	trimAt, countAt, spaceAt, thinAt := time.Now(), time.Now(), time.Now(), time.Time{}
	delay := countDelay
	for {
		now := time.Now()
		k.mu.Lock()
		need := k.need
		k.need = spaceRequest{}
		k.mu.Unlock()
		due := !now.Before(trimAt)
		counts := !countAt.IsZero() && (due || !now.Before(countAt))
		if due || counts || !thinAt.IsZero() && !now.Before(thinAt) {
			var err error
			if thinAt, err = k.history.Thin(ctx, now); err != nil && ctx.Err() == nil {
				k.log.Warn("cannot thin the versions of a file: they take more space in the history", "cause", err)
			}
		}
		if counts {
			begun := time.Now()
			k.count(ctx)
			delay = max(countDelay, countShare*time.Since(begun))
			countAt, spaceAt, k.enough = time.Time{}, now, historydir.Space{}
		}
		if due {
			k.trim(ctx, now)
			trimAt = now.Add(trimInterval)
		}
		if k.bounds.Reserve > 0 && (need.bytes > 0 || !now.Before(spaceAt)) {
			spaceAt = time.Now().Add(k.giveWay(ctx, need))
		}
		next := earliest(trimAt, thinAt, countAt)
		if k.bounds.Reserve > 0 {
			next = earliest(next, spaceAt)
		}
		if k.trimCached(ctx) {
			next = earliest(next, time.Now().Add(historydir.JustKept))
		}
		changes := totals.Changes()
		if !countAt.IsZero() {
			changes = nil
		}
		select {
		case <-time.After(time.Until(next)):
		case <-changes:
			countAt = time.Now().Add(delay)
		case <-k.urgent:
			thinAt = time.Now()
		case <-k.wake:
		case <-ctx.Done():
			return
		}
	}
}

// AwaitTrim waits until Run has trimmed the history once, and thinned what it has got since, for trimTimeout at most. A
// node that runs for a moment at a time would otherwise never finish that.
func (k *Pruner) AwaitTrim(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, trimTimeout)
	defer cancel()
	for range 2 { // the second is received when the round of the first has ended
		select {
		case k.urgent <- struct{}{}:
		case <-ctx.Done():
		}
	}
}

// earliest returns the first of some times. It ignores those of others that are zero.
func earliest(first time.Time, others ...time.Time) time.Time {
	for _, at := range others {
		if !at.IsZero() && at.Before(first) {
			first = at
		}
	}
	return first
}

// count brings the totals up to date.
func (k *Pruner) count(ctx context.Context) {
	if _, err := k.history.Totals.Use(ctx); err != nil && ctx.Err() == nil {
		k.log.Warn("cannot read the history: its limits may not be kept", "cause", err)
	}
	k.saveCalendar()
}

// trim brings the history within its bounds of age and size, if its totals show work.
func (k *Pruner) trim(ctx context.Context, now time.Time) {
	use, known := k.history.Totals.Last()
	if !known {
		k.count(ctx)
		use, _ = k.history.Totals.Last()
	}
	age := k.maxAge(now, use.Newest)
	if !use.Exceeds(now, age, k.bounds.Size) {
		return
	}
	if err := k.history.Trim(ctx, now, age, k.bounds.Size); err != nil && ctx.Err() == nil {
		k.log.Warn("cannot trim the history", "cause", err)
	}
	k.saveCalendar()
}

// Limits returns the bounds for another history of the folder, whose newest version has the given time: the time
// before which versions have expired, and the most bytes. Zero is no bound.
func (k *Pruner) Limits(newest time.Time) (expired time.Time, size int64) {
	now := time.Now()
	if age := k.maxAge(now, newest); age > 0 {
		expired = now.Add(-age)
	}
	return expired, k.bounds.Size
}

// maxAge returns how far back from now a version must be dated to be expired; 0: none is.
func (k *Pruner) maxAge(now, newest time.Time) time.Duration {
	if k.bounds.Age == 0 {
		return 0
	}
	k.calendarMu.Lock()
	defer k.calendarMu.Unlock()
	if k.calendar.Seen.IsZero() { // the newest version is the last sign of the clock
		if k.calendar.Seen = newest; k.calendar.Seen.IsZero() {
			return 0
		}
	}
	skipped, changed := k.calendar.look(now, k.bounds.Age)
	if skipped > 0 {
		k.log.Warn("the clock has jumped ahead, or the daemon was off for a long time: that time does not count towards the history's age limit",
			"time", skipped.Round(time.Minute))
	}
	k.unsaved = k.unsaved || changed
	return k.calendar.extend(now, k.bounds.Age)
}

// saveCalendar is called when the disk is in use anyway. After a crash, the time that was not saved may count as a gap.
func (k *Pruner) saveCalendar() {
	k.calendarMu.Lock()
	defer k.calendarMu.Unlock()
	if !k.unsaved {
		return
	}
	k.unsaved = false
	if err := k.calendar.save(k.folder.State); err != nil {
		k.log.Warn("cannot save the current time: the history may keep versions longer", "cause", err)
	}
}

// Size returns how much the history holds, or nil if that is not known yet. While much of it has to be read, the size
// may be some seconds old.
func (k *Pruner) Size() *control.HistorySize {
	ctx, cancel := context.WithTimeout(context.Background(), sizeTimeout)
	defer cancel()
	_, _ = k.history.Totals.Use(ctx) // Run does the rest, and reports an error
	use, known := k.history.Totals.Last()
	if !known {
		return nil
	}
	return &control.HistorySize{Versions: use.Versions, Bytes: use.Bytes, Inodes: use.Inodes}
}
