//go:build unix

package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"time"
)

const (
	lockedFile   = "locked"               // the file that the two sides lock by turns
	requestPause = 500 * time.Millisecond // at least, between the requests to one side and those to the other
)

// requests holds how long resonate's commands took during a scene, in milliseconds. That includes starting the program.
type requests struct{ status, lock []float64 }

// repeat asks the two daemons by turns for their status and for a lock, until ctx is done. A request that is cut short
// then counts with its time so far. It does nothing for other tools.
func (r *requests) repeat(ctx context.Context, p *pair) error {
	for i := 0; p.isResonate() && pauseFor(ctx, requestPause+jitter()) == nil; i++ {
		side, dir := near, p.a
		if i%2 == 1 {
			side, dir = distant, p.b
		}
		for _, request := range []struct {
			times *[]float64
			args  []string
		}{
			{&r.status, []string{"status", "-json"}},
			{&r.lock, []string{"lock", lockedFile, "-wait", "1m"}},
			{new([]float64), []string{"unlock", lockedFile}},
		} {
			cmd := exec.CommandContext(ctx, p.resonate, request.args...)
			cmd.Dir, cmd.Env = dir, append(slices.Clip(p.procs.env), p.stateHome(side))
			begin := time.Now()
			text, err := cmd.CombinedOutput()
			*request.times = append(*request.times, milliseconds(time.Since(begin)))
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return fmt.Errorf("resonate %s at the %s side: %w: %s", request.args[0], side, err, text)
			}
		}
	}
	return nil
}

// report adds the median and the slowest request of each kind.
func (r *requests) report(add func(string, float64)) {
	if len(r.status) > 0 {
		add("status, p50, ms", median(r.status))
		add("slowest status, ms", slices.Max(r.status))
	}
	if len(r.lock) > 0 {
		add("lock, p50, ms", median(r.lock))
		add("slowest lock, ms", slices.Max(r.lock))
	}
}
