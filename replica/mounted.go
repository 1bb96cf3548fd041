package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"resonate/folder"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/watcher"
)

// A mount takes the lock of a path before it changes the path: see package fusefs. The replica finds the change on
// disk, like any program's, and publishes it under that same lock. A second request would queue behind the nodes that
// wait for the first lock.

// ErrHeld is what Hold ends with while another node holds the lock.
var ErrHeld = errors.New("another node holds the lock")

// ErrCutOff is what Hold returns if no majority can be reached and the change must not be made without a lock.
var ErrCutOff = errors.New("no majority of those who vote on locks can be reached")

// A Hold is the right to change some paths, with the newest version of them in the folder.
type Hold struct {
	r       *Replica
	scopes  []locking.Scope
	sure    bool           // it needs a real lock, unless this node is alone
	alone   bool           // the cluster has no other member
	grant   *locking.Grant // nil: no lock can be had, and changes are published without one
	barrier *barrier       // nil: all is here
	until   time.Time      // when it ends at the latest, once it was released
}

// holding is what the mount holds.
type holding struct {
	inMount atomic.Pointer[func(context.Context)] // see ShowIn; nil: there is no mount

	holdsMu    sync.Mutex
	holds      map[string][]*Hold // by each path that they are about
	trees      []*Hold            // those that are about all below
	locksAsked int                // requests of which the answer is not taken in yet
	atRest     bool               // see useNow

	ending    []*Hold // they end when their changes are published; only the loop uses this and endedLast
	endedLast time.Time
}

// released are the holds that are to end, from whichever goroutine.
type released struct {
	mu      sync.Mutex
	list    []*Hold
	more    chan struct{}
	gathers bool // more is told of later

	since   time.Time       // when the window began in which files are counted
	files   map[string]bool // changed since
	rushing bool            // there were many in the one before
}

// While a program changes many files at once, their changes gather and are published together. That takes a third less
// processor time, which the program needs.
const (
	rushRest  = 100 * time.Millisecond
	rushTime  = 100 * time.Millisecond
	rushFiles = 16 // in that time
)

// rushes counts a file that was changed, and tells whether many are. The caller holds the mutex.
func (q *released) rushes(path string, now time.Time) bool {
	if past := now.Sub(q.since); past > rushTime {
		q.rushing = len(q.files) > rushFiles && past < 2*rushTime
		q.since, q.files = now, make(map[string]bool)
	}
	q.files[path] = true
	return q.rushing || len(q.files) > rushFiles
}

// tell wakes EndHolds to end the released holds.
func (q *released) tell() {
	q.mu.Lock()
	q.gathers = false
	q.mu.Unlock()
	select {
	case q.more <- struct{}{}:
	default:
	}
}

const (
	holdStep    = 20 * time.Millisecond // between looks at whether locks are to be had
	publishMost = 5 * time.Second       // how long the end of a hold waits for its changes to be published
)

// holdOn returns the hold under which a path is changed; nil: there is none.
func (r *Replica) holdOn(path string) *Hold {
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	if of := r.holds[path]; len(of) > 0 {
		return of[0]
	}
	for _, h := range r.trees {
		if inScopes(h.scopes, path) {
			return h
		}
	}
	return nil
}

func (h *Hold) ready() bool { return h.barrier.passed() }

// Hold returns when this node has the lock of all scopes, which are sorted, and the newest versions in them. If no lock
// can be had, or the lock holder has gone away, it returns a Hold without a lock. It does not do so if sure is set, nor
// if the node is cut off and its Partition is ReadOnly.
func (r *Replica) Hold(ctx context.Context, scopes []locking.Scope, sure bool) (*Hold, error) {
	h := &Hold{r: r, scopes: scopes, sure: sure}
	if h.useNow() {
		return h, nil
	}
	for {
		var state reconcile.Locks
		var cutOff, had, here bool
		err := r.do(ctx, func() {
			state = r.lockState(time.Now())
			h.alone = r.locks == nil || !r.sharesLocks()
			cutOff = state == reconcile.LocksCutOff || sure && state == reconcile.NoLocks && !h.alone
			had = state == reconcile.LocksGranted && h.use()
			here = had && h.here()
			r.allowFastHolds(here)
		})
		switch {
		case err != nil:
			return nil, err
		case here:
			return h, nil
		case had:
			return h, h.arrived(ctx)
		case cutOff:
			return nil, ErrCutOff
		case state == reconcile.NoLocks:
			return h, nil
		case state == reconcile.LocksGranted:
			if had, err := h.ask(ctx); had {
				return h, h.arrived(ctx)
			} else if err != nil {
				return nil, err
			}
		}
		select {
		case <-time.After(holdStep):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// useNow is the fast form of use, for when neither a version nor a lock is on its way to this node. It does not ask the
// loop, which may be busy: a program that makes many files would wait for it each time.
func (h *Hold) useNow() bool {
	r := h.r
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	return r.atRest && r.ctx.Err() == nil && r.locks.Sure() && h.useAll()
}

// allowFastHolds enables useNow if a hold was just had. It stays enabled until a lock is requested or a version comes.
func (r *Replica) allowFastHolds(had bool) {
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	r.atRest = (had || r.atRest) && r.locksAsked+len(r.permits)+len(r.barriers)+r.paths.count(inbound) == 0
}

// countLockRequests adds n to the number of requests that wait for an answer. Even with 0, it makes the next hold ask
// the loop: the versions that a lock brings may soon be on their way.
func (r *Replica) countLockRequests(n int) {
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	r.locksAsked += n
	r.atRest = false
}

// use takes the lock under a delegation that this node has, and the newest version with it.
func (h *Hold) use() bool {
	r := h.r
	for _, s := range h.scopes {
		if slices.ContainsFunc(r.permits, func(p *permit) bool { return p.grant != nil && !p.ready() && p.granted(s) }) {
			return false // the newest version may not be here yet
		}
	}
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	h.barrier = r.pendingBarrier(h.scopes)
	return h.useAll()
}

// pendingBarrier returns the latest open barrier of a hold whose grant overlaps scopes. A hold that uses a lock before
// its newest versions are here must wait for them, too. The caller is the loop, and holds the mutex.
func (r *Replica) pendingBarrier(scopes []locking.Scope) (last *barrier) {
	if len(r.barriers) == 0 {
		return nil
	}
	for _, holds := range r.holds {
		for _, o := range holds {
			about := func(s locking.Scope) bool { return slices.ContainsFunc(grantedScopes(o.grant, o.scopes), s.Overlaps) }
			if !o.ready() && (last == nil || last.id < o.barrier.id) && slices.ContainsFunc(scopes, about) {
				last = o.barrier
			}
		}
	}
	return last
}

// useAll takes the delegations that cover the scopes, to publish changes under them. The caller holds the mutex, as for
// keepUnder.
func (h *Hold) useAll() bool {
	r := h.r
	var token merkle.Token
	for i, s := range h.scopes {
		t, ok := r.locks.Use(s)
		if !ok {
			r.endUses(h.scopes[:i])
			return false
		}
		token = higher(token, merkle.Token(t))
	}
	h.keepUnder(&locking.Grant{Token: locking.Token(token)})
	return true
}

// keep has changes published under g until the hold ends.
func (h *Hold) keep(g *locking.Grant) {
	r := h.r
	var about locking.Scope // this node may hear of the author only through other nodes
	if len(h.scopes) == 1 {
		about = h.scopes[0]
	}
	h.barrier = r.startBarrier(g, about)
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	h.keepUnder(g)
}

func (h *Hold) keepUnder(g *locking.Grant) {
	r := h.r
	h.grant = g
	if r.holds == nil {
		r.holds = make(map[string][]*Hold)
	}
	for _, s := range h.scopes {
		r.holds[s.Path] = append(r.holds[s.Path], h)
	}
	if h.scopes[0].Kind == locking.Tree {
		r.trees = append(r.trees, h)
	}
}

// drop ends what keep began.
func (h *Hold) drop() {
	r, same := h.r, func(o *Hold) bool { return o == h }
	r.endUses(h.scopes)
	r.holdsMu.Lock()
	r.trees = slices.DeleteFunc(r.trees, same)
	for _, s := range h.scopes {
		if r.holds[s.Path] = slices.DeleteFunc(r.holds[s.Path], same); len(r.holds[s.Path]) == 0 {
			delete(r.holds, s.Path)
		}
	}
	r.holdsMu.Unlock()
	for _, s := range h.scopes {
		r.resume(s.Path)
	}
}

// ask asks for the lock. It returns false and no error if the caller is to ask again, as when too many requests wait.
// If the leader or the lock holder has gone away, it returns true without a lock, unless the hold is to be sure.
func (h *Hold) ask(ctx context.Context) (had bool, err error) {
	if !h.sure && h.r.o.Partition != ReadOnly && h.r.leaderAbsent() {
		return true, nil
	}
	h.r.countLockRequests(1)
	defer h.r.countLockRequests(-1)
	told := make(chan desk.Asked, 1) // the latest word alone
	id, err := h.r.locks.Ask(h.scopes, locking.MaxWait, func(a desk.Asked) {
		select {
		case <-told:
		default:
		}
		told <- a
	})
	if err != nil {
		return false, err
	}
	waiting := &permit{scopes: h.scopes, since: time.Now()}
	tick := time.NewTicker(absentStep)
	defer tick.Stop()
	for {
		select {
		case a := <-told:
			waiting.block = a.Blocker
			if a.Over() {
				return h.had(a)
			}
		case <-tick.C:
		case <-ctx.Done():
			err := context.Cause(ctx)
			if errors.Is(err, context.DeadlineExceeded) {
				err = ErrHeld
			}
			return h.takeBack(id, told, err, false)
		}
		var away bool
		err := h.r.do(ctx, func() { away = !h.sure && h.r.awaitsAbsentNode(waiting, time.Now()) })
		if err != nil && ctx.Err() == nil {
			return false, err
		}
		if away {
			return h.takeBack(id, told, nil, true)
		}
	}
}

// takeBack cancels a request, whose lock may have been granted just now. With unlocked, the hold goes on without the
// lock.
func (h *Hold) takeBack(id locking.RequestID, told chan desk.Asked, err error, unlocked bool) (bool, error) {
	if h.r.locks.Cancel(id) {
		return unlocked, err
	}
	for a := range told {
		if a.Over() {
			return h.had(a)
		}
	}
	return false, err
}

// had takes in the last word about a request.
func (h *Hold) had(a desk.Asked) (bool, error) {
	if a.Grant == nil {
		return false, nil // asked for anew: the table may have changed hands
	}
	return true, h.r.do(context.Background(), func() { h.keep(a.Grant) })
}

// covers tells whether path begins with a path of the hold: a journal belongs to the file that it is named after.
func (h *Hold) covers(path string) bool {
	return slices.ContainsFunc(h.scopes, func(s locking.Scope) bool { return strings.HasPrefix(path, s.Path) })
}

// here tells whether the newest version is in the folder.
func (h *Hold) here() bool {
	h.r.hurry(h.covers)
	return h.ready() && !h.awaitsVersion()
}

// awaitsVersion tells whether a version of a path of the hold is on its way in, and comes by itself.
func (h *Hold) awaitsVersion() bool {
	return h.r.paths.any(inbound, func(path string) bool { return h.r.at(path).standsFor(h.covers) && h.r.comesNow(path) })
}

// arrived returns when the newest version is here. A version that cannot come now is met later, as a conflict.
func (h *Hold) arrived(ctx context.Context) error {
	err := h.r.await(ctx, h.here)
	if err == nil {
		return nil
	}
	h.End()
	if errors.Is(err, context.DeadlineExceeded) {
		return ErrHeld
	}
	return err
}

// Valid tells whether the lock is still held.
func (h *Hold) Valid() bool {
	return h.grant == nil || !slices.ContainsFunc(h.scopes, func(s locking.Scope) bool { return !h.r.locks.Check(s, h.grant.Token) })
}

// Sure tells whether nobody else may have the lock.
func (h *Hold) Sure() bool { return h.grant != nil || h.alone }

// End releases the lock once all changes made under it are published. It does not wait for that.
func (h *Hold) End() {
	if h.grant == nil {
		return
	}
	q := &h.r.released
	q.mu.Lock()
	q.list = append(q.list, h)
	later := q.rushes(h.scopes[0].Path, time.Now()) && !h.sure // another node may wait for what a program has locked
	gathers := q.gathers
	q.gathers = gathers || later
	q.mu.Unlock()
	if !later {
		q.tell()
	} else if !gathers {
		h.r.watcher.Gather(rushRest)
		time.AfterFunc(rushRest, q.tell)
	}
}

// EndHolds ends the released holds, until ctx ends.
func (r *Replica) EndHolds(ctx context.Context) {
	for {
		r.released.mu.Lock()
		fresh := r.released.list
		r.released.list = nil
		r.released.mu.Unlock()
		if len(fresh) > 0 {
			short, cancel := context.WithTimeout(ctx, publishMost)
			// If this fails, as on a full disk, the locks end before the changes are known. These then meet other
			// versions as in any conflict.
			_ = r.flushWatcher(short)
			cancel()
			for _, h := range fresh {
				h.until = time.Now().Add(publishMost)
			}
			if r.do(ctx, func() { r.ending = append(r.ending, fresh...) }) != nil {
				return // the loop has ended, or is about to
			}
		}
		select {
		case <-r.released.more:
		case <-ctx.Done():
			return
		}
	}
}

// fewChanges are looked through after each turn of the loop, more of them at intervals.
const fewChanges = 100

// endPublished ends the holds whose changes are all published. A change that is held back delays the end only until
// Hold.until.
func (r *Replica) endPublished(now time.Time) {
	r.allowFastHolds(false)
	if len(r.ending) == 0 || r.paths.count(changedHere)+r.paths.count(beingRead) > fewChanges && now.Sub(r.endedLast) < awaitStep {
		return
	}
	r.endedLast = now
	under := append(r.paths.sorted(beingRead), r.paths.sorted(changedHere)...)
	slices.Sort(under)
	r.ending = slices.DeleteFunc(r.ending, func(h *Hold) bool {
		waits := slices.ContainsFunc(h.scopes, func(s locking.Scope) bool {
			i, _ := slices.BinarySearch(under, s.Path)
			return i < len(under) && strings.HasPrefix(under[i], s.Path)
		})
		if waits && now.Before(h.until) {
			return false
		}
		h.drop()
		r.wakeIn(0)
		return true
	})
	r.wakeIn(awaitStep)
}

// Wrote has the loop look at a file that a mount has closed. The watcher reports it, too, but waits first, because it
// saw the writes.
func (r *Replica) Wrote(path string) {
	r.released.mu.Lock()
	many := r.released.rushes(path, time.Now())
	r.released.mu.Unlock()
	if many {
		return // the watcher tells of all at once
	}
	select {
	case r.calls <- func() { r.observe(watcher.Batch{Paths: []string{path}}) }:
	default: // there is enough to do until the watcher tells
	}
}

// Reach says how far what was written is to have come before fsync returns.
type Reach int

const (
	ReachPeer  Reach = iota // a peer has it, if one is connected
	ReachLocal              // it is on this disk
	ReachMost               // more than half of the nodes that vote on locks have it
)

// AwaitReach returns when what stands at a path has come as far as asked.
func (r *Replica) AwaitReach(ctx context.Context, path string, reach Reach) error {
	if reach == ReachLocal {
		return nil
	}
	// The watcher would wait before it reports the file.
	look := func() { r.observe(watcher.Batch{Paths: []string{path}}) }
	if err := r.do(ctx, look); err != nil {
		return err
	}
	return r.await(ctx, func() bool {
		switch {
		case r.at(path).is(unpublished):
			return false
		case reach == ReachMost:
			return r.sharesLocks() && r.mostHave(path, nil)
		}
		// Lazy peers may know only the name.
		takers := slices.DeleteFunc(slices.Collect(maps.Values(r.peers)), func(p *peer) bool { return r.lazy[p.id] })
		return len(takers) == 0 || slices.ContainsFunc(takers, func(p *peer) bool {
			return !p.deaf && r.has(p, &waiter{path: path}, folder.Below(path))
		})
	})
}

// ShowIn makes Wait call settle, which returns when the mount shows all that is in the folder.
func (r *Replica) ShowIn(settle func(context.Context)) { r.inMount.Store(&settle) }

// flushWatcher returns when all that was changed so far is known to the loop.
func (r *Replica) flushWatcher(ctx context.Context) error {
	var w *watcher.Watcher
	if err := r.do(ctx, func() { w = r.watcher }); err != nil { // it is there once the loop runs
		return err
	}
	return w.Flush(ctx)
}
