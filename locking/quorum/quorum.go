// Package quorum keeps a replicated log on a few nodes, and drives a state machine with it. That machine is the lock
// table, which this package treats as opaque.
//
// A node either founds a table as its only voter, or follows another node's table as a client, which keeps no log until
// the leader makes it a voter. Fixed rules decide who votes (Voters), and which table is kept when two meet
// (Reconcile). Tables are disposable. Each has a generation above those of all tables that its members have seen, which
// fences the grants of earlier tables. A sole voter can hand over its vote (vote.go). One that is restored from a
// backup does not continue its log (restored.go).
//
// The Raft library provides elections, replication and storage. The transport is our own, over streams that the caller
// supplies, for four reasons: messages are size-checked before allocation and cannot crash the program; the stream
// identifies the sender; a log that was restored from an old copy, or recreated, is detected before it votes; and the
// heartbeats of an idle table cost almost nothing (see credit).
//
// reconfigure.go has the order in which the voters change.
package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Config configures a Quorum. All fields but Log must be set.
type Config struct {
	Dir     string // the node's private directory for the log and related files; created if missing
	Node    NodeID // this node
	Machine Machine
	// Dial opens a stream to another member, which passes it to Accept. It gives up when ctx ends. Closing the stream
	// must interrupt its reads and writes, at the latest when the peer session ends. Dial is called concurrently.
	Dial func(ctx context.Context, peer NodeID) (io.ReadWriteCloser, error)
	Log  *slog.Logger // nil discards the output
}

var (
	// errNoMajority means that no majority of the voters is reachable. The operation had no effect.
	errNoMajority = errors.New("no majority of the voters can be reached")
	// errUnknown means that a command may have been committed, or may still be. Propose it again with the same request
	// ID.
	errUnknown = errors.New("it is unknown whether the command was committed")
	// errNoTable means that this node has no log: it is a client of a table, or has no table.
	errNoTable = errors.New("this node has no lock log")
	// ErrRaise means that the table's leader must raise its generation before this node can follow it.
	ErrRaise = errors.New("the table's generation is not above what this node has seen")

	errStopped = errors.New("the lock log has been stopped")
)

// notLeader is the error of a node that is not the leader. Leader is empty if none is known; one may be elected soon.
type notLeader struct{ Leader NodeID }

func (e *notLeader) Error() string {
	if e.Leader == "" {
		return "the lock service has no leader at the moment"
	}
	return fmt.Sprintf("node %s leads the lock table", e.Leader)
}

// A Quorum is one node's part in a table. It is safe for concurrent use.
type Quorum struct {
	config  Config
	pace    pace
	fault   func(op string) error // for tests
	log     *slog.Logger
	hclog   hclog.Logger
	changes chan struct{}
	wakeup  chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	copies *copyFile

	current  atomic.Pointer[instance]
	raisedTo atomic.Uint64 // record.generation

	mu      longMutex // also held while a log shuts down
	record  *record
	unsaved bool  // the last save has failed, so the disk may have another record
	sealed  LogID // this log must not be started: see Seal
	problem error
	again   time.Time // when to retry a log that failed
	pause   time.Duration
	last    Status
	closed  bool
}

// A longMutex is a mutex that may be held during a wait. A sync.Mutex would not do, because simulated time stops while
// a goroutine waits for one.
type longMutex chan struct{}

func (m longMutex) Lock()   { m <- struct{}{} }
func (m longMutex) Unlock() { <-m }

// Open loads the stored state and rejoins the table. A log that cannot be read or written is not an error here: Status
// reports it, and it is retried.
func Open(c Config) (*Quorum, error) { return open(c, lan, nil) }

func open(c Config, p pace, fault func(string) error) (*Quorum, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Node == "" || len(c.Node) > maxNodeID {
		return nil, fmt.Errorf("open lock log: a node ID of %d bytes, want 1 to %d", len(c.Node), maxNodeID)
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open lock log: %w", err)
	}
	r, err := loadRecord(c.Dir, c.Node)
	if err != nil {
		return nil, err
	}
	q := &Quorum{
		config: c, pace: p, fault: fault, log: c.Log, hclog: logger(c.Log), record: r, copies: openCopyFile(c.Dir),
		changes: make(chan struct{}, 1), wakeup: make(chan struct{}, 1), pause: p.retry, mu: make(longMutex, 1),
	}
	q.ctx, q.cancel = context.WithCancel(context.Background())
	q.raisedTo.Store(r.generation)
	if err := q.resume(); err != nil {
		return nil, err
	}
	if err := q.saveWithNewStamp(); err != nil {
		q.log.Debug("cannot write the lock table's record", "cause", err)
	}
	q.wg.Go(q.run)
	q.wake()
	return q, nil
}

// resume checks the stored state at startup. It gives up the log if that is not the one written here, or if it is a
// sole voter's and the state is a copy.
func (q *Quorum) resume() error {
	r, dir := q.record, q.config.Dir
	copied, err := r.stamp.copied(dir)
	if err != nil {
		return err
	}
	moved := false
	if r.place != (logIdentity{}) {
		at, err := placeOf(logDir(dir, r.log))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		moved = !at.same(r.place)
	}
	switch {
	case r.alone && (copied || moved):
		q.log.Warn("the lock log is missing or was copied: this node grants no locks until all members have answered", "dir", dir)
		if err := q.salvage(); err != nil {
			q.log.Warn("the locks in that log can be recovered only from the other members", "cause", err)
		}
		return q.forget()
	case moved:
		q.log.Warn("the lock log is lost, or a copy: this node votes again when the leader has re-added it", "dir", dir)
		return q.forget()
	case copied && r.log == LogID{} && r.table != TableID{}: // it may have been given the vote since
		r.restored = true
	}
	return sweep(dir, r.log)
}

// forget discards a log that is outdated or no longer needed. The caller holds the mutex, or has exclusive access.
func (q *Quorum) forget() error {
	r := q.record
	r.restored = r.restored || r.alone
	q.drop()
	if err := q.save(); err != nil {
		return err
	}
	return sweep(q.config.Dir, r.log)
}

// drop removes the log from the record.
func (q *Quorum) drop() {
	r := q.record
	r.log, r.place, r.founded, r.alone = LogID{}, logIdentity{}, false, false
}

func (q *Quorum) save() error {
	r := q.record
	if i := q.current.Load(); i != nil {
		r.marks = i.transport.marks()
	}
	q.raisedTo.Store(r.generation)
	err := r.save(q.config.Dir, q.config.Node)
	q.unsaved = err != nil
	return err
}

// Close shuts the Quorum down and waits for its goroutines.
func (q *Quorum) Close() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return nil
	}
	q.closed = true
	q.cancel()
	err := q.saveWithNewStamp()
	if i := q.current.Swap(nil); i != nil {
		err = errors.Join(err, i.stop())
	}
	q.mu.Unlock()
	q.wg.Wait()
	q.mu.Lock()
	return err
}

// wake wakes run. It does not block.
func (q *Quorum) wake() { signal(q.wakeup) }

// signal fills a channel of capacity 1, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// run stops failed instances, starts new ones, and signals changes of the status.
func (q *Quorum) run() {
	for {
		wait := q.step()
		var soon <-chan time.Time
		if wait > 0 {
			soon = time.After(wait)
		}
		select {
		case <-q.wakeup:
		case <-soon:
		case <-q.ctx.Done():
			return
		}
	}
}

// step runs one iteration of run. It returns the time until the next, or 0 to wait for wake.
func (q *Quorum) step() (wait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return 0
	}
	if i := q.current.Load(); i != nil && i.ended.Load() != 0 {
		q.stopEnded(i)
	}
	if q.current.Load() == nil && q.record.log != (LogID{}) && q.record.log != q.sealed {
		if wait = time.Until(q.again); wait <= 0 {
			wait = q.tryStart(nil)
		}
	}
	q.follow()
	if s := q.status(); !s.equal(q.last) {
		q.last = s
		signal(q.changes)
	}
	return wait
}

// tryStart starts an instance, like start. If that fails, it returns the time until the next attempt.
func (q *Quorum) tryStart(kept *fsmAdapter) time.Duration {
	if q.unsaved { // the disk may say that the vote was given away
		if err := q.save(); err != nil {
			return q.backOff(err)
		}
	}
	i, err := q.start(kept)
	if err == nil {
		q.current.Store(i)
		q.problem, q.pause = nil, q.pace.retry
		return 0
	}
	return q.backOff(err)
}

// backOff records why there is no instance, and returns the time until the next attempt.
func (q *Quorum) backOff(err error) time.Duration {
	if q.problem == nil || q.problem.Error() != err.Error() {
		q.log.Warn("the lock log cannot be used; retrying", "cause", err)
	}
	q.problem = err
	q.pause = min(2*q.pause, 16*q.pace.retry)
	q.again = time.Now().Add(q.pause)
	return q.pause
}

// halt stops the current instance, and keeps what it has seen of the other nodes' logs. The caller holds the mutex.
func (q *Quorum) halt(i *instance) error {
	q.record.marks = i.transport.marks()
	q.current.Store(nil)
	return i.stop()
}

// stopEnded stops an instance that cannot continue, and acts on the reason.
func (q *Quorum) stopEnded(i *instance) {
	why := i.store.problem()
	q.halt(i)
	switch end(i.ended.Load()) {
	case endDisk:
		q.pause = q.pace.retry / 2
		q.backOff(why)
		return
	case endReplaced:
		return
	case endForgotten:
		q.log.Warn("the lock log is an old copy: this node votes again when the leader has re-added it", "dir", q.config.Dir)
	case endRemoved:
		q.log.Debug("this node is no longer a voter", "table", q.record.table)
	case endUnfilled:
		q.log.Debug("no leader has sent entries for the new lock log: this node is a client again", "table", q.record.table)
	}
	if err := q.forget(); err != nil {
		q.backOff(err)
	}
}

// follow updates the record from the log.
func (q *Quorum) follow() {
	i := q.current.Load()
	if i == nil {
		return
	}
	r := q.record
	before := *r
	r.generation = max(r.generation, i.drive.generation.Load())
	if voters := i.voters(); len(voters) > 0 {
		r.alone = slices.Equal(voters, []NodeID{q.config.Node})
		r.shared = r.shared || len(voters) > 1
	}
	if before.generation == r.generation && before.alone == r.alone && before.shared == r.shared {
		return
	}
	if err := q.save(); err != nil {
		q.log.Warn("cannot write the lock table's record", "cause", err)
		r.generation, r.alone, r.shared = before.generation, before.alone, before.shared // retried at the next change
	}
}

func votersOf(c raft.Configuration) []NodeID {
	var out []NodeID
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			out = append(out, NodeID(s.ID))
		}
	}
	slices.Sort(out)
	return out
}
