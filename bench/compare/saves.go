//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	document   = "report"               // the file that is saved
	savePause  = 300 * time.Millisecond // at least, between the arrival of a save and the next one
	saveBudget = 20 * time.Second       // no save begins later than this after the first
)

// jitter returns a random addition to a pause. A tool may fill the line in rounds, and after a fixed pause each save or
// request would meet the same moment of a round.
func jitter() time.Duration { return rand.N(100 * time.Millisecond) }

// run plays a scene, and reports how long the saves took to arrive.
func (c scene) run(ctx context.Context, s *series, p *pair) error {
	if err := errors.Join(overwrite(filepath.Join(p.a, document), nil), overwrite(filepath.Join(p.a, lockedFile), nil)); err != nil {
		return err
	}
	if err := warmUp(ctx, s, p); err != nil {
		return err
	}
	add := func(what string, figure float64) { s.report.add(c.title+", "+what, p.tool.name, figure) }
	if c.prepare == nil {
		return c.runIdle(ctx, s, p, add)
	}
	l, err := c.prepare(ctx, s, p)
	if err != nil {
		return err
	}
	if err := flushDisks(ctx, p); err != nil {
		return err
	}
	var (
		group             sync.WaitGroup
		asked             requests
		loadErr, askedErr error
	)
	during, stop := context.WithCancel(ctx)
	group.Go(func() { loadErr = l.run(during) })
	group.Go(func() { askedErr = asked.repeat(during, p) })
	if err = pauseFor(ctx, s.size.leadIn); err == nil {
		_, err = c.timeSaves(ctx, s, p, l.ends, add)
	}
	stop()
	group.Wait()
	asked.report(add)
	return errors.Join(err, loadErr, askedErr)
}

// runIdle also reports what a save writes to each disk. It makes the requests afterwards, since a lock is written too.
func (c scene) runIdle(ctx context.Context, s *series, p *pair, add func(string, float64)) error {
	if err := errors.Join(pauseFor(ctx, s.size.leadIn), flushDisks(ctx, p)); err != nil {
		return err
	}
	var before [2]int64
	for i, d := range p.disks {
		var err error
		if before[i], err = d.written(); err != nil {
			return err
		}
	}
	saves, err := c.timeSaves(ctx, s, p, nil, add)
	if err != nil {
		return err
	}
	for i, side := range []string{"sender", "receiver"} {
		after, err := p.disks[i].written()
		if err != nil {
			return err
		}
		add("KiB written for each to the disk of the "+side, float64(after-before[i])/1024/float64(saves))
	}
	var asked requests
	during, stop := context.WithTimeout(ctx, s.size.leadIn)
	defer stop()
	err = asked.repeat(during, p)
	asked.report(add)
	return err
}

func flushDisks(ctx context.Context, p *pair) (err error) {
	for _, d := range p.disks {
		err = errors.Join(err, d.flush(ctx))
	}
	return err
}

// timeSaves saves the document again and again, and reports the times. It stops early when all of ends have held, and
// returns the number of saves. A save that has not arrived when the scene's time is up counts with its time so far.
func (c scene) timeSaves(ctx context.Context, s *series, p *pair, ends []condition, add func(string, float64)) (int, error) {
	var saves, fsyncs []float64
	random, content := noise(6), make([]byte, c.size)
	begin, lost := time.Now(), 0.0
	for over := false; !over; {
		_, _ = random.Read(content) // never fails
		took, err := save(ctx, p, content, s.size.sceneTimeout-time.Since(begin))
		if errors.Is(err, errNotThere) {
			lost, err = 1, nil
		}
		saves = append(saves, milliseconds(took))
		if err = errors.Join(err, pauseFor(ctx, savePause/2)); err == nil && c.fsync {
			took, err = timeFlush(p.state(distant, fmt.Sprint("flushed", len(saves))))
			fsyncs = append(fsyncs, milliseconds(took))
		}
		if err = errors.Join(err, pauseFor(ctx, savePause/2+jitter())); err != nil {
			return 0, err
		}
		left := pending(ends)
		over = lost > 0 || len(saves) == s.size.edits || time.Since(begin) > saveBudget || len(ends) > 0 && len(left) == 0
		ends = left
	}
	add("p50, ms", median(saves))
	add("slowest, ms", slices.Max(saves))
	add("saves", float64(len(saves)))
	add("saves that did not arrive", lost)
	if c.fsync {
		add("a bare fsync there, p50, ms", median(fsyncs))
	}
	return len(saves), nil
}

// save writes the document beside the folder, renames it into place, and waits until the other folder has it.
func save(ctx context.Context, p *pair, content []byte, limit time.Duration) (time.Duration, error) {
	aside := p.state(near, "saved")
	if err := overwrite(aside, content); err != nil {
		return 0, err
	}
	if err := os.Rename(aside, filepath.Join(p.a, document)); err != nil {
		return 0, err
	}
	begin := time.Now()
	err := p.await(ctx, limit, pollFast, reads(filepath.Join(p.b, document), 0, content))
	return time.Since(begin), err
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }
