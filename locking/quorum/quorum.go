// Package quorum keeps a replicated log on a few nodes, and drives a state machine with it. That machine is the lock
// table, which this package treats as opaque. Unlike a usual Raft cluster, this one has no administrator: machines
// join, sleep, leave and are restored from backups, and locks must keep working without ever being granted twice.
//
// # Roles
//
// A node has no table, is a client of a table, or is one of its voters. Only a voter keeps a log.
//
//	Found     any role -> the only voter of a new table
//	Follow    any role -> a client of another node's table
//	Accept    client -> voter: the leader fills the new log, and then gives it a vote (reconfigure.go)
//	Give      the only voter -> client, while Take makes the recipient the only voter (vote.go)
//	TakeOver  any role -> the only voter of a new table, when the other voters are lost for good
//
// A voter also becomes a client when the leader removes it, or when its log is lost or turns out to be an old copy.
// Fixed rules decide who votes (Voters), and which table is kept when two meet (Reconcile).
//
// # Invariants
//
//   - Tables are disposable. Each has a generation above those of all tables that its members have seen, which fences
//     the grants of earlier tables.
//   - A vote belongs to a log, and not to a node. A log that was recreated or restored may have forgotten a promise,
//     so it does not vote until the leader adds it again. A sole voter does not continue such a log (restored.go).
//
// # Parts
//
// A Quorum owns the record, which stores the node's role (table.go), and at most one instance, which is one run of Raft
// on one log (instance.go). A change of the role stops the instance, saves the record, and starts the next (change.go).
//
// The Raft library provides elections, replication and storage. The transport is our own (transport.go), over streams
// that the caller supplies, for four reasons: messages are size-checked before allocation and cannot crash the program;
// the stream identifies the sender; a log that was restored from an old copy, or recreated, is detected before it
// votes; and the heartbeats of an idle table cost almost nothing (heartbeatlease.go).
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
	raisedTo atomic.Uint64 // a copy of record.generation that needs no mutex

	mu      longMutex // also held while a log shuts down
	record  *record
	unsaved bool  // the last save has failed, so the file on disk may be out of date
	sealed  LogID // the log that stays stopped while its vote is handed over: see Seal
	problem error
	retryAt time.Time // when to retry a log that failed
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

// resume checks at startup whether the stored state has been copied or moved. It discards a log whose files are not the
// ones that this node wrote. It also discards a sole voter's log if the record is a copy, after saving its state for
// the recovery.
func (q *Quorum) resume() error {
	r, dir := q.record, q.config.Dir
	copied, err := r.stamp.copied(dir)
	if err != nil {
		return err
	}
	moved := false
	if r.identity != (logIdentity{}) {
		at, err := identityOf(logDir(dir, r.log))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		moved = !at.same(r.identity)
	}
	switch {
	case r.alone && (copied || moved):
		q.log.Warn("the lock log is missing or was copied: this node grants no locks until all members have answered", "dir", dir)
		if err := q.salvage(); err != nil {
			q.log.Warn("the locks in that log can be recovered only from the other members", "cause", err)
		}
		return q.discardLog()
	case moved:
		q.log.Warn("the lock log is lost, or a copy: this node votes again when the leader has re-added it", "dir", dir)
		return q.discardLog()
	case copied && r.log == LogID{} && r.table != TableID{}: // the node may have become the only voter since the backup
		r.restored = true
	}
	return removeOtherLogs(dir, r.log)
}

// discardLog deletes a log that is outdated or no longer needed. A sole voter then counts as restored from a backup,
// and grants no locks until it has recovered the table (restored.go). The caller holds the mutex, or has exclusive
// access.
func (q *Quorum) discardLog() error {
	r := q.record
	r.restored = r.restored || r.alone
	q.clearLog()
	if err := q.save(); err != nil {
		return err
	}
	return removeOtherLogs(q.config.Dir, r.log)
}

// clearLog changes the node's record, in memory, to say that it has no log. It deletes no files.
func (q *Quorum) clearLog() {
	r := q.record
	r.log, r.identity, r.founded, r.alone = LogID{}, logIdentity{}, false, false
}

// save writes the node's record to disk, with the furthest positions that it has seen of the other nodes' logs. The
// caller holds the mutex.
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
		if wait = time.Until(q.retryAt); wait <= 0 {
			wait = q.tryStart(nil)
		}
	}
	q.updateRecord()
	if s := q.status(); !s.equal(q.last) {
		q.last = s
		signal(q.changes)
	}
	return wait
}

// tryStart starts Raft on the node's log; kept is as for start. If that fails, it returns the time until the next
// attempt.
func (q *Quorum) tryStart(kept *fsmAdapter) time.Duration {
	if q.unsaved { // the record on disk may say that another node has replaced this one as the voter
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

// backOff records why Raft cannot run on the log, and returns the time until the next attempt.
func (q *Quorum) backOff(err error) time.Duration {
	if q.problem == nil || q.problem.Error() != err.Error() {
		q.log.Warn("the lock log cannot be used; retrying", "cause", err)
	}
	q.problem = err
	q.pause = min(2*q.pause, 16*q.pace.retry)
	q.retryAt = time.Now().Add(q.pause)
	return q.pause
}

// halt stops the running Raft instance, and keeps what it has seen of the other nodes' logs. The caller holds the
// mutex.
func (q *Quorum) halt(i *instance) error {
	q.record.marks = i.transport.marks()
	q.current.Store(nil)
	return i.stop()
}

// stopEnded stops an instance that cannot continue, and acts on the reason.
func (q *Quorum) stopEnded(i *instance) {
	why := i.store.problem()
	q.halt(i)
	switch stopReason(i.ended.Load()) {
	case stopDiskFailed:
		q.pause = q.pace.retry / 2
		q.backOff(why)
		return
	case stopLogReplaced:
		return
	case stopOldCopy:
		q.log.Warn("the lock log is an old copy: this node votes again when the leader has re-added it", "dir", q.config.Dir)
	case stopRemoved:
		q.log.Debug("this node is no longer a voter", "table", q.record.table)
	case stopUnfilled:
		q.log.Debug("no leader has sent entries for the new lock log: this node is a client again", "table", q.record.table)
	}
	if err := q.discardLog(); err != nil {
		q.backOff(err)
	}
}

// updateRecord saves what the running log shows: the table's generation, whether this node is the only voter, and
// whether the table is shared.
func (q *Quorum) updateRecord() {
	i := q.current.Load()
	if i == nil {
		return
	}
	r := q.record
	before := *r
	r.generation = max(r.generation, i.fsm.generation.Load())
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
