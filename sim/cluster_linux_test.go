package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/beneath"
)

// A shape says which nodes a cluster has, and how they are joined.
type shape struct {
	sites []string // of each node; "": none
	chain bool     // each node is joined to the one before it, and not to all
	locks bool
	lag   time.Duration // what a cable adds to its delay at most, as between busy machines
}

// The delays of cables, one way, at least.
const (
	nearDelay = 200 * time.Microsecond
	farDelay  = 20 * time.Millisecond // between sites
)

// A cluster is nodes and their cables. It lives in a bubble of synctest, and ends with its test.
type cluster struct {
	shape
	t       *testing.T
	ctx     context.Context
	root    string
	begun   time.Time
	dice    *dice
	nodes   []*node
	cables  []*cable
	atLabel atomic.Pointer[func(*node, beneath.Label)]
	script  script
}

// startCluster returns a cluster of empty folders that are in sync.
func startCluster(t *testing.T, d *dice, s shape) *cluster {
	root, err := os.MkdirTemp("/dev/shm", "resonate-sim-")
	if err != nil {
		root = t.TempDir()
	}
	c := &cluster{shape: s, t: t, ctx: t.Context(), root: root, begun: time.Now(), dice: d}
	var running sync.WaitGroup
	t.Cleanup(func() {
		running.Wait()
		time.Sleep(time.Minute) // the timers of Raft's goroutines run out
		os.RemoveAll(root)
		if t.Failed() {
			t.Logf("what happened in %+v:\n%s", s, &c.script.text)
		}
	})
	for _, site := range s.sites {
		running.Go(c.addNode(site).keepUp)
	}
	for _, w := range c.cables {
		running.Go(func() { w.run(c.ctx, d) })
	}
	c.mustAgree()
	return c
}

// addNode starts one more node, and lays its cables.
func (c *cluster) addNode(site string) *node {
	n := &node{c: c, name: string(rune('A' + len(c.nodes))), site: site}
	n.dir = filepath.Join(c.root, n.name)
	c.must(os.Mkdir(n.dir, 0o755))
	c.must(n.start())
	for i, other := range c.nodes {
		delay := nearDelay + c.dice.upTo(nearDelay+c.lag)
		if other.site != site {
			delay += farDelay
		}
		if !c.chain || i == len(c.nodes)-1 {
			c.cables = append(c.cables, &cable{a: other, b: n, delay: delay})
		}
	}
	c.nodes = append(c.nodes, n)
	return n
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// note adds a line to the script.
func (c *cluster) note(format string, args ...any) {
	fmt.Fprintf(&c.script, "%9.4f %s\n", time.Since(c.begun).Seconds(), fmt.Sprintf(format, args...))
}

// A script tells what has happened in a run. It is safe for concurrent use.
type script struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *script) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

// dice are the chance of a run. They are safe for concurrent use.
type dice struct {
	mu sync.Mutex
	r  *rand.Rand
}

func newDice(seed uint64) *dice { return &dice{r: rand.New(rand.NewPCG(seed, 1))} }

func (d *dice) below(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.r.IntN(n)
}

func (d *dice) oneIn(n int) bool { return d.below(n) == 0 }

func (d *dice) upTo(most time.Duration) time.Duration { return time.Duration(1 + d.below(int(most))) }

func pick[T any](d *dice, of ...T) T { return of[d.below(len(of))] }

// sleep lets simulated time pass. It returns false if done is closed first.
func sleep(done <-chan struct{}, length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-done:
		return false
	}
}
