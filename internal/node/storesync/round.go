package storesync

import (
	"cmp"
	"context"
	"errors"
	"time"

	"resonate/internal/control"
	"resonate/internal/store/backend"
)

// This file runs the rounds that doc.go describes. A round calls exchange, which repeats step, a play and a write,
// until nothing is left to write. It then collects garbage if that is due.

// These are multiples of the interval Options.Poll. What has failed is tried again after at most retryPolls. Garbage is
// collected after collectPolls, and if that fails, after recollectPolls.
const (
	retryPolls     = 10
	collectPolls   = 24 * 60
	recollectPolls = 60
)

// round exchanges changes with the store, and collects garbage when that is due. If nothing has changed, its only
// request is the listing of the heads.
func (s *Store) round(ctx context.Context) error {
	_, waiting, err := s.o.Replica.Export(ctx, nil)
	if errors.Is(err, control.ErrPaused) {
		s.again = retryPlan{}
		s.writeLastInPause(ctx)
		return err
	}
	retry := !time.Now().Before(s.retryAt) || waiting > s.waiting
	if s.waiting = waiting; retry {
		s.retryAt = time.Now().Add(retryPolls * s.o.Poll)
		clear(s.broken)
	}
	if s.slept.Swap(false) {
		_ = s.o.Backend.Close() // its connections are probably dead
	}
	if err == nil {
		err = s.thisRound.run(ctx, func(ctx context.Context) error { return s.work(ctx, retry) })
	}
	s.noteRound(ctx, err)
	return err
}

// noteRound records the result of a round of syncing, and schedules a retry if one is needed before the next regular
// round.
func (s *Store) noteRound(ctx context.Context, err error) {
	s.failure, s.interrupted = nil, false
	switch {
	case errors.Is(err, control.ErrPaused):
		s.again = retryPlan{}
	case errors.Is(err, errInterrupted):
		s.again = retryPlan{}
		s.again.plan(s.o.Poll)
	case err != nil:
		s.failure, s.present = err, false
		s.again.plan(s.o.Poll)
		if s.isFlushing() || s.started && s.hasNewChanges(ctx) {
			s.assess(ctx)
		}
	case s.reread.at.IsZero():
		s.again, s.reread = retryPlan{}, retryPlan{}
	default:
		s.again = retryPlan{at: s.reread.at}
	}
}

// fullRound runs a round of syncing for which a user waits. It retries at once all that has failed before.
func (s *Store) fullRound(ctx context.Context) error {
	s.retryAt, s.rewrite = time.Time{}, retryPlan{}
	return s.round(ctx)
}

func (s *Store) work(ctx context.Context, retry bool) error {
	if err := s.stopped(); err != nil && s.owesNoHead() && (s.readLast || !s.mayRead()) {
		return err
	}
	if err := s.refresh(ctx); err != nil {
		return err
	}
	if errors.Is(s.failure, backend.ErrAway) { // the store is reachable again, and the round may be long
		s.failure = nil
	}
	if err := s.exchange(ctx, retry); err != nil {
		return err
	}
	if time.Since(s.local.Collected).Abs() >= collectPolls*s.o.Poll {
		if err := s.maintain(ctx, s.collect); err != nil {
			return err
		}
	}
	return s.sweep(ctx)
}

// maxHeads is how many heads one call of exchange writes at most, apart from those of a long transfer.
const maxHeads = 8

// exchange plays the new heads and writes this machine's, until nothing is left to write. It lists the heads after each
// write: another machine may be about to delete a pack on which the new head relies.
func (s *Store) exchange(ctx context.Context, retry bool) error {
	s.bulk = s.newPacker(ctx)
	defer func() {
		s.bulk.abort()
		s.bulk = nil
		s.endDownloads()
	}()
	first := true
	for written := 0; written < maxHeads; {
		introduced := s.own() != nil
		wrote, err := s.step(ctx, first, retry)
		if introduced {
			first, retry = s.interrupted, false
		}
		switch readsOn := s.interrupted && !s.isFlushing(); {
		case err != nil && readsOn && ctx.Err() == nil && !errors.Is(err, control.ErrPaused):
			s.failure = err // a failed write does not end a download
		case err != nil:
			return err
		case wrote || s.unfinished || readsOn:
			s.failure = nil
		case s.interrupted:
			return errInterrupted
		default:
			return nil
		}
		if err := s.refresh(ctx); err != nil {
			return err
		}
		if !s.unfinished && !s.interrupted {
			written++
		}
		s.publish()
	}
	return errors.New("the store does not keep what is written to it: check its disk or its provider")
}

// step presents the snapshots that are due to the replica, and writes at most one of this machine's. Unless first is
// set, new changes may be left to the next round. With retry, failed downloads and uploads are tried again.
func (s *Store) step(ctx context.Context, first, retry bool) (wrote bool, err error) {
	if stop := s.stopped(); stop != nil {
		s.interrupted = false
		s.bulk.abort()
		return false, errors.Join(stop, s.writeLast(ctx), s.playLast(ctx, retry))
	}
	if s.own() == nil {
		s.interrupted = false
		if err = s.tryWriting(ctx, s.introduce); isRefusal(err) { // the files can still be recovered
			err = cmp.Or(s.playAll(ctx, retry), err)
		}
		return true, err
	}
	if err := s.read(ctx, retry); err != nil {
		return false, err
	}
	err = s.tryWriting(ctx, func(ctx context.Context) (err error) {
		for err = errNewerFirst; err == errNewerFirst; {
			wrote, err = s.write(ctx, first || s.interrupted, retry)
		}
		return err
	})
	return wrote, err
}

// tryWriting calls write, and schedules a retry if that fails. While a retry is pending after the store has refused a
// write, it only returns that refusal again, because each try would send whole packs in vain.
func (s *Store) tryWriting(ctx context.Context, write func(context.Context) error) error {
	if s.refusal != nil && s.rewrite.waits() {
		return s.refusal
	}
	err := write(ctx)
	if s.refusal, s.urgent = nil, false; isRefusal(err) {
		s.refusal = err
	}
	switch {
	case errors.Is(err, backend.ErrFull): // a full store rarely recovers soon
		s.rewrite.at = time.Now().Add(retryPolls * s.o.Poll)
	case err != nil:
		s.rewrite.plan(s.o.Poll)
	case s.unfinished: // the packs may still fail
		s.rewrite.at = time.Time{}
	default:
		s.rewrite = retryPlan{}
	}
	return err
}

// isRefusal reports whether an error says that the store takes no objects, although it may be read.
func isRefusal(err error) bool {
	return errors.Is(err, backend.ErrFull) || errors.Is(err, backend.ErrReadOnly) || errors.Is(err, backend.ErrDenied)
}
