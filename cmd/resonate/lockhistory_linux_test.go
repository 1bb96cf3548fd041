package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"math"
	mrand "math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var (
	lockRuns      = flag.Int("runs", 3, "runs of locks through daemons with faults; with 2, 3 and 5 of them in turn")
	lockSites     = flag.Bool("lock-sites", false, "all runs have sites, not each fourth")
	onlyHandOvers = flag.Bool("hand-overs", false, "all runs have two nodes that hand the vote over, and no other faults")
	lockSeed      = flag.Uint64("lock-seed", 1, "seed of the first run")
	oldRelease    = flag.String("old-release", "", "in the searches of locks and combinations, some nodes are this `program` of an earlier release")
)

// Times of a run. A lock expires lockTTL after its request, unless it is renewed.
const (
	lockTTL     = 2 * time.Second
	lockSession = 5 * time.Second
	askFor      = 9 * time.Second // how long an answer is waited for
	lockFaults  = 4
)

// lockNames are the names that the programs lock.
var lockNames = []string{"x", "y"}

// TestLockHistories has programs take and release locks through real daemons on separate machines, while these are
// killed, stopped for longer than a session, and partitioned. The history must be linearizable: one exclusive holder or
// any shared ones, increasing tokens, and correct observations. Scripts also replace files by compare-and-swap, which
// must be linearizable too. Two nodes first hand the vote back and forth. Members are removed before and after the
// faults.
func TestLockHistories(t *testing.T) {
	level.Soak(t)
	needsMachines(t)
	sizes := []int{3, 2, 5}
	for n := range *lockRuns {
		seed := *lockSeed + uint64(n)
		size := sizes[seed%3]
		if *onlyHandOvers {
			size = 2
		}
		t.Run(fmt.Sprintf("%d-of-%d", seed, size), func(t *testing.T) {
			t.Parallel() // most of the time is spent waiting
			lockRun(t, seed, size)
		})
	}
}

// A lockPlay is one run.
type lockPlay struct {
	*cluster
	all   []*daemon // by machine; the cluster has only those that are still members
	net   *network
	begun time.Time
	r     *mrand.Rand // of the faults

	mu      sync.Mutex
	history map[string][]porcupine.Operation // by lock
	files   map[string][]porcupine.Operation // by path
	counts  map[string]int
	faults  []string
}

func lockRun(t *testing.T, seed uint64, size int) {
	c, w := newMachines(t, size)
	p := &lockPlay{
		cluster: c, all: slices.Clone(c.daemons), net: w, begun: time.Now(), r: mrand.New(mrand.NewPCG(seed, 1)),
		history: map[string][]porcupine.Operation{}, files: map[string][]porcupine.Operation{}, counts: map[string]int{},
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("again: go test -tags soak ./cmd/resonate -run 'TestLockHistories$' -lock-seed %d -runs 1 -old-release=%s", seed, *oldRelease)
		}
	})
	c.daemons[p.r.IntN(size)].program = *oldRelease
	for i, d := range c.daemons {
		d.args = append(d.args, "-session", lockSession.String())
		if *lockSites || seed%4 == 0 { // they are in two places
			d.args = append(d.args, "-site", string(rune('x'+i%2)))
		}
		d.start(envLocks + "=" + clusterLocks)
	}
	p.until(time.Minute, p.together)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var programs sync.WaitGroup
	for i := range 2 * size {
		r := mrand.New(mrand.NewPCG(seed, uint64(i+2)))
		programs.Go(func() { p.program(ctx, r, i) })
	}
	for i := range size {
		r := mrand.New(mrand.NewPCG(seed, uint64(i+1000)))
		programs.Go(func() { p.scribe(ctx, r, i) })
	}
	if size == 2 {
		p.handOvers()
	}
	if !*onlyHandOvers {
		p.removeSome(2)
		p.strike()
		p.granted(40 * time.Second)
		p.removeSome(1)
	}
	p.granted(40 * time.Second)
	p.puts(10)
	stop()
	programs.Wait()
	p.verdict()
	p.fileVerdict()
	t.Logf("%v; after %v: %v", p.counts, time.Since(p.begun).Round(time.Second), strings.Join(p.faults, ", "))
}

// together returns nil when all nodes share one lock table with the expected number of voters. Until then each has its
// own, and grants in a table that is dissolved are lost.
func (c *cluster) together() error {
	want := 3
	if len(c.daemons) < 3 {
		want = 1
	}
	voters, leader := 0, ""
	for i, d := range c.daemons {
		q, err := d.client.Quorum(c.t.Context())
		if err != nil || !q.Majority || q.Leader == "" || i > 0 && q.Leader != leader {
			return fmt.Errorf("%s: %+v, %v", d.name, q, err)
		}
		leader = q.Leader
		if votesAmong(q, want) {
			voters++
		}
	}
	if voters != want {
		return fmt.Errorf("%d voters know each other, want %d", voters, want)
	}
	return nil
}

// granted waits until a lock can be taken and released through each node.
func (p *lockPlay) granted(most time.Duration) {
	p.t.Helper()
	for _, d := range p.daemons {
		p.until(most, func() error {
			ctx, cancel := context.WithTimeout(context.Background(), askFor)
			defer cancel()
			client := d.locks()
			if client == nil {
				return control.ErrNoDaemon
			}
			l, err := client.Lock(ctx, control.LockRequest{Resource: control.Resource{Name: "probe " + d.name}, TTL: time.Second, Wait: 2 * time.Second})
			if err != nil {
				return fmt.Errorf("lock through %s: %w", d.name, err)
			}
			return client.Unlock(ctx, l.ID)
		})
	}
}

// locks returns the client of a daemon; nil: it does not run.
func (d *daemon) locks() *control.Client {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.client
}

// strike does what goes wrong in a run, and puts all right at its end.
func (p *lockPlay) strike() {
	var over sync.WaitGroup
	free := make(chan int, len(p.daemons)) // daemons that are not struck
	for _, i := range p.r.Perm(len(p.daemons)) {
		free <- i
	}
	for range lockFaults {
		f, wait := p.fault(free)
		over.Go(f)
		pause(wait)
	}
	over.Wait()
}

// pause lets the programs work for a while.
func pause(d time.Duration) { <-time.After(d) }

// fault chooses the next fault, and the time until the one after it.
func (p *lockPlay) fault(free chan int) (f func(), wait time.Duration) {
	short := 500*time.Millisecond + time.Duration(p.r.Int64N(int64(2*time.Second)))
	long := lockSession + time.Second + time.Duration(p.r.Int64N(int64(2*time.Second)))
	length := short
	if p.r.IntN(2) == 0 {
		length = long
	}
	wait = time.Duration(p.r.Int64N(int64(length)))
	switch k := p.r.IntN(6); {
	case k < 3:
		side, oneWay := p.side(), k == 0
		return func() { p.split(side, oneWay, length) }, wait
	case k < 5:
		return func() {
			p.strikeOne(free, "killed", length, (*daemon).kill, func(d *daemon) { d.start(envLocks + "=" + clusterLocks) })
		}, wait
	default:
		send := func(s syscall.Signal) func(*daemon) {
			return func(d *daemon) {
				d.mu.Lock()
				defer d.mu.Unlock()
				if err := d.cmd.Process.Signal(s); err != nil {
					p.t.Errorf("%v to %s: %v", s, d.name, err)
				}
			}
		}
		return func() { p.strikeOne(free, "stopped", long, send(syscall.SIGSTOP), send(syscall.SIGCONT)) }, wait
	}
}

// side chooses some of the machines, not all.
func (p *lockPlay) side() (side []int) {
	for len(side) == 0 || len(side) == len(p.daemons) {
		side = nil
		for _, d := range p.daemons {
			if p.r.IntN(2) == 0 {
				side = append(side, slices.Index(p.all, d))
			}
		}
	}
	return side
}

// split partitions some machines from the others for a time, in one direction or both.
func (p *lockPlay) split(side []int, oneWay bool, length time.Duration) {
	var others []int
	for i := range p.all {
		if !slices.Contains(side, i) {
			others = append(others, i)
		}
	}
	p.note("%v %s not hear %v for %v", side, map[bool]string{true: "do", false: "and these do"}[oneWay], others, length.Round(100*time.Millisecond))
	var reconnect []func()
	for _, i := range side {
		reconnect = append(reconnect, p.net.cut(i, others...))
	}
	for _, i := range others {
		if !oneWay {
			reconnect = append(reconnect, p.net.cut(i, side...))
		}
	}
	pause(length)
	for _, m := range reconnect {
		m()
	}
}

// strikeOne does something to a daemon that is well, and undoes it after a time.
func (p *lockPlay) strikeOne(free chan int, how string, length time.Duration, strike, heal func(*daemon)) {
	i := <-free
	d := p.daemons[i]
	p.note("%d %s for %v", slices.Index(p.all, d), how, length.Round(100*time.Millisecond))
	strike(d)
	pause(length)
	heal(d)
	free <- i
}

func (p *lockPlay) note(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := time.Since(p.begun).Round(100 * time.Millisecond)
	p.faults = append(p.faults, fmt.Sprintf("at %v "+format, append([]any{at}, args...)...))
}

// A lockEvent is something that was seen of a lock.
type lockEvent struct {
	what  string
	token control.Token
	seen  []control.Token // the holders in a listing, in order
}

// lockState has the tokens of a lock's holders, in order. last is the highest token so far.
type lockState struct {
	held   []control.Token
	shared bool
	last   control.Token
}

// without returns the state after a holder's lock has ended.
func (s lockState) without(token control.Token) lockState {
	s.held = slices.DeleteFunc(slices.Clone(s.held), func(t control.Token) bool { return t == token })
	return s
}

// lockModel has one exclusive holder at a time, or any shared ones, each with a greater token than the one before.
var lockModel = porcupine.Model{
	Init: func() any { return lockState{} },
	Step: func(state, input, _ any) (bool, any) {
		s, e := state.(lockState), input.(lockEvent)
		switch e.what {
		case "had", "had shared":
			shared := e.what == "had shared"
			free := len(s.held) == 0 || shared && s.shared
			return free && e.token.Compare(s.last) > 0, lockState{append(slices.Clone(s.held), e.token), shared, e.token}
		case "let go":
			return slices.Contains(s.held, e.token), s.without(e.token)
		case "over": // it expires at some time, unless it was released
			return s.last.Compare(e.token) >= 0, s.without(e.token)
		default:
			return slices.Equal(s.held, e.seen), s
		}
	},
	Equal: func(a, b any) bool {
		s, t := a.(lockState), b.(lockState)
		return s.last == t.last && s.shared == t.shared && slices.Equal(s.held, t.held)
	},
	DescribeOperation: func(input, _ any) string {
		e := input.(lockEvent)
		if e.what == "seen" {
			return fmt.Sprint("seen ", e.seen)
		}
		return e.what + " " + e.token.String()
	},
}

// add writes down an event that happened between two times; without an end, it may have happened at any time since.
func (p *lockPlay) add(name, what string, token control.Token, call, end time.Time, seen ...control.Token) {
	o := porcupine.Operation{Input: lockEvent{what, token, seen}, Call: int64(call.Sub(p.begun)), Return: math.MaxInt64 / 2}
	if !end.IsZero() {
		o.Return = int64(end.Sub(p.begun))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts[what]++
	p.history[name] = append(p.history[name], o)
}

func (p *lockPlay) count(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts[what]++
}

// program takes locks, holds them for a moment, renews them, lets them go or forgets them, and looks, until ctx ends.
func (p *lockPlay) program(ctx context.Context, r *mrand.Rand, client int) {
	for ctx.Err() == nil {
		name := lockNames[r.IntN(len(lockNames))]
		if r.IntN(4) == 0 {
			p.look(r, name)
		} else {
			p.section(r, name, client)
		}
		pause(time.Duration(r.IntN(50)) * time.Millisecond)
	}
}

// any returns the client of some daemon; nil: that one does not run.
func (p *lockPlay) any(r *mrand.Rand) *control.Client {
	return p.all[r.IntN(len(p.all))].locks()
}

func (p *lockPlay) look(r *mrand.Rand, name string) {
	client := p.any(r)
	if client == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), askFor)
	defer cancel()
	begun := time.Now()
	list, err := client.Locks(ctx, control.Resource{Name: name})
	if err != nil {
		p.count("look: " + kind(err))
		return
	}
	var seen []control.Token
	for _, l := range list {
		if l.State == "held" {
			seen = append(seen, l.Token)
		}
	}
	slices.SortFunc(seen, control.Token.Compare)
	p.add(name, "seen", control.Token{}, begun, time.Now(), seen...)
}

// kind names an error without what differs from one to the next.
func kind(err error) string {
	for _, e := range []error{
		control.ErrHeldElsewhere, control.ErrNotHeld, control.ErrNotFound, control.ErrNoMajority, control.ErrTimeout, control.ErrNoDaemon, context.DeadlineExceeded,
	} {
		if errors.Is(err, e) {
			return e.Error()
		}
	}
	return "other"
}

// section has a lock for a moment.
func (p *lockPlay) section(r *mrand.Rand, name string, who int) {
	q := control.LockRequest{
		Resource: control.Resource{Name: name}, TTL: lockTTL, Wait: time.Duration(r.IntN(4)) * time.Second, Owner: fmt.Sprint("program ", who),
		Session: r.IntN(4) == 0, Shared: r.IntN(3) == 0,
	}
	if !q.Session && r.IntN(2) == 0 {
		q.RequestID = rand.Text()
	}
	lock, client, call, asked := p.ask(r, q)
	if client == nil {
		return
	}
	p.add(name, map[bool]string{false: "had", true: "had shared"}[q.Shared], lock.Token, call, time.Now())
	until := asked.Add(lockTTL) // a lock that is bound to a session may expire unnoticed at any time
	if q.Session {
		until = asked
	}
	for range r.IntN(3) {
		pause(time.Duration(r.IntN(150)) * time.Millisecond)
		if r.IntN(3) == 0 && time.Now().Before(until) {
			until = p.renew(r, lock.ID, until)
		}
	}
	if r.IntN(15) == 0 {
		p.add(name, "over", lock.Token, until, time.Time{})
		return
	}
	if !q.Session { // any node does it
		client = p.any(r)
	}
	ctx, cancel := context.WithTimeout(context.Background(), askFor)
	defer cancel()
	begun := time.Now()
	err := control.ErrNoDaemon
	if client != nil {
		err = client.Unlock(ctx, lock.ID)
	}
	switch {
	case err == nil:
		p.add(name, "let go", lock.Token, begun, time.Now())
	case errors.Is(err, control.ErrNotHeld), errors.Is(err, control.ErrNotFound):
		if time.Now().Before(until) {
			p.t.Errorf("%s under %v: lost before its time was over: %v", name, lock.Token, err)
		}
		p.add(name, "over", lock.Token, until, time.Time{})
	default:
		p.count("let go: " + kind(err))
		p.add(name, "over", lock.Token, earlier(begun, until), time.Time{})
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// ask asks for a lock, and asks again through other nodes where the request has an ID and there is no answer. asked is
// when it was asked for last, call when first. There is no client where it was not had, as far as is known.
func (p *lockPlay) ask(r *mrand.Rand, q control.LockRequest) (lock control.Lock, client *control.Client, call, asked time.Time) {
	call = time.Now()
	for range 3 {
		if client = p.any(r); client == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), askFor+q.Wait)
		asked = time.Now()
		var err error
		lock, err = client.Lock(ctx, q)
		cancel()
		if err == nil {
			if !asked.Equal(call) { // its time may have begun when it was asked for first
				asked = call
			}
			return lock, client, call, asked
		}
		p.count("lock: " + kind(err))
		if q.RequestID == "" || errors.Is(err, control.ErrHeldElsewhere) || errors.Is(err, control.ErrNotHeld) {
			break
		}
	}
	return lock, nil, call, asked
}

// renew asks for more time, and returns until when the lock is held at least.
func (p *lockPlay) renew(r *mrand.Rand, id string, until time.Time) time.Time {
	client := p.any(r)
	if client == nil {
		return until
	}
	ctx, cancel := context.WithTimeout(context.Background(), lockTTL/2)
	defer cancel()
	asked := time.Now()
	if _, err := client.Renew(ctx, id, lockTTL); err != nil {
		p.count("renew: " + kind(err))
		return until
	}
	p.count("renewed")
	return asked.Add(lockTTL)
}

// verdict checks the histories.
func (p *lockPlay) verdict() {
	for _, name := range lockNames {
		history, known := p.history[name], map[control.Token]bool{}
		for _, o := range history {
			if e := o.Input.(lockEvent); strings.HasPrefix(e.what, "had") {
				known[e.token] = true
			}
		}
		for i, o := range history { // a listing may show a holder who never had an answer
			e := o.Input.(lockEvent)
			e.seen = slices.DeleteFunc(e.seen, func(t control.Token) bool { return !known[t] })
			history[i].Input = e
		}
		p.check(name, lockModel, history)
	}
}

// check fails the test if no order of its events explains a history.
func (p *lockPlay) check(name string, model porcupine.Model, history []porcupine.Operation) {
	result, info := porcupine.CheckOperationsVerbose(model, history, time.Minute)
	if result == porcupine.Ok {
		return
	}
	safety.Errorf(p.t, "%s: no order explains %d events: %v", name, len(history), result)
	for _, o := range history {
		p.t.Logf("%v to %v: %s", time.Duration(o.Call), time.Duration(o.Return), model.DescribeOperation(o.Input, o.Output))
	}
	if dir := os.Getenv("RESONATE_TEST_KEEP_LOGS"); dir != "" {
		file := fmt.Sprintf("%s/%s-%s.html", dir, strings.ReplaceAll(p.t.Name(), "/", "_"), name)
		if err := porcupine.VisualizePath(model, info, file); err != nil {
			p.t.Error(err)
		}
	}
}
