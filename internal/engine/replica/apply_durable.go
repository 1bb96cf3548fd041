package replica

import (
	"fmt"
	"slices"
	"time"

	"resonate/internal/engine/disk/flush"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
)

// The folder changes only when the content and the intent are durable. A peer's version waits for that in the
// background. Its next step is then decided again, since a user may have changed the path meanwhile.

// A flushFunc makes the log of intents and a content durable. done is false if that has failed, or has only begun.
type flushFunc func(c *placer.Content) (done bool, err error)

// flushNow is the flushFunc of a caller that needs the outcome in this turn.
func (ap *applier) flushNow(c *placer.Content) (done bool, err error) {
	err = ap.flusher.Now(c.ToFlush()...)
	return err == nil, err
}

// noFlush is the flushFunc of a caller that has flushed already.
func noFlush(*placer.Content) (done bool, err error) { return true, nil }

// applyQueued is apply for the first version in the queue of a path. It may leave the version flushing.
func (ap *applier) applyQueued(in *incoming, plan reconcile.Plan) error {
	_, err := ap.apply(in, plan, func(c *placer.Content) (bool, error) {
		if ap.flusher == nil || in.phase == phaseFlushed {
			return true, nil
		}
		in.phase = phaseFlushing
		ap.flusher.Add(flush.Request{
			Paths: c.ToFlush(), Bytes: c.Disk().Size, Edit: in.edit, Done: func(err error) { ap.flushEnded(in, err) },
		})
		return false, nil
	})
	return err
}

// flushEnded lets a version be applied in this turn. After an error it discards the temporary file.
func (ap *applier) flushEnded(in *incoming, err error) {
	in.phase = phaseQueued
	wanted := slices.Contains(ap.at(in.path).incoming, in)
	ap.resume(in.path)
	if err == nil && wanted {
		in.phase = phaseFlushed
		ap.justFlushed = append(ap.justFlushed, in)
		return
	}
	ap.backlog.discardContent(in)
	if wanted {
		ap.blocked(in, fmt.Errorf("flush to the disk: %w", err), time.Now())
	}
}

// expireFlushes restarts the versions that were flushed but not applied: the next commit drops their intents.
func (ap *applier) expireFlushes() {
	for _, in := range ap.justFlushed {
		if in.phase == phaseFlushed {
			in.phase = phaseQueued
		}
	}
	ap.justFlushed = nil
}

// intendNow logs an intent, and returns when it is durable.
func (ap *applier) intendNow(i index.Intent) error {
	if err := ap.placer.Intend(i); err != nil {
		return err
	}
	return ap.flusher.Now()
}

// afterIntent runs put on the loop when i is durable, and returns its result. The loop must not call it.
func (ap *applier) afterIntent(i index.Intent, put func() error) error {
	outcome := make(chan error, 1)
	ended := func(err error) {
		if err == nil {
			err = put()
		}
		outcome <- err
	}
	ap.loop.Post(func() {
		if ap.flusher == nil {
			ended(nil)
		} else if err := ap.placer.Intend(i); err != nil {
			ended(err)
		} else {
			ap.flusher.Add(flush.Request{Done: ended})
		}
	})
	select {
	case err := <-outcome:
		return err
	case <-ap.loop.Ended():
		return ErrStopped
	}
}
