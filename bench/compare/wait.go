//go:build unix

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const (
	pollFast = 300 * time.Microsecond // polling interval for a single edit
	pollSlow = 3 * time.Millisecond   // polling interval for bulk changes, where polling takes CPU time from the tool

	editTime = time.Minute // bounds the wait for a single edit
)

// errNotThere is the error of a wait that has timed out.
var errNotThere = errors.New("not there")

// A condition is something that is waited for; it need not stay true.
type condition func() bool

// await waits until all conditions have held. It fails on timeout, or if the tool exits.
//
// It checks them from both ends of the list. A tool that follows the order of a tmpfs directory delivers the first name
// last, and the time to check all others after that would count as the tool's.
func (p *pair) await(ctx context.Context, limit, each time.Duration, want ...condition) error {
	deadline := time.Now().Add(limit)
	pause := time.NewTicker(each)
	defer pause.Stop()
	for left := pending(want); len(left) > 0; left = pending(left) {
		if err := p.procs.alive(); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w after %v: %d of %d parts; %s", errNotThere, limit, len(left), len(want), p.procs.logTail())
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-pause.C:
		}
	}
	return nil
}

// pending removes the conditions that hold from both ends of a list.
func pending(want []condition) []condition {
	for len(want) > 0 && want[0]() {
		want = want[1:]
	}
	for len(want) > 1 && want[len(want)-1]() {
		want = want[:len(want)-1]
	}
	return want
}

// waitIdle waits, for a minute at most, until the tool has used less than 3% of a CPU for a second, so that one step's
// remaining work is not charged to the next.
func (p *pair) waitIdle(ctx context.Context) error {
	const piece = 250 * time.Millisecond
	if len(p.procs.running) == 0 {
		return nil
	}
	before, quiet := p.procs.cpu(), 0
	for end := time.Now().Add(time.Minute); quiet < 4 && time.Now().Before(end); {
		if err := pauseFor(ctx, piece); err != nil {
			return err
		}
		now := p.procs.cpu()
		if quiet++; now-before > piece*3/100 {
			quiet = 0
		}
		before = now
	}
	return nil
}

func pauseFor(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// exists holds when path exists with the given size. A size of -1 matches any.
func exists(path string, size int64) condition {
	return func() bool {
		info, err := os.Lstat(path)
		return err == nil && (size < 0 || info.Size() == size)
	}
}

// absent holds when nothing is at path.
func absent(path string) condition {
	return func() bool {
		_, err := os.Lstat(path)
		return os.IsNotExist(err)
	}
}

// reads holds when path has these bytes at offset.
func reads(path string, offset int64, want []byte) condition {
	got := make([]byte, len(want))
	return func() bool {
		f, err := os.Open(path)
		if err != nil {
			return false
		}
		defer f.Close()
		_, err = f.ReadAt(got, offset)
		return err == nil && bytes.Equal(got, want)
	}
}

// A result is how long something took, and what it sent.
type result struct {
	took  time.Duration
	cpu   time.Duration // of all the tool's processes, until everything was visible; 0 if unknown
	sent  int64
	wired bool // sent is known
}

// meterOf returns the meter of the traffic between the sides of a pair.
func (s *series) meterOf(p *pair) meter {
	if p.line != nil {
		return lineTraffic
	}
	return s.traffic
}

// timed runs act, and waits until all conditions have held. Then it compares the folders; as long as they differ, the
// clock keeps running.
func (s *series) timed(ctx context.Context, p *pair, limit time.Duration, act func() error, want ...condition) (result, error) {
	traffic := s.meterOf(p)
	before, wired := traffic()
	cpu := p.procs.past + p.procs.cpu()
	begin := time.Now()
	if err := act(); err != nil {
		return result{}, err
	}
	each := pollSlow
	if len(want) == 1 {
		each = pollFast
	}
	if err := p.await(ctx, limit, each, want...); err != nil {
		return result{}, err
	}
	seen := time.Now()
	cpu = p.procs.past + p.procs.cpu() - cpu
	for late := false; ; late = true {
		looked := time.Now()
		difference, err := compare(p.a, p.b)
		if err != nil {
			return result{}, err
		}
		if difference == "" {
			if late {
				seen = looked
			}
			break
		}
		if time.Since(begin) > limit {
			return result{}, fmt.Errorf("all was seen, but the folders differ: %s; %s", difference, p.procs.logTail())
		}
		if err := pauseFor(ctx, 100*time.Millisecond); err != nil {
			return result{}, err
		}
	}
	after, _ := traffic()
	return result{seen.Sub(begin), cpu, after - before, wired}, nil
}
