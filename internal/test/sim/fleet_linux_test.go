package sim

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/network/members"
	"resonate/internal/node/ephemeral"
	"resonate/locking"
)

// TestRandomFleets has ephemeral nodes join with a reusable code, and go, while the network is partitioned.
func TestRandomFleets(t *testing.T) { searchSeeds(t, drawFleet, runsOr(2)) }

// A fleet is the ephemeral nodes of a cluster. They are not among its nodes, so it has a judge of its own.
type fleet struct {
	c         *cluster
	absence   time.Duration
	code      members.Code
	cancelled bool
	servers   []*node
	lines     []*cable
	uploads   map[string]*node // by path
	arrived   map[string]bool  // a permanent node has had it

	near      map[[2]*node]spell // a chain of sessions joins a permanent node and an ephemeral one
	alone     map[*node]spell    // a permanent node has no session
	forgotten map[*node]bool
}

// A spell is a condition that the judge watches.
type spell struct{ since, lasted time.Time } // lasted is when it had last held for long enough

func (s spell) next(holds bool, enough time.Duration) spell {
	switch now := time.Now(); {
	case !holds:
		s.since = time.Time{}
	case s.since.IsZero():
		s.since = now
	case now.Sub(s.since) >= enough:
		s.lasted = now
	}
	return s
}

const fleetPoll = 100 * time.Millisecond

func newFleet(c *cluster, absence time.Duration) *fleet {
	f := &fleet{
		c: c, absence: absence, uploads: map[string]*node{}, arrived: map[string]bool{},
		near: map[[2]*node]spell{}, alone: map[*node]spell{}, forgotten: map[*node]bool{},
	}
	c.running.Go(func() {
		for sleep(c.ctx.Done(), fleetPoll) {
			f.watch()
		}
	})
	return f
}

func (f *fleet) all() []*node     { return slices.Concat(f.c.nodes, f.servers) }
func (f *fleet) cables() []*cable { return slices.Concat(f.c.cables, f.lines) }

// set returns the members that a node knows, or nil if it does not run.
func (n *node) set() *members.Set {
	if !n.daemon.serving {
		return nil
	}
	return n.daemon.replica.Members()
}

// peersOf returns the running nodes with which n has a session.
func (f *fleet) peersOf(n *node) (peers []*node) {
	for _, w := range f.cables() {
		if other := map[*node]*node{w.a: w.b, w.b: w.a}[n]; other != nil && !w.since.IsZero() && other.set() != nil {
			peers = append(peers, other)
		}
	}
	return peers
}

// watcher is what package node puts together.
func (f *fleet) watcher(n *node, d *daemon, changed <-chan struct{}, log *slog.Logger) *ephemeral.Watcher {
	r := d.replica
	return &ephemeral.Watcher{
		Set: r.Members(), Change: r.ChangeMembers, Changed: changed, Log: log,
		Present: func(m members.Member, _ time.Time) bool {
			return slices.ContainsFunc(f.peersOf(n), func(p *node) bool { return p.set().Key() == m.Key })
		},
		InTouch: func() bool { return d.lockService.Status().Leads != locking.NodeID{} && len(f.peersOf(n)) > 0 },
		Leads:   func() bool { return d.lockService.Status().Leads == locking.NodeID(r.Node()) },
	}
}

// watch allows sessions only between nodes that trust each other, and checks what must always hold.
func (f *fleet) watch() {
	for _, w := range f.lines {
		a, b := w.a.set(), w.b.set()
		w.parted = a == nil || b == nil || !a.Is(b.Key()) || !b.Is(a.Key())
	}
	for _, n := range f.c.nodes {
		set, reached := n.set(), []*node{n}
		for i := 0; i < len(reached) && set != nil; i++ {
			reached = append(reached, slices.DeleteFunc(f.peersOf(reached[i]), func(p *node) bool { return slices.Contains(reached, p) })...)
		}
		f.alone[n] = f.alone[n].next(len(reached) == 1, f.absence/4)
		for _, e := range f.servers {
			pair := [2]*node{n, e}
			f.near[pair] = f.near[pair].next(slices.Contains(reached, e), f.absence/2)
			if set != nil && e.daemon.replica != nil {
				f.judgePair(n, e)
			}
		}
		for path := range f.uploads {
			f.arrived[path] = f.arrived[path] || n.read(path) != ""
		}
	}
}

func (f *fleet) judgePair(n, e *node) {
	id := e.daemon.replica.Node()
	for _, voter := range n.daemon.lockService.Status().Keepers {
		if voter.Node == locking.NodeID(id) {
			f.c.fail("voted", "%s takes %s for a voter", n.name, e.name)
		}
	}
	m, _ := n.set().Member(members.ID(id))
	if !m.Forgotten || m.ForgottenBy != n.set().Key().ID() || f.forgotten[e] {
		return
	}
	f.forgotten[e] = true
	if apart := m.ForgottenAt.Sub(f.near[[2]*node{n, e}].lasted); apart < f.absence/2 {
		f.c.fail("hasty", "%s has forgotten %s, which it reached %v before", n.name, e.name, apart)
	}
	if since := m.ForgottenAt.Sub(f.alone[n].lasted); since < f.absence*3/4 {
		f.c.fail("hasty", "%s has forgotten %s, and was cut off itself %v before", n.name, e.name, since)
	}
}

// do takes a step. One that names a node which does not run, or has not joined, does nothing.
func (f *fleet) do(s step) {
	if f == nil {
		panic(misspelling("the cluster has no fleet"))
	}
	if s.verb == "check" {
		f.check()
		return
	}
	all := f.all()
	i := slices.IndexFunc(all, func(n *node) bool { return n.name == s.arg(0) })
	if i < 0 || all[i].set() == nil {
		return
	}
	switch n := all[i]; s.verb {
	case "invite":
		n.changeMembers(func(set *members.Set) (_ bool, err error) {
			f.code, err = set.NewReusable(members.Terms{Until: time.Now().Add(24 * time.Hour), Ephemeral: f.absence}, time.Now())
			return true, err
		})
	case "cancel":
		if n.set().HasCode(f.code) && slices.Contains(f.c.nodes, n) {
			f.cancelled = n.changeMembers(func(set *members.Set) (bool, error) { return set.CancelReusables("", time.Now()) }) || f.cancelled
		}
	case "admit":
		f.boot(n, s.arg(1))
	case "upload":
		f.c.must(os.WriteFile(filepath.Join(n.dir, s.arg(1)), []byte(s.arg(1)), 0o644))
		f.uploads[s.arg(1)] = n
	case "kill":
		n.kill(duration(s.arg(1)))
	case "part": // these nodes from all others
		for _, w := range f.cables() {
			if slices.Contains(s.args[:len(s.args)-1], w.a.name) != slices.Contains(s.args[:len(s.args)-1], w.b.name) {
				w.cut(duration(s.args[len(s.args)-1]))
			}
		}
	case "cut":
		for _, w := range f.cables() {
			if (w.a == n || w.b == n) && (w.a.name == s.arg(1) || w.b.name == s.arg(1)) {
				w.cut(duration(s.arg(2)))
			}
		}
	default:
		panic(misspelling("no such step"))
	}
}

// accepts reports whether a node admits the owner of a key with the code.
func (f *fleet) accepts(host *members.Set, joiner members.Key) bool {
	answer := f.code.Answer(host.Key(), joiner, strings.Join(host.Vouchers(f.code.Fingerprint(), time.Now()), " "))
	_, ok := host.Accepts(joiner, answer, time.Now())
	return ok
}

// boot starts an ephemeral node, and does what package node does for its join at host.
func (f *fleet) boot(host *node, name string) {
	c, theirs := f.c, host.set()
	if !f.accepts(theirs, members.Key{1}) {
		return
	}
	nodes, cables := c.nodes, c.cables
	c.nodes = nil // so that it gets no cables
	c.addNode(step{"node", []string{name}})
	e := c.nodes[0]
	c.nodes, c.cables = nodes, cables
	for e.set() == nil && sleep(c.ctx.Done(), time.Millisecond) {
	}
	key := e.set().Key()
	admitted := host.changeMembers(func(s *members.Set) (bool, error) {
		return s.AdmitEphemeral(f.absence, members.JoinPoint{}, key, name, time.Now())
	})
	if !admitted {
		e.kill(forGood)
		return
	}
	e.changeMembers(func(s *members.Set) (bool, error) {
		list, _ := members.Decode(theirs.Encode())
		if _, err := s.Admit(theirs.Key(), "", time.Now()); err != nil {
			return false, err
		}
		return s.Merge(list)
	})
	for _, n := range f.all() {
		if time.Until(n.downUntil) < forGood/2 {
			w := &cable{a: n, b: e, parted: true, delay: nearDelay + upTo(nearDelay+c.lag)}
			f.lines = append(f.lines, w)
			c.running.Go(func() { w.run(c.ctx) })
		}
	}
	f.servers = append(f.servers, e)
}

// forGood is how long a discarded node stays down.
const forGood = time.Hour

// check waits until the network is whole. Then the members must become the nodes that run and were not forgotten.
func (f *fleet) check() {
	for _, w := range f.cables() {
		time.Sleep(time.Until(w.cutUntil))
	}
	for _, n := range f.all() {
		if down := time.Until(n.downUntil); down < forGood/2 {
			time.Sleep(down)
		}
	}
	for begun := time.Now(); ; time.Sleep(restTime) {
		kind, err := f.differs()
		if err == nil || len(f.c.Faults) > 0 {
			break
		}
		if time.Since(begun) > agreeWithin {
			f.c.fail(kind, "%v", err)
		}
	}
	for _, e := range f.servers {
		e.kill(forGood)
	}
}

func (f *fleet) differs() (kind string, _ error) {
	first := f.c.nodes[0]
	if first.set() == nil {
		return "restless", fmt.Errorf("%s does not run", first.name)
	}
	for _, n := range f.all() {
		if n.daemon.replica == nil {
			return "restless", fmt.Errorf("%s does not start", n.name)
		}
		permanent, isMember := slices.Contains(f.c.nodes, n), first.set().Is(n.daemon.replica.Members().Key())
		if permanent && !isMember || isMember && n.set() == nil {
			return "members", fmt.Errorf("%s is a member: %v, and runs: %v", n.name, isMember, n.set() != nil)
		}
		for path, author := range f.uploads {
			if (author == n || isMember && f.arrived[path]) && n.read(path) != path {
				return "lost", fmt.Errorf("%s lacks %s", n.name, path)
			}
		}
		if !isMember {
			continue
		}
		if s := n.status(); s.State != "in sync" && s.State != "alone" || s.Roots != first.status().Roots || n.set().Digest() != first.set().Digest() {
			return "restless", fmt.Errorf("%s is %q%s, and has A's members: %v", n.name, s.State, troubles(s), n.set().Digest() == first.set().Digest())
		}
		if got := f.accepts(n.set(), members.Key{1}); got != (!f.cancelled && f.code != members.Code{}) {
			return "code", fmt.Errorf("%s accepts the code: %v; cancelled: %v", n.name, got, f.cancelled)
		}
		if n.daemon.lockService.Status().Leads == (locking.NodeID{}) {
			return "restless", fmt.Errorf("%s has no locks", n.name)
		}
	}
	return "", nil
}

// drawFleet returns a script in which servers come and go. One in ten has so many that their statements are dropped.
func drawFleet(seed uint64, without []string) script {
	a := newAuthor(seed, without)
	a.say("cluster locks fleet=8s", a.maybe(3, "lag=10ms", "lag=100ms"))
	permanent := []string{"A", "B", "C"}[:pick(a, 2, 3, 3)]
	for _, name := range permanent {
		a.say("node", name)
	}
	a.say("agree")
	a.say("fleet invite", pick(a, permanent...))
	live, booted := slices.Clone(permanent), 0
	admit := func() string {
		booted++
		name := fmt.Sprint("E", booted)
		a.say("fleet admit", pick(a, live...), name)
		return name
	}
	for i := range 8 + a.IntN(16) {
		if i == 4 && seed%10 == 0 {
			for range 20 {
				name := admit()
				a.say("sleep 500ms")
				a.say("fleet kill", name, forGood.String())
			}
			a.say("sleep 16s")
		}
		a.say("sleep", a.upTo(pick(a, 200*time.Millisecond, 2*time.Second, 10*time.Second)))
		switch who, length := pick(a, live...), a.upTo(pick(a, 4*time.Second, 30*time.Second)); a.IntN(10) {
		case 0, 1, 2:
			if len(live) < 6 {
				live = append(live, admit())
			}
		case 3, 4:
			a.say("fleet upload", who, fmt.Sprint("u", i))
		case 5:
			if !slices.Contains(permanent, who) {
				length, live = forGood.String(), slices.DeleteFunc(live, func(name string) bool { return name == who })
			}
			a.say("fleet kill", who, length)
		case 6:
			a.say("fleet part", who, length)
		case 7:
			a.say("fleet part", who, pick(a, live...), length)
		case 8:
			a.say("fleet cut", who, pick(a, live...), length)
		default:
			if a.oneIn(4) {
				a.say("fleet cancel", who)
			} else {
				a.say("fleet kill", who, length)
			}
		}
	}
	a.say("fleet check")
	return script{seed, a.lines}
}
