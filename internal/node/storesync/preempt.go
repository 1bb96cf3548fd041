package storesync

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"resonate/merkle"
	"resonate/pkg/timers"
)

// A user may save a file and close the laptop while a long download or upload runs. So this file lets this machine's
// changes interrupt long work. watchChanges raises the signal interrupt, the play or upload returns early, a head is
// written, and the work resumes.
//
// The packs that are being transferred continue meanwhile, so an interruption wastes no traffic. Only a Flush cancels
// them, to free the bandwidth.

// errInterrupted is returned by work that was interrupted, and has to be resumed.
var errInterrupted = errors.New("interrupted for more urgent work")

// preemption is how other goroutines ask the goroutine of Run to write a new snapshot.
type preemption struct {
	interrupt signal        // interrupts a long play, upload or check
	edited    signal        // ends the wait between two rounds
	wanted    atomic.Uint64 // the stamp of this node's last change that is due for upload
	exported  atomic.Uint64 // the stamp of the last change that a write has started to upload
	flushes   atomic.Int32  // calls of Flush in progress
	slept     atomic.Bool   // the machine has slept since the last round began

	thisRound, thisMaintenance canceller
}

// A signal is a flag for which a goroutine can wait. Its capacity is 1.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// take clears the signal, and reports whether it was raised.
func (s signal) take() bool {
	select {
	case <-s:
		return true
	default:
		return false
	}
}

// A canceller runs a function, and lets any other goroutine cancel it.
type canceller struct {
	cancel atomic.Pointer[context.CancelCauseFunc]
}

// run calls do with a context that interrupt cancels. It returns errInterrupted if do has failed after that.
func (b *canceller) run(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer b.cancel.Store(b.cancel.Swap(&cancel))
	err := do(ctx)
	if err != nil && context.Cause(ctx) == errInterrupted {
		return errInterrupted
	}
	return err
}

func (b *canceller) interrupt() {
	if cancel := b.cancel.Load(); cancel != nil {
		(*cancel)(errInterrupted)
	}
}

// isFlushing reports whether a call of Flush is in progress, as before the machine stops or sleeps.
func (u *preemption) isFlushing() bool { return u.flushes.Load() > 0 }

// overdue reports whether a change is due for upload, and no write has started to upload it.
func (u *preemption) overdue() bool { return u.wanted.Load() > u.exported.Load() }

// want marks this node's changes up to stamp as due for upload, and interrupts long work if they are overdue.
func (u *preemption) want(stamp merkle.Stamp) {
	if u.wanted.Store(uint64(stamp)); u.overdue() {
		u.interrupt.raise()
	}
}

// maintain runs background work, such as garbage collection. It returns errInterrupted if a call of Store.Flush is in
// progress or begins, because that upload goes first.
func (u *preemption) maintain(ctx context.Context, do func(context.Context) error) error {
	return u.thisMaintenance.run(ctx, func(ctx context.Context) error {
		if u.isFlushing() {
			return errInterrupted
		}
		return do(ctx)
	})
}

// hasNewChanges reports whether this node has made changes since it last began to write its tree to the store.
func (s *Store) hasNewChanges(ctx context.Context) bool {
	stamp, err := s.o.Replica.LastOwnChange(ctx)
	return err == nil && uint64(stamp) > s.exported.Load()
}

// watchChanges marks this node's changes as due for upload whenever it has made none for a while. Changes that came
// from connected peers wait for the next regular round, because their authors are probably uploading them.
//
// A machine may lose its network without warning, so a single save is due after a tenth of Options.Quiet. If more
// changes follow, the user is working steadily. Changes are then due only after the whole of Options.Quiet, until there
// is a single save again, or a poll passes without a change.
func (s *Store) watchChanges(ctx context.Context) {
	short := s.o.Quiet / 10
	stamp, err := s.o.Replica.AwaitQuiet(ctx, 0, short) // those of an earlier run, and of the first scan
	for steady := false; err == nil; {
		s.makeDue(stamp)
		var first, last merkle.Stamp
		rested := time.Now().Add(s.o.Poll)
		if first, err = s.o.Replica.AwaitQuiet(ctx, stamp, short); err != nil {
			return
		}
		if !steady || time.Now().After(rested) {
			s.makeDue(first)
		}
		last, err = s.o.Replica.AwaitQuiet(ctx, stamp, s.o.Quiet)
		stamp, steady = last, last != first
	}
}

// makeDue has this node's changes up to a stamp uploaded now.
func (s *Store) makeDue(stamp merkle.Stamp) {
	s.want(stamp)
	s.edited.raise()
}

// watchSleeps starts a round each time the machine wakes up. After a real suspend it also cancels the current round,
// whose requests would hang on dead connections until their timeout. A process that was only stalled keeps its
// transfers: its monotonic clock has kept pace with the wall clock.
func (s *Store) watchSleeps(ctx context.Context) {
	for since := time.Now(); s.o.Replica.AwaitWaking(ctx) == nil; since = time.Now() {
		now := time.Now()
		if suspended := now.Round(0).Sub(since.Round(0)) - now.Sub(since); suspended > time.Second {
			s.slept.Store(true)
			s.thisRound.interrupt()
		}
		s.Wake()
	}
}

// wantNext marks this node's next change as due for upload as soon as it is published, until stop is called. On a busy
// machine, the last save may be published only after Store.Flush has begun.
func (s *Store) wantNext(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	last, _ := s.o.Replica.LastOwnChange(ctx) // if this fails, so does the wait below
	watching.Go(func() {
		if stamp, err := s.o.Replica.AwaitQuiet(ctx, last, shortPlay); err == nil {
			s.want(stamp)
		}
	})
	return func() { cancel(); watching.Wait() }
}

// A retryPlan says when something that has failed is tried again.
type retryPlan struct {
	at    time.Time // zero: no try is planned
	pause timers.Backoff
}

// plan schedules a retry, unless one is still to come. The delay starts at a sixtieth of the interval poll, and doubles
// with each failure.
func (b *retryPlan) plan(poll time.Duration) {
	if !b.waits() {
		b.at = time.Now().Add(b.pause.Next(poll/60, retryPolls*poll))
	}
}

func (b *retryPlan) waits() bool { return time.Now().Before(b.at) }
func (b *retryPlan) isDue() bool { return !b.at.IsZero() && !b.waits() }

// timer returns a channel that is ready when the try is due, or nil.
func (b *retryPlan) timer() <-chan time.Time {
	if b.at.IsZero() {
		return nil
	}
	return time.After(time.Until(b.at))
}
