package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/sim/kernel"
	"resonate/internal/test/sim/lockstep"
)

func TestMain(m *testing.M) {
	if !level.SkipsSlowPackage() { // it compiles Go's runtime and all that it imports again
		lockstep.Main(m)
	}
}

// The delays of cables, one way, at least.
const (
	nearDelay = 200 * time.Microsecond
	siteDelay = 20 * time.Millisecond // between sites
)

// A cluster is nodes, their disks and their cables. It lives in one run of package lockstep. There one goroutine runs
// at a time, until it blocks, so the simulator has no mutexes. Its chance is that of math/rand, which the seed gives.
type cluster struct {
	settings
	outcome
	timing
	ctx     context.Context // ends with the run
	begun   time.Time
	kernel  *kernel.Kernel
	nodes   []*node
	cables  []*cable
	guests  []*guest // they are not among the nodes
	ledger  *ledger
	grants  []*grant       // the explicit locks that users hold
	running sync.WaitGroup // nodes and cables
	clients sync.WaitGroup // steps that are taken beside the script
	log     *strings.Builder
	holding *holding    // nil: no user has a long lock
	bucket  *bucket     // nil: the nodes have no store
	feature *featureRun // nil: the script is one for the judge
	mixed   *census     // nil: all nodes keep or show the whole folder
	writer  *writer     // nil: any node may have a user
	editors *editors    // nil: no program keeps a file open
	fleet   *fleet      // nil: there is no reusable code
	private *secrets    // nil: no user has marked files
}

// settings are what the step "cluster" says.
type settings struct {
	locks     bool
	locker    bool          // with locks: the daemons run package userlocks, too
	chain     bool          // each node is joined to the one before it alone
	star      bool          // each node is joined to the first alone
	apart     bool          // the nodes have no cables
	lag       time.Duration // what a cable adds to its delay at most, as between busy machines
	lateness  time.Duration // of the events of inotify, at most
	yieldEach int           // of so many system calls, one lets other goroutines run first; 0: none
}

func (c *cluster) configure(s step) {
	c.settings = settings{
		locks: s.has("locks"), locker: s.has("locker"), chain: s.has("chain"), star: s.has("star"),
		lag: duration(s.option("lag")), lateness: duration(s.option("events")), yieldEach: number(s.option("yield")),
		apart: s.has("store") && !s.has("cables"),
	}
	if s.has("mixed") {
		c.mixed = newCensus(c)
	}
	if s.has("editors") {
		c.editors = newEditors(c)
	}
	if s.has("private") {
		c.private = newSecrets(c)
	}
	if absence := s.option("fleet"); absence != "" {
		c.fleet = newFleet(c, duration(absence))
	}
	if s.has("store") {
		c.bucket = newBucket(c, s)
	}
}

// An outcome is what came of a run.
type outcome struct {
	Faults  []fault
	Played  int // lines of the script; 0 after a crash
	Timed   int // changes that were held to the rule of time
	Steps   int // of users
	Excused int // those of Steps whose paths were not compared with the mirror
	Traffic traffic
	Log     string // of the steps and of all nodes, if it was asked for
}

// traffic is what the nodes of a run have sent.
type traffic struct {
	Messages uint64 // the most that the running daemons had sent at an "agree"
	Bytes    int    // on all cables
}

// A fault is a broken promise.
type fault struct {
	Kind string // one word
	Text string
}

func (f fault) String() string { return f.Kind + ": " + f.Text }

// warmUp has the product and its libraries do what they do once in a process. In the first run that counts, those
// system calls would shift all that follows.
var warmUp sync.Once

// simulate runs f on a new cluster without nodes.
func simulate(t *testing.T, seed uint64, logs bool, f func(*cluster)) outcome {
	warmUp.Do(func() {
		inLockstep(t, 0, false, func(c *cluster) {
			c.play("cluster locks", "node A", "node B", "A: create a w long", "agree", "B locked: edit a v 0", "agree")
		})
	})
	return inLockstep(t, seed, logs, f)
}

func inLockstep(t *testing.T, seed uint64, logs bool, f func(*cluster)) outcome {
	c := new(cluster)
	if logs {
		c.log = new(strings.Builder)
	}
	lockstep.Run(t, seed, func(*testing.T) {
		ctx, end := context.WithCancel(context.Background())
		c.ctx, c.begun = ctx, time.Now()
		c.kernel = kernel.New(kernel.Options{Seed: seed, UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())})
		c.asUser(func() {
			c.ledger = newLedger(c)
			f(c)
			end()
			for _, w := range c.cables {
				c.Traffic.Bytes += w.sent
			}
			for _, n := range c.nodes {
				n.kill(0)
			}
			for _, g := range c.guests {
				g.daemon.kill()
			}
			c.clients.Wait()
			c.running.Wait()
			time.Sleep(time.Minute) // the timers of Raft's goroutines run out
		})
	})
	if logs {
		c.Log = c.log.String()
	}
	return c.outcome
}

// scenario runs a test that needs more than a script can say. The lines come first.
func scenario(t *testing.T, lines string, f func(*cluster)) {
	t.Helper()
	s, err := parseScript(lines)
	if err != nil {
		t.Fatal(err)
	}
	report(t, simulate(t, s.Seed, *simLogs, func(c *cluster) {
		if c.play(s.Lines...); len(c.Faults) == 0 {
			f(c)
		}
	}))
}

func report(t *testing.T, o outcome) {
	t.Helper()
	if o.Log != "" {
		fmt.Fprint(t.Output(), o.Log)
	}
	for _, f := range o.Faults {
		t.Error(f)
	}
}

// asUser runs f as a user of the machines, whom nothing kills or interrupts.
func (c *cluster) asUser(f func()) { lockstep.On(withPoller(c, c.kernel.Syscall), f) }

func (c *cluster) node(name string) *node {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name })
	if i < 0 {
		panic(misspelling("no such node"))
	}
	return c.nodes[i]
}

// connect lays the cables of a new node.
func (c *cluster) connect(n *node) {
	for i, other := range c.nodes {
		if c.chain && i < len(c.nodes)-1 || c.star && i > 0 || c.apart {
			continue
		}
		w := &cable{a: other, b: n, delay: nearDelay + upTo(nearDelay+c.lag)}
		if other.site != n.site {
			w.delay += siteDelay
		}
		c.cables = append(c.cables, w)
		c.running.Go(func() { w.run(c.ctx) })
	}
}

func (c *cluster) fail(kind, format string, args ...any) {
	if c.ctx.Err() == nil {
		c.Faults = append(c.Faults, fault{kind, fmt.Sprintf(format, args...)})
	}
}

// must is for what only a fault of the simulator makes fail.
func (c *cluster) must(err error) {
	if err != nil {
		c.fail("simulator", "%v", err)
	}
}

// note adds a line to the log.
func (c *cluster) note(format string, args ...any) {
	if c.log != nil {
		fmt.Fprintf(c.log, "%11.6f %s\n", time.Since(c.begun).Seconds(), fmt.Sprintf(format, args...))
	}
}

func oneIn(n int) bool { return n > 0 && rand.N(n) == 0 }

func upTo(most time.Duration) time.Duration { return rand.N(most + 1) }

// sleep lets simulated time pass. It returns false if done is closed first.
func sleep(done <-chan struct{}, length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-done:
		return false
	}
}
