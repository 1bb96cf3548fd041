package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/flush"
)

// The folder changes only when the content and the intent are durable. So a peer's version passes through apply twice.
// The first pass ends after the intent, and requests a flush in the background. The second starts from scratch after
// the flush, since a user may have changed the path meanwhile.

// A durability says what intend has to do about flushing.
type durability uint8

const (
	flushNow   durability = iota // flush and wait, because the caller needs the outcome in this turn
	flushLater                   // return errUnflushed
	flushed                      // nothing: the flush has just ended
)

// errUnflushed ends the first pass through apply.
var errUnflushed = errors.New("not flushed to disk yet")

// newFlusher returns the flusher of a replica, or nil if the folder is in memory.
func newFlusher(r *Replica) *flush.Flusher {
	if r.root.InMemory() {
		return nil
	}
	return flush.New(flush.Options{
		Disk: r.root, Log: r.intents, Go: r.loop.Go, Post: r.loop.Post,
		Failed: func() {
			r.doubts.unsynced = true
			r.catalog.CommitSoon()
		},
	})
}

// toFlush returns what to flush before in.temp is renamed. A symlink cannot be opened, so it is its directory.
func (in *incoming) toFlush() []string {
	switch {
	case in.temp == "":
		return nil
	case in.disk.Kind == merkle.Symlink:
		return []string{dirOf(in.temp)}
	}
	return []string{in.temp}
}

// putDurably is apply for the first version in the queue of a path. After the first pass, in.fetching is set.
func (r *Replica) putDurably(in *incoming, apply func() error) error {
	if r.flusher == nil || in.durability == flushed {
		return apply()
	}
	in.durability = flushLater
	err := apply()
	if in.durability = flushNow; !errors.Is(err, errUnflushed) {
		return err
	}
	in.fetching, in.job = true, nil
	r.flusher.Add(flush.Request{Paths: in.toFlush(), Bytes: in.disk.Size, Done: func(err error) { r.flushEnded(in, err) }})
	return nil
}

// flushEnded lets a version be applied in this turn. After an error it discards the temporary file.
func (r *Replica) flushEnded(in *incoming, err error) {
	in.fetching = false
	wanted := slices.Contains(r.at(in.path).incoming, in)
	r.resume(in.path)
	if err == nil && wanted {
		in.durability = flushed
		r.justFlushed = append(r.justFlushed, in)
		return
	}
	if in.temp != "" {
		r.discardTemp(in)
		in.temp, in.linked = "", false
	}
	if wanted {
		r.blocked(in, fmt.Errorf("flush to the disk: %w", err), time.Now())
	}
}

// expireFlushes restarts the versions that were flushed but not applied: the next commit drops their intents.
func (a *applying) expireFlushes() {
	for _, in := range a.justFlushed {
		in.durability = flushNow
	}
	a.justFlushed = nil
}

// afterIntent runs put on the loop when i is durable, and returns its result. The loop must not call it.
func afterIntent(r *Replica, i index.Intent, put func() error) error {
	outcome := make(chan error, 1)
	ended := func(err error) {
		if err == nil {
			err = put()
		}
		outcome <- err
	}
	r.loop.Post(func() {
		if r.flusher == nil {
			ended(nil)
		} else if err := r.appendIntent(i); err != nil {
			ended(err)
		} else {
			r.flusher.Add(flush.Request{Done: ended})
		}
	})
	select {
	case err := <-outcome:
		return err
	case <-r.loop.Ended():
		return ErrStopped
	}
}
