package mountlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/mount/fence"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// This file acquires a hold: it gets the lock, or decides to go without one, and then waits for the newest versions.
// The package comment in mountlock.go describes the whole life of a hold.

// ErrHeld is the error of Acquire while another node holds the lock.
var ErrHeld = errors.New("another node holds the lock")

// ErrCutOff is the error of Acquire if no majority is reachable, and the change must not be made without a lock.
var ErrCutOff = errors.New("no majority of the voters is reachable")

// ErrArriving is the error of Acquire if a peer's version is still being transferred when the time Options.Brief is up.
var ErrArriving = errors.New("the newest version is still being transferred")

// Arrivals is the part of a Host for files that are still arriving.
type Arrivals interface {
	// Adopt records the files that are being transferred, and for which covers returns true, as synced but not
	// downloaded, where it can. They can then be renamed or removed without their content.
	Adopt(covers func(string) bool)
	// LacksOnlyContent reports whether the newest version of a path is in the tree, and is not downloaded.
	LacksOnlyContent(path string) bool
	// Removable reports whether the version that is on its way to a path can be deleted before it has arrived.
	Removable(path string) bool
	// Announced finds the large files that peers are still hashing, and for which covers returns true. It returns a
	// function that reports whether those have since been announced, or nil if there are none.
	Announced(covers func(string) bool) func() bool
}

// A PathLock, or hold, is the right to change some paths whose newest versions are in the folder.
type PathLock struct {
	m      *Manager
	o      Options
	path   string // of the first scope that was asked for
	scopes []locking.Scope
	// alone says that no other node has to be kept out: the cluster has no other member, or all paths are ignored.
	alone   bool
	grant   *locking.Grant    // nil: locks are unavailable, and changes are published without one
	tokens  []locking.Token   // of the locks that this node had before, if the hold uses several
	barrier *barriers.Barrier // nil: the newest versions are here
	// until is set at the release. After that time, changes that are still unpublished no longer keep the lock.
	until time.Time

	claim locking.RequestID // the shared claim in the lock table; zero: the hold is exclusive
	// owner is the user and the program that the shared claim names.
	owner string

	madeWay bool              // its request has moved to the end of the queue: see makeWayAfter
	blocker locking.RequestID // the claim that its request last waited for
	// advanced is when the wait for the lock last made progress, which restarts the timeout Options.Wait.
	advanced time.Time

	// reserved has the locks on the new names of a locked file that was renamed (ReserveNewNames). m.mu guards it.
	reserved map[locking.Scope]locking.Token

	dropped atomic.Bool // it has ended, though a program may still rely on it
	// section records the paths that a program has changed while it has the file locked. It is nil if there are none.
	section atomic.Pointer[fence.Section]
	// delivery is the state of the wait, before the release, until peers have the changes under a program's lock.
	delivery      deliveryWait
	reacquisition reacquireState
}

// Options are the options of a request for a PathLock.
type Options struct {
	Guaranteed bool          // for a program's lock, which needs a majority unless this node is alone
	Shared     bool          // with Guaranteed: without a majority it is granted on this node alone
	Linked     bool          // the other hard links of the file are held, too
	Dir        bool          // the paths are directories
	Wait       time.Duration // how long to wait while another node uses the lock; 0: until the context ends
	Owner      fmt.Stringer  // with Shared: the program, which may join the shared lock of another node; nil: it does not

	Entry bool // the newest versions have to be in the tree, and need not be downloaded
	// Removes, together with Entry, says that the paths will be deleted. It is then enough that their newest versions
	// are announced.
	Removes bool
	Shallow bool          // the versions below the paths are not needed
	Brief   time.Duration // how long to wait for a version that is on its way; 0: while bytes flow

	// resolves marks the request that takes a program's lost lock again, to decide what becomes of its changes
	// (lost.go). It waits for no download.
	resolves bool
	command  bool // it is for a command, and waits for no version: see command.go
}

const (
	pollInterval   = 20 * time.Millisecond // the interval at which Acquire checks whether locks are available
	publishTimeout = 5 * time.Second       // how long a release waits for unpublished changes
)

// lockAt returns the mount's lock under which a path is changed; nil: there is none.
func (m *Manager) lockAt(path string) *PathLock {
	m.mu.Lock()
	defer m.mu.Unlock()
	if of := m.byPath[path]; len(of) > 0 {
		return of[0]
	}
	for _, h := range m.trees {
		if InScopes(h.scopes, path) {
			return h
		}
	}
	return nil
}

func (h *PathLock) ready() bool { return h.barrier.Passed() }

// Acquire returns when this node has the lock of all scopes, which must be sorted, and the newest versions in them. If
// locks are unavailable, or the lock holder is absent, it returns a hold without a lock where o and Config.ReadOnly
// allow that.
func (m *Manager) Acquire(ctx context.Context, scopes []locking.Scope, o Options) (*PathLock, error) {
	h := &PathLock{m: m, o: o, path: scopes[0].Path, scopes: scopes}
	// Usually this node has a delegation and no version is arriving, so useNow grants the hold at once.
	if !o.resolves && (h.dropIgnored() || !o.Linked && h.useNow()) {
		return h, nil
	}
	for begun, first := time.Now(), true; ; first = false {
		// Each round looks at the state once, on the loop. The first two results below occur only in the first round.
		// They put off the lock request, and a new round follows the wait.
		//
		//   - renamed: the file may just have been renamed. Wait for the watcher, to learn its old name.
		//   - announced: if not nil, a peer is hashing a large file at these paths. Wait until it returns true.
		//   - had: no further request is needed. The hold uses a delegation or a check-out of this node, or ask has
		//     got the lock, or has decided to go without one.
		//   - here: the hold needed no request, and the newest versions are in the folder too, so nothing is awaited.
		var state reconcile.Locks
		var had, here, renamed bool
		var announced func() bool
		err := m.Loop.Do(ctx, func() {
			if renamed = first && h.mayBeRenamed(); renamed {
				return
			}
			// A peer may be reading a large file here, and ask for its lock only afterwards. Let it go first, or this
			// change would apply to the version before.
			if first && !o.Guaranteed && !o.resolves && !o.command {
				if announced = m.Host.Announced(h.covers); announced != nil {
					return
				}
			}
			state = m.PublishLocks.State(time.Now())
			h.alone = m.Locks == nil || !m.Host.SharesLocks()
			h.addOtherNames()
			if state == reconcile.LocksGranted {
				had = h.use()
			} else {
				had = h.useCheckOut()
			}
			here = had && h.isCurrent()
			m.allowFastHolds(here)
		})
		if err == nil && renamed {
			h.awaitRename(ctx)
			begun = time.Now()
			continue
		}
		if err == nil && announced != nil {
			if err = h.awaitArrival(ctx, announced, func() bool { return true }); err == nil {
				begun = time.Now()
				continue
			}
		}
		if err == nil && !had && state == reconcile.LocksGranted {
			had, err = h.ask(ctx, begun)
		}
		switch cutOff := state == reconcile.LocksCutOff; {
		case err != nil:
			return nil, err
		case here:
			return h, nil
		case had:
			return h, h.awaitCurrent(ctx)
		case cutOff && !o.Shared, state == reconcile.NoLocks && !h.alone && o.Guaranteed && !o.Shared:
			return nil, ErrCutOff
		case cutOff, state == reconcile.NoLocks:
			return h, h.awaitCurrent(ctx)
		}
		if state == reconcile.LocksSoon {
			timers.ResetIdle(ctx)
		}
		if err := timers.Sleep(ctx, pollInterval); err != nil {
			return nil, err
		}
	}
}

// mayBeRenamed reports whether a program locks a path that has no record yet. The file may just have been renamed in
// the plain folder, and another node may have locked it under its old name.
func (h *PathLock) mayBeRenamed() bool {
	return h.o.Guaranteed && !h.o.resolves && h.m.Catalog.CurrentDisk(h.path).Kind == 0
}

// awaitRename waits up to a second for the watcher's pending events, which may include a rename of the file.
func (h *PathLock) awaitRename(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = h.m.Events.Flush(ctx) // without all events, the lock covers the names that are known
}

// addOtherNames extends the hold of a file to the names that other nodes may know it by: its hard links, and its name
// before an unpublished rename.
func (h *PathLock) addOtherNames() {
	m := h.m
	if !h.o.Linked && !h.o.Guaranteed || h.scopes[0].Kind != locking.OnePath {
		return
	}
	scopes := slices.Clone(h.scopes)
	for _, name := range m.Host.OtherNames(h.path, h.o.Linked) {
		scopes = append(scopes, onePath(name))
	}
	slices.SortFunc(scopes, locking.Scope.Compare)
	if scopes = slices.Compact(scopes); !publishlock.TooMany(scopes) {
		h.scopes = scopes
	}
}

// covers reports whether the hold waits for the versions of path, which is so at and below its own paths. A program's
// lock also covers all names that begin with the locked one, because journals are named after their database.
func (h *PathLock) covers(path string) bool {
	return slices.ContainsFunc(h.scopes, func(s locking.Scope) bool {
		rest, ok := strings.CutPrefix(path, s.Path)
		return ok && (h.o.Guaranteed || rest == "" || rest[0] == '/' && !h.o.Shallow)
	})
}

// needs reports whether the hold has to wait for the content of path. It does at the paths that it covers, except for
// files that it can rename or remove without their content (Options.Entry and Options.Removes).
func (h *PathLock) needs(path string) bool {
	if !h.covers(path) || h.o.Entry && h.m.Host.LacksOnlyContent(path) {
		return false
	}
	return !h.o.Removes || !h.m.Host.Removable(path)
}

// skipsRelays reports whether peers may answer the hold's barrier without finishing their own downloads of its path.
// That is so if this node already knows of the version, and needs no content.
func (h *PathLock) skipsRelays() bool {
	return h.o.Entry && (h.m.Host.Expects(h.covers) || h.m.Host.LacksOnlyContent(h.path))
}

// isCurrent reports whether all versions that the hold needs are in the folder. It also has the missing ones fetched
// first.
func (h *PathLock) isCurrent() bool {
	if h.o.resolves || h.o.command {
		return h.o.command || h.ready()
	}
	if h.o.Entry && h.ready() {
		h.m.Host.Adopt(h.covers)
	}
	if !h.o.Entry || h.ready() { // before Adopt, that could start a download that a metered connection has postponed
		h.m.Host.Prioritize(h.needs)
	}
	// If the last holder has gone without releasing the lock, nothing says which files it has changed. So a program's
	// lock then waits some seconds for all.
	all := h.o.Guaranteed && h.barrier.FencedWithin(2*barriers.AnswerTime)
	return h.ready() && !h.m.blocks(h) && !h.m.Host.Expects(h.needs) &&
		(h.grant == nil || !h.m.Host.AwaitsVersion(h.needs, h.o.Guaranteed, all))
}

// awaitCurrent waits until the versions that the hold needs are in the folder, and ends the hold if that fails. It does
// not wait for a version that no peer can supply now, which becomes a conflict later.
func (h *PathLock) awaitCurrent(ctx context.Context) error {
	err := h.awaitArrival(ctx, h.isCurrent, func() bool {
		return h.m.Host.AwaitsVersion(h.needs, false, false) || h.m.Host.Expects(h.needs)
	})
	if err != nil {
		h.End()
	}
	return err
}

// awaitArrival waits until done returns true. While underWay returns true, the idle timeout of ctx is reset, and
// Options.Brief limits the wait with ErrArriving. A timeout gives ErrHeld.
func (h *PathLock) awaitArrival(ctx context.Context, done, underWay func() bool) error {
	var w deliveryWait
	begun, late := time.Now(), false
	err := h.m.Loop.Await(ctx, func() bool {
		if done() {
			return true
		}
		arrives := underWay()
		if w.probe(h.m, time.Now()); arrives || !h.ready() {
			timers.ResetIdle(ctx)
		}
		late = arrives && h.o.Brief > 0 && time.Since(begun) >= h.o.Brief
		return late
	})
	if err == nil && late {
		return ErrArriving
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return ErrHeld
	}
	return err
}

// Valid reports whether the lock is still held.
func (h *PathLock) Valid() bool {
	s := h.section.Load()
	return h.hasLock() && h.reacquisition.since.Load() == nil && (s == nil || h.m.fences.State(s) == fence.Held)
}

// hasLock reports whether the lock table's claims for h, or an offline lock (resonate lock -offline), are still in
// force. It is true for a hold that has gone ahead without a lock, which has nothing to lose.
func (h *PathLock) hasLock() bool {
	return h.grant == nil || !h.dropped.Load() && (h.hasClaims() || h.isCheckedOut())
}

// hasClaims reports whether the lock table's claims under which h was granted are valid.
func (h *PathLock) hasClaims() bool {
	return !slices.ContainsFunc(h.scopes, func(s locking.Scope) bool { return !h.check(s) })
}

// check reports whether one of the hold's locks is still held, and covers s.
func (h *PathLock) check(s locking.Scope) bool {
	holds := func(t locking.Token) bool { return h.m.Locks.Check(s, t) }
	return holds(h.token()) || slices.ContainsFunc(h.tokens, holds)
}

// Guaranteed reports whether no other node can have the lock.
func (h *PathLock) Guaranteed() bool { return h.grant != nil || h.alone }

// errUnlocked ends the wait of a change in the mount that continues without the cluster's lock.
var errUnlocked = errors.New("the lock is not needed")

// ask gets the locks of the hold's scopes. It borrows those that local programs have locked, and requests the others
// from the lock table. It returns false and no error if the caller is to ask again, as when too many requests wait. If
// the leader or the lock holder has gone away, it returns true without a lock, unless the hold has Options.Guaranteed,
// or Config.ReadOnly is set.
func (h *PathLock) ask(ctx context.Context, begun time.Time) (had bool, err error) {
	if !h.o.Guaranteed && !h.m.ReadOnly && h.m.PublishLocks.LeaderAbsent() {
		return true, nil
	}
	borrowed, others := h.borrowAll()
	if len(others) > 0 {
		err = h.await(ctx, others, begun)
	}
	if h.grant == nil {
		h.m.PublishLocks.EndUses(borrowed)
	}
	switch {
	case err == errUnlocked:
		return true, nil
	case errors.Is(err, context.DeadlineExceeded):
		return false, ErrHeld
	}
	return h.grant != nil, err // without a grant the caller asks again: there may be a new leader
}

// await requests the lock of scopes from the lock table, and waits for the grant, which it stores in h. If it returns
// nil and h has no grant, the caller is to ask again.
func (h *PathLock) await(ctx context.Context, scopes []locking.Scope, begun time.Time) error {
	var blocker *locking.Claim
	asked := time.Now()
	r := publishlock.Request{Scopes: scopes, Keep: func(_ locking.RequestID, g *locking.Grant) { h.keep(g) }}
	if h.m.sharesAny(scopes) && !h.o.Shared || !h.o.Guaranteed && h.m.locksAny(scopes) {
		r.Claim = locking.Upgrade(scopes)
	}
	r.Judge = func(b *locking.Claim, absent bool) error {
		if blocker = b; h.advances(b) {
			h.blocker, h.advanced = b.Request, time.Now()
			timers.ResetIdle(ctx)
		}
		if h.o.Guaranteed && h.m.lacksMajority() {
			return errAgain // Acquire decides what is possible without one
		}
		if (h.o.Guaranteed || h.m.ReadOnly && h.m.locksAny(wholeFolder)) && h.m.awaitsLeader() {
			h.advanced = time.Now()
			timers.ResetIdle(ctx)
			return nil
		}
		if err := h.checkWait(b, absent, begun); err != nil || absent && !h.joins(b) {
			return err
		}
		return h.checkRequest(r.Claim, b, time.Since(asked))
	}
	err := h.m.PublishLocks.Await(ctx, r)
	if err == errJoin {
		h.owner = h.o.Owner.String()
		r.Claim = locking.SharedByProgram(scopes, locking.StampOwner(time.Now(), h.owner))
		r.Keep = func(id locking.RequestID, g *locking.Grant) { h.claim = id; h.keep(g) }
		err = h.m.PublishLocks.Await(ctx, r)
	}
	switch {
	case err == errAgain:
		h.madeWay = true
		return nil
	case errors.Is(err, lockservice.ErrDeadlock):
		return ErrDeadlock
	case !h.o.Guaranteed && (errors.Is(err, ErrHeld) || errors.Is(err, context.DeadlineExceeded)):
		h.m.PublishLocks.LogBusy(h.path, blocker)
	}
	return err
}

// queuedTimeout is how long a rename waits behind another node's queued request. A delegation would have been recalled
// by then.
const queuedTimeout = 300 * time.Millisecond

// checkWait decides whether a hold that is blocked by the claim b keeps waiting. It returns errUnlocked if the change
// should go ahead without a lock, and ErrHeld after Options.Wait. That timeout applies only while another node is known
// to use the lock, because detecting an absent node takes longer.
func (h *PathLock) checkWait(b *locking.Claim, absent bool, begun time.Time) error {
	m, now := h.m, time.Now()
	if h.o.command {
		return checkCommandWait(h.scopes, b, absent, now.Sub(begun))
	}
	if absent && !h.o.Guaranteed {
		return errUnlocked
	}
	if renames := len(h.scopes) > 1 && !h.o.Guaranteed && !h.o.Linked; renames && now.Sub(begun) >= queuedTimeout && publishlock.WaitsForOwn(m.Locks, b) {
		return errUnlocked // the rename goes ahead, and is published like one made outside the mount
	}
	busy := !h.o.Guaranteed && m.ReadOnly
	if b != nil && m.Locks.Unheard() <= barriers.ProbeAfter {
		holder := m.Sessions.Peers()[merkle.NodeID(b.Session.Node)]
		busy = h.o.Guaranteed || answers(holder) || b.Explicit() || b.Firm() && holder == nil && !absent || m.ReadOnly
	}
	if !busy || h.o.Wait == 0 || now.Sub(begun) < h.o.Wait || now.Sub(h.advanced) < h.o.Wait {
		return nil
	}
	return ErrHeld
}
