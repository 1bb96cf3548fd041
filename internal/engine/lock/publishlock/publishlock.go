// Package publishlock gets the locks that a node needs before it publishes its changes.
//
// Usually that costs nothing, because an earlier delegation covers the path. Otherwise the changes wait, and one
// lockRequest asks for all their locks (request.go). A request goes through these states:
//
//  1. It is sent, and may be queued behind another node's claim, its blocker.
//  2. It is granted, and waits for a barrier, by which the peers announce their newest versions in its scope.
//  3. It is ready. The replica rebases and publishes the changes, and the lock is released.
//
// A change that has not seen one of those versions conflicts with it as any two versions do, and has the higher token.
// If locks are unavailable, as without a majority, the node publishes without a token, unless Options.ReadOnly is set.
//
// A lock may also be borrowed from a nearby node (loans.go), or be waived because its holder is absent
// (absentholder.go). A request may wait for the end of another user's explicit lock (parked.go), or of a program's lock
// (programs.go). The mount requests its locks before it changes anything (await.go).
package publishlock

import (
	"log/slog"
	"sync/atomic"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/engine/state/problems"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// A Host is what a Manager needs of its replica.
type Host interface {
	pathview.Source
	// SharesLocks reports whether the cluster has another member, which locks must keep out.
	SharesLocks() bool
	// Requested is called when a lock is requested.
	Requested()
	// Granted is called with each lock that is granted, and returns the barrier that brings the newest versions, or
	// nil.
	Granted(g *locking.Grant) *barriers.Barrier
	// Resume makes the replica decide the next step of a path again.
	Resume(path string)
	// Busy reports whether the file at path is changing, under this name or another.
	Busy(path string) bool
	// Rebasing returns the covered paths whose changes are being rebased, or wait for one that is.
	Rebasing(covers func(path string) bool) []string
	// Waive lets the covered changes be published without a lock.
	Waive(covers func(path string) bool)
	// UndoMove reverts a rename, if the lock b of another node covers any part of what was renamed.
	UndoMove(from, to string, b *locking.Claim)
	// UndoRenames reverts the renames that the lock b forbids, and that are being published as separate deletions and
	// creations, with a deletion among paths. It reports whether there was one.
	UndoRenames(paths map[string]bool, b *locking.Claim) bool
	// Refuse handles the changes of those paths that b, another node's explicit lock, blocks. It returns the paths that
	// are to wait for the end of b. touched is true if a change no longer needs its lock. undecided is true if one has
	// to wait for a message of the holder.
	Refuse(paths map[string]bool, b *locking.Claim) (fresh []string, touched, undecided bool)
	// EqualsAnnounced reports whether the local change of path has the same content as the newest version that a peer
	// has announced for it.
	EqualsAnnounced(path string) bool
	// BlocksAnnounced reports whether path is a new local file that can become a conflict copy, and a peer's version of
	// the path waits for it.
	BlocksAnnounced(path string) bool
	// HasSource reports whether a connected peer can supply the files under the lock b, so that changes to them can be
	// undone.
	HasSource(b *locking.Claim) bool
}

// Options are the dependencies and settings of a Manager.
type Options struct {
	Self     merkle.NodeID
	Started  time.Time // of the node
	ReadOnly bool      // without a majority, changes wait rather than being published without a lock
	Site     string    // nodes with the same site lend locks to each other; "": none
	TwoWay   bool      // the node both sends and receives changes
	Catalog  *catalog.Catalog
	Barriers *barriers.Set
	Loop     *loop.Loop
	Sessions *session.Manager
	Problems *problems.Set
	Host     Host
	Log      *slog.Logger
}

// A Manager has the lock requests of one replica, and the locks that it has lent to nearby nodes. It belongs to the
// replica's loop, except where a method says otherwise.
type Manager struct {
	Locks *lockservice.Service // nil: no change needs a lock. It may be set until the loop runs

	o                Options
	requests         []*lockRequest
	lastState        reconcile.Locks              // the last result of State
	unavailableSince time.Time                    // since when locks are unavailable; zero: they work
	skipLocksUntil   time.Time                    // until then changes need no locks, because no node has answered
	asked            time.Time                    // when a lock was last requested
	denied           bool                         // the last request was refused
	streak           int                          // how many requests have followed each other closely
	away             map[locking.NodeID]time.Time // holders that do not answer: since when changes have waited

	narrowUntil time.Time                     // until then, requests avoid whole trees
	busy        atomic.Pointer[locking.Claim] // the last blocking lock that LogBusy was called with

	lent      []*lentPaths
	lastLoan  uint64 // the ID of this node's last request to borrow a lock
	loneLoans int    // how often in a row it has borrowed locks for paths that no other node has changed
}

// New returns a Manager that needs no locks until Locks is set.
func New(o Options) *Manager { return &Manager{o: o, away: make(map[locking.NodeID]time.Time)} }

func onePath(path string) locking.Scope { return locking.Scope{Kind: locking.OnePath, Path: path} }

// Times and limits of lock requests.
const (
	// lockTimeout is how long to wait for a leader of the lock table. An election is over by then, even on a busy
	// machine.
	lockTimeout = 5 * time.Second
	// connectTimeout is how long to wait for members after the start. One may have a lock on a file that was changed
	// meanwhile.
	connectTimeout = 2 * time.Second
	lockGather     = 20 * time.Millisecond // the pause between requests; it doubles for each unanswered one
	maxGather      = 5                     // how often lockGather is doubled at most
	// requestRetryAfter is when a queued request is sent again, because another lock may be blocking it by now.
	requestRetryAfter = 5 * time.Second
	maxRequests       = 16   // requests under way
	maxLockPaths      = 1000 // in one request: beyond that, the tree around them is asked for
	// After maxStreak requests that are less than streakEnds apart, the node asks for the whole tree around the paths.
	maxStreak  = 4
	streakEnds = 500 * time.Millisecond
	// After shrinkAfter, a blocked request no longer delays new requests, and a granted lock is narrowed to the paths
	// that are still being rebased.
	shrinkAfter = 100 * time.Millisecond
)

// State returns whether changes need locks now, and whether locks are available. It keeps the result for LastState.
func (pm *Manager) State(now time.Time) (state reconcile.Locks) {
	defer func() { pm.lastState = state }()
	switch {
	case pm.Locks == nil, !pm.o.Host.SharesLocks():
		return reconcile.NoLocks
	case pm.Locks.Guaranteed() && !pm.skipLocksUntil.After(now):
		pm.unavailableSince = time.Time{}
		return reconcile.LocksGranted
	case pm.unavailableSince.IsZero():
		pm.unavailableSince = now
	}
	alone := len(pm.o.Sessions.Peers()) == 0 && now.Sub(pm.o.Started) > connectTimeout
	// No peer would hear of a change now, or no node grants locks.
	over := alone || pm.LeaderAbsent() || now.Sub(pm.unavailableSince) >= lockTimeout || pm.skipLocksUntil.After(now)
	switch {
	case over && pm.o.ReadOnly:
		pm.o.Loop.WakeIn(time.Second)
		return reconcile.LocksCutOff
	case over:
		return reconcile.NoLocks
	}
	pm.o.Loop.WakeIn(50 * time.Millisecond)
	return reconcile.LocksSoon
}

// Warning returns the status text that says that locks are unavailable, and what follows. It is "" if locks work.
func (pm *Manager) Warning() string {
	if pm.Locks == nil || !pm.o.Host.SharesLocks() || pm.Locks.Guaranteed() {
		return ""
	}
	text := "unavailable: too few of the machines that grant them are connected; "
	if pm.o.ReadOnly {
		return text + "local changes wait"
	}
	return text + "changes still sync, without locks"
}

// EndUses tells the lock service that the changes under these scopes are published. Any goroutine may call it.
func (pm *Manager) EndUses(uses []locking.Scope) {
	if len(uses) > 0 {
		pm.Locks.EndUse(uses...)
	}
}
