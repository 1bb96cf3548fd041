package store

import (
	"context"
	"errors"
	"time"

	"resonate/control"
)

// What has failed is tried again after retryPolls polls. Garbage is collected after collectPolls.
const (
	retryPolls   = 10
	collectPolls = 24 * 60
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

func (s *Store) work(ctx context.Context, retry bool) error {
	if err := s.stopped(); err != nil && s.saidLast() {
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
		var wrote bool
		var err error
		switch stop := s.stopped(); {
		case stop != nil:
			return errors.Join(stop, s.writeLast(ctx))
		case s.own() == nil:
			wrote, err = true, s.introduce(ctx)
		default:
			if err = s.playAll(ctx, retry); err == nil {
				wrote, err = s.write(ctx, first, retry)
			}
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
