package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/internal/store/storehistory"
	"resonate/locking"
	"resonate/pkg/fs/safefs"
)

// The times of the store's rounds. They are shorter than the product's, so that runs are cheap.
const (
	storePoll  = 5 * time.Second
	storeQuiet = 500 * time.Millisecond
	storeDelay = 20 * time.Millisecond // of a request, at most, before and after it takes effect
	syncWithin = 3 * time.Minute
)

var wholeFolder = []locking.Scope{{Kind: locking.Tree}}

// A bucket is the encrypted store of a cluster.
type bucket struct {
	c       *cluster
	turns   bool  // the nodes are never on together
	only    *node // no other reaches the store; nil: all do
	objects *memory.Store
	phrase  format.Phrase
	keys    *format.Keys

	snapshot  *memory.Snapshot
	failUntil time.Time // some requests fail
	awayUntil time.Time // all do
	hangUntil time.Time // none is answered before
	spoiled   bool      // it has lost or damaged objects
	frozen    bool      // it is read-only
	lists     int
	writes    int // puts and deletes
}

func newBucket(c *cluster, s step) *bucket {
	b := &bucket{c: c, turns: s.has("turns"), objects: memory.New(), phrase: format.NewPhrase()}
	var err error
	b.keys, err = format.Create(c.ctx, b.objects, b.phrase, [16]byte{1})
	c.must(err)
	return b
}

// open returns the function that joins the store and runs its rounds, as package node does.
func (b *bucket) open(n *node, d *daemon, log *slog.Logger) (func(context.Context) error, error) {
	o := storesync.Options{
		Replica: d.replica, Keys: b.keys, Dir: filepath.Join(d.replica.State(), "store"), SendOnly: n.mode == replica.Send, Log: log,
		Poll: storePoll, Quiet: storeQuiet,
		Backend: b.objects.With(func(ctx context.Context, call memory.Call, do func() error) error {
			return b.request(ctx, n, d, call, do)
		}),
	}
	d.storeHistory = func(ctx context.Context) (storehistory.Reader, func(), error) {
		r, err := storesync.OpenHistory(ctx, o)
		return r, func() {}, err
	}
	d.replica.UseStoreHistory(d.storeHistory)
	s, err := storesync.New(o)
	d.store = s
	return func(ctx context.Context) error {
		if err := d.replica.ChangeMembers(ctx, func(set *members.Set) error { return b.admit(set, n.name) }); err != nil {
			return err
		}
		return s.Run(ctx)
	}, err
}

func (b *bucket) admit(set *members.Set, name string) error {
	if set.Is(b.keys.Member) {
		return nil
	}
	own := members.New(b.phrase.MemberKey())
	_, admitted := own.Admit(set.Key(), name, time.Now())
	_, described := own.StoreProfile("store", time.Now())
	_, trusted := set.Admit(own.Key(), "store", time.Now())
	statements, decoded := members.Decode(own.Encode())
	_, merged := set.Merge(statements)
	return errors.Join(admitted, described, trusted, decoded, merged)
}

var requestNames = map[backend.Op]string{backend.Put: "put", backend.Get: "get", backend.List: "list", backend.Delete: "delete"}

// request carries out a daemon's request. Traps may lie before it, as at "store.put.packs", and after it, as at
// "stored.put.packs". A request that was sent takes effect even if the daemon is killed.
func (b *bucket) request(ctx context.Context, n *node, d *daemon, call memory.Call, do func() error) error {
	dir, _, _ := strings.Cut(call.Name, "/")
	label := requestNames[call.Op] + "." + dir
	if !d.killed {
		n.atLabel(safefs.Label("store." + label))
	}
	fails := time.Now().Before(b.failUntil) && oneIn(3)
	if d.killed || n.alone || b.only != nil && b.only != n || time.Now().Before(b.awayUntil) || fails && oneIn(2) {
		return backend.ErrAway
	}
	if !sleep(ctx.Done(), time.Until(b.hangUntil)) {
		return backend.ErrAway
	}
	time.Sleep(upTo(storeDelay))
	if b.frozen && (call.Op == backend.Put || call.Op == backend.Delete) {
		return backend.ErrReadOnly
	}
	err := do()
	if call.Op == backend.Put || call.Op == backend.Delete {
		b.writes++
	}
	if call.Op == backend.List {
		b.lists++
	} else {
		b.c.note("    %s %s %s %v", n.name, requestNames[call.Op], call.Name, err)
	}
	if !d.killed {
		n.atLabel(safefs.Label("stored." + label))
	}
	if !sleep(ctx.Done(), upTo(storeDelay)) || fails {
		return backend.ErrAway
	}
	return err
}

// do takes a step that begins with "store".
func (b *bucket) do(s step) {
	switch s.arg(0) {
	case "fail":
		b.failUntil = time.Now().Add(duration(s.arg(1)))
	case "away":
		b.awayUntil = time.Now().Add(duration(s.arg(1)))
	case "hang":
		b.hangUntil = time.Now().Add(duration(s.arg(1)))
	case "snapshot":
		b.snapshot = new(b.objects.Snapshot())
	case "rollback":
		if b.snapshot != nil {
			b.objects.Restore(*b.snapshot)
			b.spoiled = true
			b.c.ledger.noteRollback()
		}
	case "restore-all":
		b.restoreAll()
	case "lose":
		b.each(s, b.objects.Lose)
	case "alter":
		b.each(s, func(name string) { b.objects.Alter(name, rand.N(1<<20)) })
	case "cut":
		b.each(s, func(name string) { b.objects.Cut(name, rand.N(4096)) })
	default:
		panic(misspelling("no such step of the store"))
	}
}

// each calls f for one object in the directory that a step names, or for all.
func (b *bucket) each(s step, f func(name string)) {
	names := slices.DeleteFunc(b.objects.Names(), func(name string) bool { return !strings.HasPrefix(name, s.arg(1)+"/") })
	if len(names) > 0 && !s.has("all") {
		names = []string{names[rand.N(len(names))]}
	}
	for _, name := range names {
		b.c.note("    %s %s", s.arg(0), name)
		f(name)
		b.spoiled = true
	}
}

// storeSteps are the steps of a node that has a store.
var storeSteps = map[string]func(*node, step){
	"turn":    func(n *node, s step) { n.takeTurn(s.has("abrupt")) },
	"sync":    func(n *node, _ step) { _ = n.withStore((*storesync.Store).Sync) },
	"collect": func(n *node, _ step) { n.c.clients.Go(func() { _ = n.withStore((*storesync.Store).Collect) }) },
	"store":   func(n *node, s step) { n.c.bucket.do(s) }, // for a trap
}

// withStore calls a method of the node's Store, once the folder's changes are published.
func (n *node) withStore(method func(*storesync.Store, context.Context) error) (err error) {
	d := n.daemon
	if !d.serving {
		return fmt.Errorf("%s does not run", n.name)
	}
	ctx, cancel := context.WithTimeout(d.ctx, syncWithin)
	defer cancel()
	d.on(func() {
		published, cancel := context.WithTimeout(ctx, waitTime)
		defer cancel()
		_ = d.replica.AwaitPublished(published, wholeFolder) // else a later round has the rest
		err = method(d.store, ctx)
	})
	return err
}

// takeTurn turns all other nodes off, and this one on. Unless it is abrupt, they first upload their changes.
func (n *node) takeTurn(abrupt bool) {
	n.turnOthersOff(abrupt)
	n.c.bucket.only = n
	n.turnOn()
}

func (n *node) turnOn() {
	n.off = false
	for !n.daemon.serving && len(n.c.Faults) == 0 && sleep(n.c.ctx.Done(), offPoll) {
	}
}

// offPoll is how often a node that is off looks whether it is turned on.
const offPoll = 50 * time.Millisecond

func (n *node) turnOthersOff(abrupt bool) {
	for _, other := range n.c.nodes {
		if other == n || other.off {
			continue
		}
		if other.off = true; abrupt {
			other.kill(0)
			continue
		}
		if only := n.c.bucket.only; only == nil || only == other {
			_ = other.withStore((*storesync.Store).Flush) // else it is uploaded in its next turn
		}
		for other.stop(0); !other.daemon.killed && sleep(n.c.ctx.Done(), offPoll); {
		}
	}
}

// awaitRest is cluster.awaitRest for nodes that have a store. At rest they have the same tree, have uploaded it, report
// no problem, and write nothing more. Nodes that take turns all run meanwhile, because a start is expensive, but only
// one at a time reaches the store.
func (b *bucket) awaitRest() (err error) {
	const tries = 12
	nodes := b.c.nodes
	time.Sleep(max(time.Until(b.failUntil), time.Until(b.awayUntil), time.Until(b.hangUntil)))
	for try := range tries {
		before, roots := b.writes, make(map[string]bool)
		if err = nil; !b.turns {
			time.Sleep(storePoll * time.Duration(2+try))
		}
		for _, n := range nodes {
			if b.turns {
				b.only = n
				n.turnOn()
				err = errors.Join(err, n.withStore((*storesync.Store).Sync))
			}
			b.c.approveOwnWork()
			root, unsettled := n.storeState()
			roots[root], err = true, errors.Join(err, unsettled)
		}
		if mayDiffer := b.c.private != nil && b.c.private.rootsDiffer; len(roots) > 1 && !mayDiffer || b.writes > before {
			err = errors.Join(err, fmt.Errorf("%d roots, and %d writes since the last look", len(roots), b.writes-before))
		}
		if err == nil || len(b.c.Faults) > 0 {
			break
		}
	}
	return err
}

// storeState returns a node's root, and what it has not settled with the store.
func (n *node) storeState() (root string, _ error) {
	if !n.daemon.serving {
		return "", fmt.Errorf("%s does not run", n.name)
	}
	s, stored := n.status(), n.daemon.store.Status()
	unplayed := slices.ContainsFunc(stored.Heads, func(h storesync.HeadStatus) bool { return !h.Played })
	if text := troubles(s); text != "" || unplayed || !stored.Uploaded || len(stored.Problems) > 0 {
		return s.Roots.State, fmt.Errorf("%s is %q%s; its store: %+v", n.name, s.State, text, stored)
	}
	return s.Roots.State, nil
}

// recover has a user check the store of nodes that agree, which repairs it. Then all machines are off, and a new one
// must get the folder.
func (b *bucket) recover() {
	c := b.c
	first := c.nodes[0]
	if b.turns {
		b.only = first
		first.turnOn()
	}
	c.must(first.withStore(func(s *storesync.Store, ctx context.Context) error { _, err := s.Check(ctx, nil); return err }))
	c.agree()
	b.turns = true
	c.addNode(step{"node", []string{"new"}})
	n := c.node("new")
	n.turnOn()
	if err := n.withStore((*storesync.Store).Sync); err != nil {
		c.fail("restless", "a new machine cannot read the store: %v", err)
	}
	c.checkEqual(n, first, list(first.dir))
}
