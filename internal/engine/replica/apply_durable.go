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

// This file has the flush step of apply.go. A file may be swapped in only when its content and its intent are on disk,
// or a power loss could leave an incomplete file at the path. A queued version waits for that in the background, in
// phaseFlushing. It is then planned again in phaseFlushed, because a user may have changed the path meanwhile.

// A flushFunc makes the intent log and the content c durable. done is false if the flush has failed, or continues in
// the background.
type flushFunc func(c *placer.Content) (done bool, err error)

// flushNow is a flushFunc that blocks until the flush to disk has ended.
func (ap *applier) flushNow(c *placer.Content) (done bool, err error) {
	err = ap.flusher.Now(c.ToFlush()...)
	return err == nil, err
}

// noFlush is a flushFunc that does nothing. It is for a caller that flushes to disk by itself, or whose change needs no
// flush, such as a deletion that a scan after a crash would publish anyway.
func noFlush(*placer.Content) (done bool, err error) { return true, nil }

// applyQueued applies the first version in the queue of a path. If its content or intent must first be flushed to disk,
// it only starts the flush, and flushEnded resumes the version.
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

// flushEnded resumes an incoming version after its content and intent have been flushed to disk. If the flush has
// failed, or the version has left its queue meanwhile, it discards the temporary file.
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

// expireFlushes resets the incoming versions that were flushed to disk in this turn but not applied. The next commit of
// the index drops their intents, so they need another flush.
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

// afterIntent logs the intent i, runs the callback put on the loop once i is durable, and returns its error. It blocks,
// so the loop must not call it.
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
