// Package lockservice runs the cluster's lock service on one node. It connects the lock table (package locking, whose
// comment has the terms), the replicated log (package locking/quorum) and the streams to the other members. The
// decisions are made in those two packages. This one has the goroutines, the clock and the streams.
//
// Every node has a locking.Holder, and the leader also has a locking.Server. A request takes this way:
//
//  1. A method in use.go passes it to the holder, registers a waiter, and wakes the loop.
//  2. The loop (Service.turn) sends the holder's messages to the leader: by a call if this node leads, and otherwise
//     over a link (link.go) or through other members (relay.go).
//  3. The leader's loop proposes the command to the quorum, which commits it and applies it to each voter's table.
//  4. The server's answer returns the same way, and events.go passes the outcome to the waiter.
//
// Messages may be lost, and those that must arrive are resent. One mutex guards the holder, the server and the table.
// The quorum takes that mutex to apply commands, so it must not be called while the mutex is held.
//
// Other files change the table or its voters. Most of that runs in a second goroutine, manageTables:
//
//   - tables.go: nodes announce which table they use, and all converge on one.
//   - voters.go: the leader chooses the voters. handover.go: a sole voter passes its vote on before it stops.
//   - retire.go: a member's vote moves before the member is removed.
//   - recovery.go: a node that was restored from a backup recovers the table, with the copies of tablebackup.go.
package lockservice

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
	"resonate/pkg/timers"
)

// Config configures a Service. Dir, Node and Log must be set.
type Config struct {
	Dir  string // the node's private directory for the Raft log
	Node locking.NodeID
	Host string // the node's display name
	// HostOf may give a holder another display name than its own, in the claims that the service returns. It may be
	// nil.
	HostOf  func(locking.NodeID) string
	Session time.Duration // how long the node may be silent before it loses its locks; 0 means 30 s
	Mobile  bool          // the node is often offline, like a laptop, so others should vote
	Witness bool          // the node only votes, and has no folder
	Lends   bool          // the node is at a named site, and may lend its delegations to nodes there
	// Leave returns the versions that the next holder needs for scopes that are being released. If Leave is nil, no
	// versions are recorded. It is called without any lock, and must return quickly.
	Leave func(scopes []locking.Scope) []locking.LastVersion
	// BeforeRecall is called when the leader asks for a delegation back (a recall). It may return work that still needs
	// the delegation, and the recall then takes effect only after that work has returned. BeforeRecall may be nil. It
	// must neither block nor call the Service, but the work may do both.
	BeforeRecall func(scopes []locking.Scope) func(context.Context)
	// Members returns the members of the cluster. If it is nil, only connected nodes count. It is called without any
	// lock.
	Members func() []locking.NodeID
	// Abstains reports whether a member, which may be this node, never votes. It may be nil, and must not block.
	Abstains func(id locking.NodeID) bool
	// CatchUp waits until a member has this node's changes, or ctx ends, and reports whether the member has all that it
	// needs to become the only voter. If CatchUp is nil, every member qualifies. It is called without any lock.
	CatchUp func(ctx context.Context, id locking.NodeID) bool
	// HandBack runs when a user unlocks this node's lock through another node. It publishes the changes made under the
	// lock, then releases it. If HandBack is nil, the other node ends the lock. It is called without any lock, and must
	// return soon after ctx ends.
	HandBack func(ctx context.Context, id locking.RequestID)
	// Note, if not nil, receives the events of this node's locks and delegations, in order for each of them. It is
	// called without any lock, and must not block.
	Note func(LockEvent)
	// OnEvents receives the lock events of all nodes, in order, while there is a listener (see Listen). It may be nil
	// if Listen is never called. It is called without any lock, and must not block.
	OnEvents func(EventBatch)
	Log      *slog.Logger
	// Clock returns the time since boot. The simulator sets it; nil means the kernel's clock.
	Clock func() (time.Duration, error)
}

// usualSession is the default of Config.Session.
const usualSession = 30 * time.Second

// A Service is one node's access to the locks. It is safe for concurrent use. Create it with Open, and call Run once.
type Service struct {
	c        Config
	log      *slog.Logger
	quorum   *quorum.Quorum
	ctx      context.Context // cancelled when Run ends
	end      context.CancelFunc
	wg       sync.WaitGroup
	wakeup   chan struct{} // wakes the loop
	quick    quickClock
	meetings chan tableAnnouncement
	// cannotFollow is set when joining a member's table has failed, and prevents further attempts until the next
	// periodic review. Only manageTables uses it.
	cannotFollow   bool
	recovery       recovery
	toVerify       chan []pendingReply
	relayedQueries chan struct{} // semaphore for relayed queries
	reloading      chan struct{} // held by reloadStatus, which may wait for a log to shut down

	mu                sync.Mutex // guards all below; never call quorum under it, because quorum calls machine
	table             *locking.Table
	holder            *locking.Holder
	lastWallLead      time.Duration   // the wall clock's lead at the last check for a suspend
	server            *locking.Server // nil unless this node is the leader
	term              uint64          // the term in which it leads
	shared            bool            // the table is saved as used by other nodes, so they may get grants
	sharing           bool
	deferred          []request // other nodes' requests that wait until shared is set
	links             map[locking.NodeID]*link
	earlyStates       map[locking.NodeID]memberState // states that members announced before their link existed
	returnRoutes      map[locking.NodeID]*link       // where the relayed messages of each node have come from
	leaderRoute       leaderRoute
	waiters           map[locking.RequestID]*waiter
	status            quorum.Status
	own               quorum.TableState // read with status; cached because quorum's mutex may be held during a shutdown
	queries           map[uint64]chan answer
	freeWaiters       map[locking.RequestID][]chan locking.Reason // callers of Free; capacity 1, sent to once
	handBackConfirmed map[locking.RequestID]time.Time             // when each holder last confirmed a remote unlock
	handingBack       map[locking.RequestID]bool                  // locks being released at another node's request
	lastQuery         uint64
	unverified        []pendingReply                    // messages that wait for a leadership check
	removed           map[locking.NodeID]bool           // removed members
	absentVoters      map[locking.NodeID]quorum.TableID // the tables of the voters whose link has closed
	disconnected      map[locking.NodeID]*disconnected  // nodes whose link has closed
	processes         map[locking.NodeID]string         // the members' process identities
	owners            map[locking.NodeID]*owner         // the processes that own the members' sessions
	hasEnded          func(process string) bool
	closed            bool // no more requests are accepted
	conditions        []*condition
	leaving           int    // number of stops and pauses in progress
	lastIndex         uint64 // the highest index of this table's log in an answer from another leader
	copies            copies
	retirements       retirements
	reannounce        int // how many more periodic reviews resend this node's state to all members
	eventLog          locking.EventLog
	subscription      subscription
	subscribers       map[locking.NodeID]*subscriber // on the leader: the subscribers to lock events
}

// Open loads the stored lock table and returns a Service for it.
func Open(c Config) (*Service, error) {
	c.Session = cmp.Or(c.Session, usualSession)
	if c.Clock == nil {
		c.Clock = bootTime
	}
	d := &Service{
		c: c, log: c.Log, wakeup: make(chan struct{}, 1), meetings: make(chan tableAnnouncement, 64), toVerify: make(chan []pendingReply, 1),
		reloading: make(chan struct{}, 1), relayedQueries: make(chan struct{}, maxRelayedAsks), queries: make(map[uint64]chan answer),
		// by node
		links: make(map[locking.NodeID]*link), earlyStates: make(map[locking.NodeID]memberState), returnRoutes: make(map[locking.NodeID]*link),
		removed: make(map[locking.NodeID]bool), absentVoters: make(map[locking.NodeID]quorum.TableID),
		disconnected: make(map[locking.NodeID]*disconnected), processes: make(map[locking.NodeID]string), hasEnded: processEnded,
		subscribers: make(map[locking.NodeID]*subscriber), owners: make(map[locking.NodeID]*owner), copies: copies{arrived: make(chan struct{}, 1)},
		// by lock
		waiters: make(map[locking.RequestID]*waiter), freeWaiters: make(map[locking.RequestID][]chan locking.Reason),
		handBackConfirmed: make(map[locking.RequestID]time.Time), handingBack: make(map[locking.RequestID]bool),
	}
	d.ctx, d.end = context.WithCancel(context.Background())
	d.table, d.retirements = locking.NewTable(d.watch), newRetirements()
	now, err := c.Clock()
	if err != nil {
		return nil, err
	}
	d.holder = locking.NewHolder(c.Node, c.Host, c.Session, now, newRequest)
	d.quorum, err = quorum.Open(quorum.Config{Dir: c.Dir, Node: nameOf(c.Node), Machine: (*machine)(d), Dial: d.dial, Log: c.Log})
	if err != nil {
		d.end()
		return nil, fmt.Errorf("open lock table: %w", err)
	}
	return d, nil
}

// nameOf returns a node's name in the Raft log.
func nameOf(id locking.NodeID) quorum.NodeID { return quorum.NodeID(hex.EncodeToString(id[:])) }

// nodeOf is the inverse of nameOf. It returns the zero ID for an invalid name.
func nodeOf(name quorum.NodeID) (id locking.NodeID) {
	if b, err := hex.DecodeString(string(name)); err == nil && len(b) == len(id) {
		copy(id[:], b)
	}
	return id
}

// newRequest returns a random request ID.
func newRequest() (id locking.RequestID) {
	_, _ = rand.Read(id[:]) // crypto/rand never fails
	return id
}

// Run runs the lock service until ctx ends. A node without a table creates one, which is merged into the table of other
// nodes when it meets them.
func (d *Service) Run(ctx context.Context) error {
	defer d.end()
	defer context.AfterFunc(ctx, d.end)()
	if d.c.Lends { // what the last run has lent must expire first: the new session releases the old one's locks
		timers.Sleep(d.ctx, locking.LoanLength)
	}
	d.wg.Go(d.manageTables)
	d.wg.Go(d.verify)
	d.wg.Go(d.storeExtracts)
	d.wake()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for d.ctx.Err() == nil {
		select {
		case <-d.ctx.Done():
		case <-d.wakeup:
		case <-timer.C:
		case <-d.quorum.Changes():
			d.statusChanged()
		}
		timer.Reset(d.turn())
	}
	d.rejectRequests()
	d.wg.Wait()
	return d.quorum.Close()
}

// Close frees the resources of a Service on which Run is never called.
func (d *Service) Close() error {
	d.end()
	return d.quorum.Close()
}

// wake wakes the loop. It does not block.
func (d *Service) wake() { trySend(d.wakeup, struct{}{}) }

// trySend sends v unless that would block, and reports whether it did.
func trySend[T any](c chan<- T, v T) bool {
	select {
	case c <- v:
		return true
	default:
		return false
	}
}

// maxIdle limits how long the loop sleeps.
const maxIdle = time.Minute

// turn runs one iteration of the loop, and returns the time until the next. It ticks the server and the holder under
// the mutex, and runs the proposals and callbacks that result after releasing it.
func (d *Service) turn() time.Duration {
	now := d.now()
	d.mu.Lock()
	d.noticeSuspend(now)
	exitCheck := min(d.expireDead(now), d.expireOwners(now))
	// Poll before grants are delivered, so that a lock's event precedes the changes made under it.
	batches, listen := d.pollEvents(now)
	extract := d.sendExtracts(now)
	var proposals []locking.Proposal
	var events []locking.Event
	// On the leader, the holder and the server pass messages to each other directly. Repeat until neither has one.
	for again := true; again; {
		replies := []locking.Envelope(nil)
		if d.server != nil {
			for id := range d.removed {
				d.server.Removed(now, id)
			}
			out := d.server.Tick(now)
			proposals, replies = append(proposals, out.Propose...), out.Send
		}
		messages, happened := d.holder.Tick(now)
		events = append(events, happened...)
		again = d.post(now, replies)
		again = d.toLeader(now, messages) || again
	}
	d.announceSession()
	next := min(d.holder.Next()-now, exitCheck, listen, extract)
	server := d.server
	if server != nil {
		next = min(next, server.Next()-now)
	}
	d.conditions = slices.DeleteFunc(d.conditions, (*condition).signalIfMet)
	overdue := server == nil && d.holder.AnswerOverdue(now)
	d.mu.Unlock()
	if overdue {
		d.quorum.Suspect() // detect a dead leader now, instead of when its next heartbeat is due
	}
	for _, p := range proposals {
		d.wg.Go(func() { d.propose(server, p) })
	}
	for _, h := range batches {
		d.c.OnEvents(h)
	}
	for _, e := range events {
		d.handleEvent(e)
	}
	return timers.UntilLastTick(min(max(next, time.Millisecond), maxIdle), restInterval)
}

// toLeader delivers the holder's messages to the leader, and reports whether they went to this node's own server.
// Without a leader they are dropped, and the holder resends them.
func (d *Service) toLeader(now time.Duration, messages []locking.Message) bool {
	if len(messages) == 0 {
		return false
	}
	if d.server != nil {
		for _, m := range messages {
			d.server.Receive(now, d.c.Node, m)
		}
		return true
	}
	l, kind := d.leader(), frameMessage
	if l == nil {
		l, kind = d.relayPeer(), frameCarry
	}
	if l != nil {
		for _, m := range messages {
			l.send(kind, locking.EncodeMessage(m))
		}
	}
	return false
}

// post sends the server's messages, and reports whether any was for this node. Messages with Verify wait until a
// majority confirms that this node still leads.
func (d *Service) post(now time.Duration, messages []locking.Envelope) (own bool) {
	for _, l := range messages {
		d.checkOwner(now, l)
		if l.Verify {
			d.unverified = append(d.unverified, pendingReply{d.server, l})
			continue
		}
		own = d.deliver(now, l) || own
	}
	if len(d.unverified) > 0 && trySend(d.toVerify, d.unverified) { // those that cannot be sent go with the next check
		d.unverified = nil
	}
	return own
}

// deliver sends a message of the server to its recipient, and reports whether that is this node. The caller holds the
// mutex.
func (d *Service) deliver(now time.Duration, l locking.Envelope) (own bool) {
	if l.To == d.c.Node {
		d.toHolder(now, l.Message)
		return true
	}
	if link := d.links[l.To]; link != nil {
		link.send(frameMessage, locking.EncodeMessage(l.Message))
	} else {
		d.sendBack(l)
	}
	return false
}

// commitTimeout limits the wait for a command to commit. After that, the requester retries.
const commitTimeout = 10 * time.Second

// propose appends a command to the log and passes the result to the server.
func (d *Service) propose(k *locking.Server, p locking.Proposal) {
	ctx, cancel := context.WithTimeout(d.ctx, commitTimeout)
	defer cancel()
	_, reply, err := d.quorum.Propose(ctx, p.Command)
	if err != nil {
		reply = nil
		d.log.Debug("a lock command was not committed", "cause", err)
	}
	now := d.now()
	d.mu.Lock()
	if d.server == k {
		k.Done(now, p, reply)
	}
	d.mu.Unlock()
	d.wake()
}

// A pendingReply is a server's message that waits for a leadership check.
type pendingReply struct {
	server  *locking.Server
	message locking.Envelope
}

// verify sends pending replies once a quorum confirms that this node is the leader. One round covers a whole batch.
func (d *Service) verify() {
	for {
		select {
		case <-d.ctx.Done():
			return
		case messages := <-d.toVerify:
			ctx, cancel := context.WithTimeout(d.ctx, commitTimeout)
			err := d.quorum.Verify(ctx)
			cancel()
			if err != nil {
				d.log.Debug("cannot confirm that this node leads the lock service", "cause", err)
				d.wake()
				continue
			}
			now := d.now()
			d.mu.Lock()
			for _, v := range messages {
				if v.server == d.server {
					d.deliver(now, v.message)
				}
			}
			d.mu.Unlock()
			d.wake()
		}
	}
}

// watch records a change of the table. It is called inside Apply, with the mutex held.
func (d *Service) watch(c locking.Change) {
	if d.server != nil {
		d.server.Changed(c)
	}
	if c.OutdatesExtract() {
		d.copies.outdated, d.copies.locksChanged = true, d.copies.locksChanged || c.What != locking.SessionOpened
	}
	if !c.Claim.Delegation {
		d.eventLog.Changed(d.table, c, d.now())
	}
}

// machine adapts a Service to quorum.Machine.
type machine Service

var _ quorum.Machine = (*machine)(nil)

// Apply implements quorum.Machine.
func (m *machine) Apply(index uint64, command []byte) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	result := m.table.Apply(index, command)
	(*Service)(m).wake()
	return result
}

// Raise implements quorum.Machine.
func (m *machine) Raise(generation uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.table.Raise(generation)
	(*Service)(m).wake()
}

// Snapshot implements quorum.Machine.
func (m *machine) Snapshot() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.table.Snapshot()
}

// Restore implements quorum.Machine.
func (m *machine) Restore(snapshot []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if snapshot == nil {
		m.table, m.server, m.eventLog = locking.NewTable((*Service)(m).watch), nil, locking.EventLog{}
		return nil
	}
	return m.table.Restore(snapshot)
}

// dial opens a Raft stream to another voter.
func (d *Service) dial(ctx context.Context, peer quorum.NodeID) (io.ReadWriteCloser, error) {
	l := d.linkTo(nodeOf(peer))
	if l == nil || d.isRemoved(l.id) { // the link of a removed member is about to close
		return nil, fmt.Errorf("node %s: %w", peer, errNotConnected)
	}
	return l.open(ctx, Log)
}

var errNotConnected = errors.New("not connected")

// A LockEvent reports an event of one of this node's locks or delegations, for the audit log.
type LockEvent struct {
	locking.Holding
	What  NoteKind
	Given []locking.Scope // for NoteRecalled: the scopes being released
	Cause locking.Cause   // for NoteEnded; Closed means that this node is shutting down
	By    string          // for NoteEnded: who forced it, and why
}

// A NoteKind says what a LockEvent reports.
type NoteKind uint8

// The kinds of LockEvent.
const (
	NoteGranted  NoteKind = iota
	NoteRecalled          // another node asked for part of a delegation, or this node had too many
	NoteEnded
)

// note passes the event n to Config.Note, if that is set, for the audit log. It omits the claims that the node makes
// for its own purposes: see locking.Holding.ForUse.
func (d *Service) note(n LockEvent) {
	if d.c.Note != nil && !n.ForUse() {
		d.c.Note(n)
	}
}
