package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/locking"
	"resonate/pkg/timers"
)

// TestRandomSilences draws programs that commit to one file under its lock, with the calls of the mount, while the line
// of one node after another is silent for 0.1 to 60 s.
func TestRandomSilences(t *testing.T) {
	for i := range runsOr(3) {
		seed := *simSeed + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			report(t, simulate(t, seed, *simLogs, func(c *cluster) {
				s := &silences{t: t, c: c, random: rand.New(rand.NewPCG(seed, 0))}
				s.run()
			}))
		})
	}
}

// silences is one run of TestRandomSilences. One goroutine runs at a time, so it needs no mutex.
type silences struct {
	t         *testing.T
	c         *cluster
	random    *rand.Rand
	programs  []*committer
	confirmed []string
}

// A committer is the program of one node.
type committer struct {
	*silences
	n       *node
	hold    *replica.PathLock // nil: it has no lock
	expired bool              // the lease has ended during this transaction
}

const committedFile = "ledger"

// between draws a time. Each order of magnitude is equally likely.
func (s *silences) between(least, most time.Duration) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), s.random.Float64()))
}

func (s *silences) run() {
	c := s.c
	c.play(fmt.Sprintf("cluster locks locker lag=%dms", 1+s.random.IntN(30)), "node A", "node B")
	if s.random.IntN(2) == 0 {
		c.play("node C")
	}
	c.playFeature("A: write " + committedFile + "=first|\nrest\nsleep 30s")
	ctx, stop := context.WithCancel(c.ctx)
	var programs sync.WaitGroup
	for _, i := range s.random.Perm(len(c.nodes))[:1+s.random.IntN(len(c.nodes))] {
		p := &committer{silences: s, n: c.nodes[i]}
		s.programs = append(s.programs, p)
		programs.Go(func() { p.n.daemon.on(func() { p.work(ctx) }) })
	}
	for range 4 {
		length := s.between(100*time.Millisecond, time.Minute).Round(time.Millisecond)
		c.play(fmt.Sprintf("%s: stall %v", c.nodes[s.random.IntN(len(c.nodes))].name, length))
		for end := time.Now().Add(length + s.between(time.Second, 10*time.Second)); time.Now().Before(end); {
			s.watch()
			time.Sleep(20 * time.Millisecond)
		}
	}
	stop()
	programs.Wait()
	if c.playFeature("rest"); len(s.confirmed) == 0 {
		s.t.Error("no commit was confirmed")
	}
	for _, n := range c.nodes {
		s.mustHaveCommits(n, n.read(committedFile))
	}
}

// watch notes whose lease has ended, and counts the holders.
func (s *silences) watch() {
	var holders []string
	for _, p := range s.programs {
		p.expired = p.expired || !p.n.daemon.lockService.Guaranteed()
		if h := p.hold; h != nil && h.Valid() {
			holders = append(holders, p.n.name)
		}
	}
	if len(holders) > 1 {
		s.t.Errorf("two holders: %v", holders)
	}
}

func (s *silences) mustHaveCommits(n *node, text string) {
	for _, row := range s.confirmed {
		if got := strings.Count(text, row); got != 1 {
			s.t.Errorf("at %v, %s has the confirmed commit %q %d times, want once", time.Since(s.c.begun), n.name, row, got)
			return
		}
	}
}

func (p *committer) work(ctx context.Context) {
	for i := 0; sleep(ctx.Done(), p.between(100*time.Millisecond, 4*time.Second)); i++ {
		p.expired = false
		err := p.commit(fmt.Sprintf("%s%d\n", p.n.name, i))
		if p.watch(); err != nil && !p.expired {
			p.t.Errorf("at %v, %s gets an error while its lease is valid: %v", time.Since(p.c.begun), p.n.name, err)
		}
	}
}

// commit appends a row as a program does: flock, write, fsync, close.
func (p *committer) commit(row string) error {
	ctx, cancel := context.WithTimeout(p.c.ctx, 10*time.Minute)
	defer cancel()
	h, err := p.n.daemon.replica.Acquire(ctx, []locking.Scope{{Kind: locking.OnePath, Path: committedFile}}, replica.HoldOptions{Guaranteed: true})
	if err != nil {
		return fmt.Errorf("flock: %w", err)
	}
	defer func() { p.hold = nil; h.End() }()
	h.Locked()
	p.hold = h
	p.watch()
	defer time.AfterFunc(200*time.Millisecond, func() { h.Declare("test", time.Now()) }).Stop()
	time.Sleep(p.between(time.Millisecond, 2*time.Second))
	if h.AwaitRegain(ctx); !h.Valid() {
		return errors.New("write: the lock is not valid")
	}
	paths, text := []string{committedFile}, p.n.read(committedFile)
	p.mustHaveCommits(p.n, text)
	if err := h.Add(paths); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	p.c.must(os.WriteFile(filepath.Join(p.n.dir, committedFile), []byte(text+row), 0o644))
	ctx, cancel = timers.WithIdleTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := h.Sync(ctx, paths, replica.ReachPeer); err != nil {
		return fmt.Errorf("fsync: %w", err)
	}
	p.confirmed = append(p.confirmed, row)
	return nil
}
