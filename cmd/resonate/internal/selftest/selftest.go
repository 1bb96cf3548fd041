// Package selftest tests a running cluster through the control API of one of its daemons. It measures how long edits
// take to reach the peers and how long locks take, checks that locks exclude each other under contention, and checks
// that all nodes end up with the same files. It reports failures as Flags.
//
// Each run uses its own directory in the folder and its own lock names, both with a random part, so any number of runs
// can be active at once, on one node or on several. A run removes all of them when it ends, unless it is killed.
package selftest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/control"
)

// DirPrefix is the prefix of the name of a run's directory, which is at the top of the folder.
const DirPrefix = ".resonate-selftest-"

const (
	// cleanupTime bounds each part of cleaning up.
	cleanupTime = 10 * time.Second
	// mostAlike is how many findings with the same flags are described in the report.
	mostAlike = 3
)

// ErrNoPeer means that no peer that accepts changes is connected, so there is nothing to test.
var ErrNoPeer = errors.New("no connected peer accepts changes")

// Daemon is the part of control.Daemon that a test uses.
type Daemon interface {
	Status(ctx context.Context) (control.Status, error)
	Wait(ctx context.Context, path string) error
	Tree(ctx context.Context, q control.TreeQuery) (control.TreePage, error)
	Why(ctx context.Context, q control.WhyQuery) (control.Why, error)
}

// A Config says what is tested, and for how long. All must be set.
type Config struct {
	Folder string // its path
	Daemon Daemon
	Locker control.Locker
	Owner  string // the owner that is shown for the test's locks
	Length time.Duration
}

// A Tester is one run. Create it with Open.
type Tester struct {
	c        Config
	name     string          // of the directory
	sendOnly map[string]bool // the peers that accept no changes, by ID
	// Peers is how many peers are connected and accept changes.
	Peers int
	made  map[string]int // how many edits each file has had

	mu       sync.Mutex
	flags    Flags
	alike    map[Flags]int // number of findings of each kind
	findings []string
}

// A Report is what a run has found.
type Report struct {
	Peers    int           `json:"peers"` // connected when the run began
	Edit     Latency       `json:"edit_to_visible"`
	Cached   Latency       `json:"lock_cached"`
	Uncached Latency       `json:"lock_uncached"`
	HandOver Latency       `json:"lock_contended"`
	Contest  Contest       `json:"exclusion"`
	Rate     Rate          `json:"throughput"`
	Folders  FolderOutcome `json:"folders"`
	Flags    Flags         `json:"error_flags"`
	Findings []string      `json:"errors"` // descriptions of the failures; a few of each kind
}

// Open checks that the cluster can be tested. It changes nothing. Its errors include ErrNoPeer, control.ErrPaused,
// control.ErrNoMajority and control.ErrNoLocks.
func Open(ctx context.Context, c Config) (*Tester, error) {
	t := &Tester{c: c, name: DirPrefix + strings.ToLower(rand.Text()[:10]), sendOnly: make(map[string]bool), made: make(map[string]int), alike: make(map[Flags]int)}
	st, err := c.Daemon.Status(ctx)
	if err != nil {
		return nil, err
	}
	switch {
	case st.Paused != nil:
		return nil, control.ErrPaused
	case st.Mode == "receive":
		return nil, errors.New("this node is receive-only: local changes are not sent")
	}
	for _, p := range st.Peers {
		switch {
		case p.SendsOnly:
			t.sendOnly[p.ID] = true
		case p.State == "connected":
			t.Peers++
		}
	}
	if t.Peers == 0 {
		return nil, ErrNoPeer
	}
	q, err := c.Locker.Quorum(ctx)
	if err == nil && !q.Majority {
		err = fmt.Errorf("%w: %s", control.ErrNoMajority, q.Line)
	}
	return t, err
}

// The parts of a run, each with its share of the time.
const (
	editShare     = 0.4
	cachedShare   = 0.05
	uncachedShare = 0.1
	contestShare  = 0.3
	rateShare     = 0.15
)

// Run runs the test once and cleans up, even if ctx ends early, which is an error. An error means that the test could
// not be completed. The failures found until then are in the report.
func (t *Tester) Run(ctx context.Context) (r Report, err error) {
	err = t.measure(ctx, &r)
	t.cleanUp(context.WithoutCancel(ctx))
	r.Peers, r.Flags, r.Findings = t.Peers, t.flags, append([]string{}, t.findings...)
	if ctx.Err() != nil {
		err = fmt.Errorf("interrupted: %w", ctx.Err())
	}
	return r, err
}

// measure runs the parts of the test.
func (t *Tester) measure(ctx context.Context, r *Report) (err error) {
	end := func(share float64) time.Time { return time.Now().Add(time.Duration(share * float64(t.c.Length))) }
	if err := t.makeFiles(ctx); err != nil {
		return err
	}
	if r.Edit, err = t.edits(ctx, end(editShare)); err != nil {
		return err
	}
	if r.Cached, err = t.cached(ctx, end(cachedShare)); err != nil {
		return err
	}
	if r.Uncached, err = t.uncached(ctx, end(uncachedShare)); err != nil {
		return err
	}
	if r.Contest, r.HandOver, err = t.contest(ctx, end(contestShare)); err != nil {
		return err
	}
	if r.Rate, err = t.rate(ctx, end(rateShare)); err != nil {
		return err
	}
	r.Folders, err = t.compare(ctx)
	return err
}

// found records a finding.
func (t *Tester) found(f Flags, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.flags |= f
	if t.alike[f]++; t.alike[f] <= mostAlike {
		t.findings = append(t.findings, f.String()+" "+fmt.Sprintf(format, args...))
	}
}

// cleanUp removes what the run has made.
func (t *Tester) cleanUp(ctx context.Context) {
	dir := filepath.Join(t.c.Folder, t.name)
	_, err := os.Lstat(dir)
	made := err == nil
	if err := os.RemoveAll(dir); err != nil {
		t.found(LeftOver, "the test directory was not removed: %v", err)
	} else if made {
		within, cancel := context.WithTimeout(ctx, cleanupTime)
		defer cancel()
		if err := t.c.Daemon.Wait(within, t.name); err != nil {
			t.found(LeftOver, "%s may remain on other nodes: %v", t.name, err)
		}
	}
	within, cancel := context.WithTimeout(ctx, cleanupTime)
	defer cancel()
	if err := t.releaseAll(within); err != nil {
		t.found(LeftOver, "the test's locks remain for at most %v: %v", lockTTL, err)
	}
}

// Latency summarizes the durations of a repeated operation, in milliseconds.
type Latency struct {
	Count int     `json:"count"`
	P50   float64 `json:"p50_ms"`
	P95   float64 `json:"p95_ms"`
	P99   float64 `json:"p99_ms"`
}

// latencyOf summarizes took, which it sorts.
func latencyOf(took []time.Duration) Latency {
	if len(took) == 0 {
		return Latency{}
	}
	slices.Sort(took)
	return Latency{Count: len(took), P50: millis(percentile(took, 50)), P95: millis(percentile(took, 95)), P99: millis(percentile(took, 99))}
}

// percentile returns the smallest duration that at least p percent do not exceed. sorted must not be empty.
func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[(len(sorted)*p+99)/100-1]
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
