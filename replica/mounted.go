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

	"resonate/locking"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/fence"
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
	o       HoldOptions
	path    string // of the first scope that was asked for
	scopes  []locking.Scope
	sure    bool           // it needs a real lock, unless this node is alone
	alone   bool           // the cluster has no other member
	grant   *locking.Grant // nil: no lock can be had, and changes are published without one
	barrier *barrier       // nil: all is here
	until   time.Time      // when it ends at the latest, once it was released

	lost     atomic.Bool                   // it was dropped while a program still relied on it
	section  atomic.Pointer[fence.Section] // of the program that has locked the file; nil: it has changed nothing
	delivery deliveryWait                  // for the changes in section
}

// HoldOptions say how a Hold is asked for.
type HoldOptions struct {
	Sure   bool          // it is for a program's lock: without a majority there is none, unless this node is alone
	Shared bool          // with Sure: without a majority it is granted all the same, and is not sure
	Linked bool          // the other hard links of the file are held, too
	Wait   time.Duration // how long to wait while another node uses the lock; 0: until the context ends

	resolves bool // it is for a lost section, and waits for no version
}

// holding is what the mount holds.
type holding struct {
	inMount atomic.Pointer[func(context.Context)] // see ShowIn; nil: there is no mount
	editor  atomic.Pointer[Editor]                // see EditIn

	holdsMu    sync.Mutex
	holds      map[string][]*Hold // by each path that they are about
	trees      []*Hold            // those that are about all below
	programs   []*Hold            // those of the locks that programs have now
	locksAsked int                // requests of which the answer is not taken in yet
	atRest     bool               // see useNow

	ending    []*Hold // they end when their changes are published; only the loop uses this and what follows
	endedLast time.Time
	arrivals  map[arrival]string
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
	return r.HoldWith(ctx, scopes, HoldOptions{Sure: sure})
}

// HoldWith is Hold with more options.
func (r *Replica) HoldWith(ctx context.Context, scopes []locking.Scope, o HoldOptions) (*Hold, error) {
	h, err := r.awaitHold(ctx, scopes, o)
	if err == nil && o.Sure && !o.resolves && h.grant != nil {
		r.holdsMu.Lock()
		defer r.holdsMu.Unlock()
		r.programs = append(r.programs, h)
	}
	return h, err
}

func (r *Replica) awaitHold(ctx context.Context, scopes []locking.Scope, o HoldOptions) (*Hold, error) {
	h := &Hold{r: r, o: o, path: scopes[0].Path, scopes: scopes, sure: o.Sure}
	if !o.Linked && !o.resolves && h.useNow() {
		return h, nil
	}
	for begun := time.Now(); ; {
		var state reconcile.Locks
		var had, here bool
		err := r.do(ctx, func() {
			state = r.lockState(time.Now())
			h.alone = r.locks == nil || !r.sharesLocks()
			h.addOtherNames()
			had = state == reconcile.LocksGranted && h.use()
			here = had && h.here()
			r.allowFastHolds(here)
		})
		if err == nil && !had && state == reconcile.LocksGranted {
			had, err = h.ask(ctx, begun)
		}
		switch cutOff := state == reconcile.LocksCutOff; {
		case err != nil:
			return nil, err
		case here:
			return h, nil
		case had:
			return h, h.arrived(ctx)
		case cutOff && !o.Shared, state == reconcile.NoLocks && !h.alone && o.Sure && !o.Shared:
			return nil, ErrCutOff
		case cutOff, state == reconcile.NoLocks:
			return h, h.arrived(ctx)
		}
		select {
		case <-time.After(holdStep):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// addOtherNames has the hold of a file cover the names that other nodes may know it by: its hard links, and the name
// that it had before a rename that is not published yet.
func (h *Hold) addOtherNames() {
	r := h.r
	if !h.o.Linked && !h.sure || h.scopes[0].Kind != locking.OnePath {
		return
	}
	var names []string
	if e := r.tree.Get(h.path); e.Live() && h.o.Linked {
		names = slices.Collect(maps.Keys(r.linked[e.Link]))
	}
	if len(r.missingInodes) > 0 && r.diskAt(h.path).Kind == 0 {
		if former, ok := r.missingInodes[r.diskNow(h.path).Inode]; ok && r.at(former).is(changedHere) {
			names = append(names, former)
		}
	}
	scopes := slices.Clone(h.scopes)
	for _, name := range names {
		scopes = append(scopes, onePath(name))
	}
	slices.SortFunc(scopes, locking.Scope.Compare)
	if scopes = slices.Compact(scopes); !tooMany(scopes) {
		h.scopes = scopes
	}
}

// useNow is the fast form of use, for when neither a version nor a lock is on its way to this node. It does not ask the
// loop, which may be busy: a program that makes many files would wait for it each time.
func (h *Hold) useNow() bool {
	r := h.r
	if slices.ContainsFunc(h.scopes, func(s locking.Scope) bool { return r.fences.withholds(s.Path) }) {
		return false
	}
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
			t, ok = h.borrow(s)
		}
		if !ok {
			r.endUses(h.scopes[:i])
			return false
		}
		token = higher(token, merkle.Token(t))
	}
	h.keepUnder(&locking.Grant{Token: locking.Token(token)})
	return true
}

// borrow begins a use of a scope that a program of this node has locked, although another node has asked for it. That
// node waits for the program, and the program may have to rename or delete the file first. The caller holds the mutex.
func (h *Hold) borrow(s locking.Scope) (locking.Token, bool) {
	for _, lender := range h.r.programs {
		if !h.sure && slices.Contains(lender.scopes, s) && lender.Valid() {
			h.r.locks.NarrowUse(nil, []locking.Scope{s})
			return lender.grant.Token, true
		}
	}
	return locking.Token{}, false
}

// borrowAll borrows what it can, and returns that and the other scopes.
func (h *Hold) borrowAll() (borrowed, others []locking.Scope) {
	h.r.holdsMu.Lock()
	defer h.r.holdsMu.Unlock()
	for _, s := range h.scopes {
		if _, ok := h.borrow(s); ok {
			borrowed = append(borrowed, s)
		} else {
			others = append(others, s)
		}
	}
	return borrowed, others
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

// dropLostHolds drops the holds of programs that have lost their locks. They would keep a later lock of the same file in
// use, and other nodes waiting, until the program ends.
func (r *Replica) dropLostHolds() {
	r.holdsMu.Lock()
	held := slices.Clone(r.programs)
	r.holdsMu.Unlock()
	for _, h := range held {
		if !h.hasLock() && !h.lost.Swap(true) {
			h.unlist()
		}
	}
}

// drop ends what keep began.
func (h *Hold) drop() {
	if !h.lost.Load() {
		h.unlist()
	}
}

func (h *Hold) unlist() {
	r, same := h.r, func(o *Hold) bool { return o == h }
	if s := h.section.Load(); s != nil {
		r.fences.table.Release(s, validity{h})
	}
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
func (h *Hold) ask(ctx context.Context, begun time.Time) (had bool, err error) {
	if (h.o.Shared || !h.sure && h.r.o.Partition != ReadOnly) && h.r.leaderAbsent() {
		return true, nil
	}
	borrowed, others := h.borrowAll()
	if len(others) > 0 {
		had, err = h.askFor(ctx, others, begun)
	}
	if h.grant == nil {
		h.r.endUses(borrowed)
	}
	return had, err
}

func (h *Hold) askFor(ctx context.Context, scopes []locking.Scope, begun time.Time) (had bool, err error) {
	h.r.countLockRequests(1)
	defer h.r.countLockRequests(-1)
	told := make(chan desk.Asked, 1) // the latest word alone
	id, err := h.r.locks.Ask(scopes, locking.MaxWait, func(a desk.Asked) {
		select {
		case <-told:
		default:
		}
		told <- a
	})
	if err != nil {
		return false, err
	}
	waiting := &permit{scopes: scopes, since: time.Now()}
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
		var unlocked, busy bool
		err := h.r.do(ctx, func() { unlocked, busy = h.judgeWait(waiting, begun, time.Now()) })
		switch {
		case err != nil && ctx.Err() == nil:
			return false, err
		case unlocked:
			return h.takeBack(id, told, nil, true)
		case busy && h.sure && h.r.leaderAbsent():
			return h.takeBack(id, told, ErrCutOff, false)
		case busy:
			return h.takeBack(id, told, ErrHeld, false)
		}
	}
}

// judgeWait tells whether a hold that waits for its lock goes on without it, or has waited long enough. The time counts
// only while another node is known to use the lock: an absent one takes longer to find out.
func (h *Hold) judgeWait(p *permit, begun, now time.Time) (unlocked, busy bool) {
	r := h.r
	absent := r.awaitsAbsentNode(p, now)
	if h.o.Shared && r.leaderAbsent() || absent && !h.sure {
		return true, false
	}
	if h.o.Wait == 0 || now.Sub(begun) < h.o.Wait {
		return false, false
	}
	b := p.block
	if b == nil || r.locks.Unheard() > probeAfter {
		return false, r.leaderAbsent() || !h.sure && r.o.Partition == ReadOnly
	}
	holder := r.peers[merkle.NodeID(b.Session.Node)]
	answers := holder != nil && holder.silence.left(now) > silentTime-probeAfter
	return false, h.sure || answers || !b.Delegation || r.o.Partition == ReadOnly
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
	if h.o.resolves {
		return h.ready()
	}
	h.r.hurry(h.covers)
	return h.ready() && !h.r.fences.blocks(h) && (h.grant == nil || !h.awaitsVersion())
}

// awaitsVersion tells whether a version of a path of the hold is on its way in, and comes by itself. A program's lock
// waits for one that has to be asked for again, too. If the last holder has gone without releasing the lock, nothing
// says which files it has changed, so the lock waits some seconds for all.
func (h *Hold) awaitsVersion() bool {
	r := h.r
	all := h.sure && h.barrier != nil && h.barrier.fence && time.Since(h.barrier.since) < 2*newestTime
	return r.paths.any(inbound, func(path string) bool {
		p := r.at(path)
		if !p.standsFor(h.covers) {
			return all && r.comesNow(path)
		}
		return r.comesNow(path) || h.sure && !p.is(changedHere|onHold|troubled|unsteady) && !r.fences.defers(path)
	})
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
	s := h.section.Load()
	return h.hasLock() && (s == nil || h.r.fences.table.State(s) == fence.Held)
}

func (h *Hold) hasLock() bool {
	return h.grant == nil || !h.lost.Load() && !slices.ContainsFunc(h.scopes, func(s locking.Scope) bool { return !h.r.locks.Check(s, h.grant.Token) })
}

// Sure tells whether nobody else may have the lock.
func (h *Hold) Sure() bool { return h.grant != nil || h.alone }

// End releases the lock once all changes made under it are published. It does not wait for that.
func (h *Hold) End() {
	if h.grant == nil {
		return
	}
	if h.sure {
		h.r.holdsMu.Lock()
		h.r.programs = slices.DeleteFunc(h.r.programs, func(o *Hold) bool { return o == h })
		h.r.holdsMu.Unlock()
	}
	q := &h.r.released
	q.mu.Lock()
	q.list = append(q.list, h)
	later := q.rushes(h.path, time.Now()) && !h.sure && h.section.Load() == nil // another node may wait for what a program has locked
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
	under := slices.DeleteFunc(append(r.paths.sorted(beingRead), r.paths.sorted(changedHere)...), r.fences.withholds)
	slices.Sort(under)
	r.ending = slices.DeleteFunc(r.ending, func(h *Hold) bool {
		waits := slices.ContainsFunc(h.scopes, func(s locking.Scope) bool {
			i, _ := slices.BinarySearch(under, s.Path)
			return i < len(under) && strings.HasPrefix(under[i], s.Path)
		})
		if waits && now.Before(h.until) || !r.fences.mayEnd(h, now) {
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
