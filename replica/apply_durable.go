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

// A change of the folder is made only when its content and its intent are on the disk. A peer's version therefore takes
// two passes through apply. The first ends after the intent, and asks for a flush beside the loop. The second begins
// from the start when the flush is over, since a user may have changed the path meanwhile.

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

// toFlush returns what has to be on the disk before the temporary file of in is renamed. A symlink cannot be opened,
// and is synced with its directory.
func (in *incoming) toFlush() []string {
	switch {
	case in.temp == "":
		return nil
	case in.disk.Kind == merkle.Symlink:
		dir, _ := merkle.SplitPath(in.temp)
		return []string{dir}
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

// flushEnded lets a version go in during this turn. After an error the temporary file is not to be trusted.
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

// expireFlushes has the versions that did not go in after their flush begin again: the next commit drops their intents.
func (a *applying) expireFlushes() {
	for _, in := range a.justFlushed {
		in.durability = flushNow
	}
	a.justFlushed = nil
}

// afterIntent has the loop run put when an intent is on the disk, and returns the outcome. It is for other goroutines.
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
