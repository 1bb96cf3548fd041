package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// This file starts, watches and stops an instance, which is one run of the Raft library on one log. An instance never
// repairs itself: it records a stopReason, and the Quorum stops it, and then retries or discards the log (quorum.go).

const (
	snapshotEvery = time.Minute // how often Raft checks whether a snapshot is due
	snapshotAfter = 1024        // new log entries after which Raft takes a snapshot
	trailing      = 64          // entries kept after a snapshot, for followers that lag slightly
)

// A stopReason says why an instance has to stop.
type stopReason int

const (
	stopDiskFailed  stopReason = iota + 1 // its log cannot be written or read
	stopOldCopy                           // a peer has seen more of its log than there is, so the log is an old copy
	stopRemoved                           // this node is no longer a voter
	stopUnfilled                          // no leader filled its new log
	stopLogReplaced                       // a snapshot has replaced a longer log
)

// instance is one run of Raft on one log.
type instance struct {
	log        LogID
	store      *store
	transport  *transport
	fsm        *fsmAdapter
	raft       *raft.Raft
	wakeQuorum func() // wakes the Quorum

	ready  chan struct{} // closed when raft is set
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex     // keeps pending from growing once stop has begun
	pending sync.WaitGroup // goroutines that wait for Raft, which does not answer after shutdown

	snapshotDue chan struct{} // signals that the log has grown enough to take a snapshot
	ended       atomic.Int32  // the first stopReason that occurred, or 0
	leadTerm    atomic.Uint64 // the term in which this node leads and has applied all earlier commits, or 0
}

// start runs Raft on the log that the record names. An empty log that this node founded starts with this node as its
// only voter. If kept is not nil, it is the adapter of the previous instance, which has already applied all that is in
// the log's last snapshot. The machine then continues without being restored.
func (q *Quorum) start(kept *fsmAdapter) (_ *instance, err error) {
	r := q.record
	dir := logDir(q.config.Dir, r.log)
	i := &instance{log: r.log, wakeQuorum: q.wake, ready: make(chan struct{}), snapshotDue: make(chan struct{}, 1)}
	i.ctx, i.cancel = context.WithCancel(context.Background())
	i.store, err = openStore(dir, q.hclog, q.fault, i.fail)
	if err != nil {
		return nil, err
	}
	i.transport = newTransport(&q.config, q.pace, r, i)
	i.fsm = &fsmAdapter{machine: q.config.Machine, snapshotDue: func() { signal(i.snapshotDue) }, configured: q.wake}
	i.fsm.dueAt = i.store.endIfLong()
	if kept == nil {
		err = i.fsm.reset()
	} else {
		i.fsm.generation.Store(kept.generation.Load())
	}
	if err == nil {
		err = i.run(q, dir, kept != nil)
	}
	if err != nil {
		i.transport.Close()
		i.store.release()
		i.cancel()
		return nil, errors.Join(fmt.Errorf("start lock log: %w", err), i.store.close())
	}
	if err = i.store.problem(); err == nil && r.identity == (logIdentity{}) {
		r.identity, err = identityOf(dir)
		if err == nil {
			err = q.save()
		}
	}
	if err != nil {
		i.stop()
		return nil, err
	}
	return i, nil
}

// run creates the Raft node on the open store, and starts the instance's goroutines. If resumes is set, the machine is
// not restored from the last snapshot.
func (i *instance) run(q *Quorum, dir string, resumes bool) error {
	conf := q.raftConfig()
	conf.NoSnapshotRestoreOnStart = resumes
	snaps, err := q.snapshots(dir)
	if err != nil {
		return err
	}
	snaps = logSnapshots{snaps, i.store}
	if err := dropEntriesBeforeSnapshot(i.store, snaps); err != nil {
		return &diskError{dir, err}
	}
	old, err := raft.HasExistingState(i.store, i.store, snaps)
	if err == nil && !old && q.record.founded && q.record.identity == (logIdentity{}) {
		err = raft.BootstrapCluster(conf, i.store, i.store, snaps, i.transport, q.soleVoter(i.log))
	}
	if err != nil {
		return err
	}
	i.raft, err = raft.NewRaft(conf, i.fsm, i.store, i.store, snaps, i.transport)
	if err != nil {
		return err
	}
	close(i.ready)
	events := make(chan raft.Observation, 1)
	i.raft.RegisterObserver(raft.NewObserver(events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	}))
	if resumes || i.votesAlone() {
		// A node that is the only voter, or was until now, need not wait for an election timeout.
		i.wg.Go(func() {
			i.transport.submit(&raft.TimeoutNowRequest{RPCHeader: i.transport.header(q.config.Node, i.log)}, nil)
		})
	} else { // The others may have lacked this vote. If they have a leader, they refuse the pre-vote.
		i.wg.Go(func() { i.setTimeout(q.pace.raft) })
	}
	i.wg.Go(func() { i.watch(q, events) })
	i.wg.Go(i.snapshotWhenDue)
	return nil
}

func (q *Quorum) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(q.config.Node)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = q.pace.raft, q.pace.raft, q.pace.raft
	c.CommitTimeout = q.pace.commit
	c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs = snapshotEvery, snapshotAfter, trailing
	c.NoLegacyTelemetry = true
	c.Logger = q.hclog
	return c
}

// soleVoter returns the configuration in which only this node votes, with the given log.
func (q *Quorum) soleVoter(log LogID) raft.Configuration {
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(q.config.Node), Address: raft.ServerAddress(log.String())}
	return raft.Configuration{Servers: []raft.Server{self}}
}

// finish records why the instance has to stop. The Quorum then stops it.
func (i *instance) finish(why stopReason) {
	if i.ended.CompareAndSwap(0, int32(why)) {
		i.wakeQuorum()
	}
}

// fail is called when the log on disk has failed.
func (i *instance) fail() {
	i.finish(stopDiskFailed)
	select {
	case <-i.ready:
	default:
		i.store.release() // start is blocked in a write by the library; it checks for errors afterwards
	}
}

// stop shuts the instance down and waits for it. It closes the streams first, so that nothing that Raft does during
// shutdown reaches other nodes.
func (i *instance) stop() error {
	i.mu.Lock()
	i.cancel()
	i.mu.Unlock()
	i.transport.Close()
	i.store.release()
	i.pending.Wait() // without streams, a leader of several voters steps down
	err := i.raft.Shutdown().Error()
	i.wg.Wait()
	return errors.Join(err, i.store.close())
}

// watch follows Raft's changes of state until the instance is stopped. It prepares this node to lead after an election,
// cleans up after losing it, asks whether this node was removed if the configuration omits it, and gives up a log that
// no leader fills.
func (i *instance) watch(q *Quorum, events <-chan raft.Observation) {
	begun := time.Now()
	for {
		if term := i.term(); i.raft.State() == raft.Leader && i.leadTerm.Load() != term {
			if i.takeLead(q.raisedTo.Load()) == nil && i.term() == term {
				i.leadTerm.Store(term)
			}
		}
		if i.raft.State() != raft.Leader && i.leadTerm.Swap(0) != 0 {
			i.transport.closeIdleStreams()
		}
		if i.raft.State() != raft.Follower {
			i.transport.lease.revoke()
		}
		i.wakeQuorum()
		var again <-chan time.Time
		switch {
		case i.raft.State() == raft.Leader && i.leadTerm.Load() != i.term():
			again = time.After(q.pace.raft)
		case i.isUnlisted():
			i.askWhetherRemoved()
			again = time.After(q.pace.activeFor)
		case i.unfilled():
			if left := q.pace.long - time.Since(begun); left > 0 {
				again = time.After(left)
			} else {
				i.finish(stopUnfilled)
			}
		}
		select {
		case <-events:
		case <-again:
		case <-i.ctx.Done():
			return
		}
	}
}

// isUnlisted reports whether this log's configuration omits this node, and it has no leader. The node may have been
// removed, or be about to be added.
func (i *instance) isUnlisted() bool {
	leader, c := i.leader(), i.configuration()
	return leader == "" && len(c.Servers) > 0 && !lists(c, i.transport.node)
}

// unfilled reports whether this log is still empty and has no leader: it was started for a peer that opened a stream
// but was not the leader.
func (i *instance) unfilled() bool { return i.leader() == "" && len(i.configuration().Servers) == 0 }

// askWhetherRemoved contacts the nodes in the configuration, so that the leader can confirm whether this node was
// removed. The node must not conclude that from its own log: the removal may be uncommitted, and then the cluster still
// relies on this log.
func (i *instance) askWhetherRemoved() {
	for _, s := range i.configuration().Servers {
		_, _ = i.reach(i.ctx, NodeID(s.ID)) // if the leader answers that this node was removed, greet stops the log
	}
}

// takeLead waits until all earlier commits are applied here, then raises the table to the given generation.
func (i *instance) takeLead(generation uint64) error {
	if !i.begin() {
		return errStopped
	}
	defer i.pending.Done()
	if err := i.raft.Barrier(0).Error(); err != nil {
		return err
	}
	if err := i.announceVoters(); err != nil {
		return err
	}
	if i.fsm.generation.Load() >= generation {
		return nil
	}
	return i.raft.Apply(raiseEntry(generation), 0).Error()
}

// snapshotWhenDue takes a snapshot when much has been logged since the last.
func (i *instance) snapshotWhenDue() {
	for {
		select {
		case <-i.snapshotDue:
			if i.begin() {
				i.raft.Snapshot().Error() // the library also retries by itself
				i.pending.Done()
			}
		case <-i.ctx.Done():
			return
		}
	}
}

// setTimeout sets Raft's heartbeat and election timeouts, and makes Raft check them at once.
func (i *instance) setTimeout(d time.Duration) {
	<-i.ready
	if i.raft.State() != raft.Follower {
		d = i.transport.pace.raft // it has just stopped being a follower
	}
	c := i.raft.ReloadableConfig()
	for _, d := range []time.Duration{d + 1, d} { // Raft checks when the timeout gets shorter
		c.HeartbeatTimeout, c.ElectionTimeout = d, d
		_ = i.raft.ReloadConfig(c) // never fails: d is not below LeaderLeaseTimeout
	}
}

// sendHeartbeats makes a leading Raft send heartbeats at once, which it does when its timeout gets shorter.
func (i *instance) sendHeartbeats() {
	<-i.ready
	if i.raft.State() == raft.Leader {
		i.setTimeout(i.transport.pace.raft)
	}
}

func (i *instance) term() uint64 { return i.raft.CurrentTerm() }

// leads reports whether this node is the leader and has applied all commits of earlier terms.
func (i *instance) leads() bool {
	return i.leadTerm.Load() != 0 && i.raft.State() == raft.Leader && i.leadTerm.Load() == i.term()
}

// leading returns the term in which this node leads, or 0.
func (i *instance) leading() uint64 {
	<-i.ready
	if !i.leads() {
		return 0
	}
	return i.leadTerm.Load()
}

// replicates reports whether this node leads in term and replicates its log to the given node.
func (i *instance) replicates(to NodeID, term uint64) bool {
	<-i.ready
	return i.raft.State() == raft.Leader && i.term() == term && lists(i.configuration(), to)
}

// leader returns the leader that Raft knows of, or "".
func (i *instance) leader() NodeID {
	<-i.ready
	_, id := i.raft.LeaderWithID()
	return NodeID(id)
}

// mark returns the highest term and the furthest entry that the log has ever had.
func (i *instance) mark() mark { return i.position().join(i.store.furthest()) }

// position returns the current term and the last entry of the log, or of its snapshot if that is later.
func (i *instance) position() mark {
	<-i.ready
	stats := i.raft.Stats()
	number := func(name string) uint64 {
		n, _ := strconv.ParseUint(stats[name], 10, 64)
		return n
	}
	m := mark{number("term"), number("last_log_term"), number("last_log_index")}
	return m.join(mark{logTerm: number("last_snapshot_term"), index: number("last_snapshot_index")})
}

func (i *instance) configuration() raft.Configuration {
	<-i.ready
	f := i.raft.GetConfiguration()
	if f.Error() != nil {
		return raft.Configuration{}
	}
	return f.Configuration()
}

// hasRemoved reports whether this node leads and a committed configuration omits the given node, which is also not
// being added.
func (i *instance) hasRemoved(id NodeID) bool {
	<-i.ready
	c := i.fsm.committed.Load()
	return i.leads() && c != nil && !lists(*c, id) && !lists(i.configuration(), id)
}

func lists(c raft.Configuration, id NodeID) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.ID == raft.ServerID(id) })
}

func (i *instance) voters() []NodeID { return votersOf(i.configuration()) }

// without returns a copy of nodes that lacks one of them.
func without(nodes []NodeID, one NodeID) []NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id NodeID) bool { return id == one })
}

// logger adapts our logger for the Raft libraries. Their output is logged at debug level; Status reports what users
// need to know.
func logger(to *slog.Logger) hclog.Logger {
	if !to.Enabled(context.Background(), slog.LevelDebug) {
		return hclog.NewNullLogger()
	}
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(sink{to})
	return l
}

type sink struct{ to *slog.Logger }

func (s sink) Accept(_ string, level hclog.Level, message string, args ...any) {
	if level >= hclog.Info {
		s.to.Debug("raft: "+message, args...)
	}
}
