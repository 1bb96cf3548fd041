package store

import (
	"cmp"
	"context"
	"errors"
	"time"

	"resonate/control"
	"resonate/internal/store/backend"
)

// What has failed is tried again after retryPolls polls. Garbage is collected after collectPolls, and if that fails,
// after recollectPolls.
const (
	retryPolls     = 10
	collectPolls   = 24 * 60
	recollectPolls = 60
)

// round exchanges changes with the store, and collects garbage when that is due. At rest it makes one request.
func (s *Store) round(ctx context.Context) error {
	_, waiting, err := s.o.Replica.Export(ctx, nil)
	if errors.Is(err, control.ErrPaused) {
		return err
	}
	retry := !time.Now().Before(s.retryAt) || waiting > s.waiting
	if s.waiting = waiting; retry {
		s.retryAt = time.Now().Add(retryPolls * s.o.Poll)
		s.forgetFailures()
	}
	if err == nil {
		err = s.work(ctx, retry)
	}
	if s.failure = err; errors.Is(err, control.ErrPaused) {
		s.failure = nil
	}
	if s.failure != nil {
		s.present = false
	}
	return err
}

// fullRound is a round for which a user waits. It tries everything again.
func (s *Store) fullRound(ctx context.Context) error {
	s.retryAt = time.Time{}
	return s.round(ctx)
}

func (s *Store) work(ctx context.Context, retry bool) error {
	if err := s.stopped(); err != nil && s.saidLast() && (s.readLast || !s.mayRead()) {
		return err
	}
	if err := s.refresh(ctx); err != nil {
		return err
	}
	if err := s.exchange(ctx, retry); err != nil {
		return err
	}
	if time.Since(s.local.Collected).Abs() >= collectPolls*s.o.Poll {
		if err := s.collect(ctx); err != nil {
			return err
		}
	}
	return s.sweep(ctx)
}

// maxHeads is how many heads an exchange writes at most, apart from those of a long upload.
const maxHeads = 8

// exchange plays the new heads and writes this machine's, until nothing is left to write. It lists the heads after each
// write: another machine may have withdrawn a pack on which the new head relies.
func (s *Store) exchange(ctx context.Context, retry bool) error {
	first := true
	for written := 0; written < maxHeads; {
		introduced := s.own() != nil
		wrote, err := s.step(ctx, first, retry)
		if s.refusal = nil; isRefusal(err) {
			s.refusal = err
		}
		if introduced {
			first, retry = false, false
		}
		if err != nil || !wrote {
			return err
		}
		if err := s.refresh(ctx); err != nil {
			return err
		}
		if !s.unfinished {
			written++
		}
		s.publish()
	}
	return errors.New("the store does not keep what is written to it: check its disk or its provider")
}

// step plays what is due, and writes at most one head. first and retry are as for write.
func (s *Store) step(ctx context.Context, first, retry bool) (wrote bool, err error) {
	switch stop := s.stopped(); {
	case stop != nil:
		return false, errors.Join(stop, s.writeLast(ctx), s.playLast(ctx, retry))
	case s.refusal != nil && !retry: // each try would send whole packs in vain
		return false, cmp.Or(s.playAll(ctx, false), s.refusal)
	case s.own() == nil:
		if err = s.introduce(ctx); isRefusal(err) { // the files can still be recovered
			err = cmp.Or(s.playAll(ctx, retry), err)
		}
		return true, err
	}
	if err := s.playAll(ctx, retry); err != nil {
		return false, err
	}
	return s.write(ctx, first, retry)
}

// isRefusal reports whether an error says that the store takes no objects, although it may be read.
func isRefusal(err error) bool {
	return errors.Is(err, backend.ErrFull) || errors.Is(err, backend.ErrReadOnly) || errors.Is(err, backend.ErrDenied)
}
