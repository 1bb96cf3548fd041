package replica

import (
	"slices"
	"time"

	"resonate/folder"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/barriers"
)

// To publish is to lock, rebase and commit: this node publishes a change when it has the lock of its path. Mostly that
// costs nothing, because an earlier delegation covers the path. Otherwise the changes wait, and one request asks for
// all their locks. A node that gets a lock first gets the newest versions in its scope. A change made here without
// having seen such a version conflicts with it as any two versions do, and has the higher token. If no lock can be had,
// as when no majority can be reached, the node publishes without a token.

// Times and limits of lock requests.
const (
	// How long to wait for a node that grants locks. An election is over by then, even on a busy machine.
	lockPatience = 5 * time.Second
	// How long to wait for members after the start: one may have a lock on what was changed meanwhile.
	connectPatience = 2 * time.Second
	lockGather      = 20 * time.Millisecond // between requests; twice as long for each that has no answer yet
	maxGather       = 5                     // how often lockGather is doubled at most
	// After this, a waiting request is made anew: another lock may block it by now.
	lockAgain    = 5 * time.Second
	maxPermits   = 16   // requests under way
	maxLockPaths = 1000 // in one request: beyond that, the tree around them is asked for
	// After so many requests in a row, the node asks for the tree around the paths.
	maxStreak  = 4
	streakEnds = 500 * time.Millisecond
	// After this, a request that waits for another node's use of a path delays no further requests. And a lock that was
	// granted is kept only for the paths that are still being rebased.
	shrinkAfter = 100 * time.Millisecond
)

// lockWaiting is the loop's state of the locks that changes need.
type lockWaiting struct {
	locks    *desk.Desk // nil: no change needs one
	permits  []*permit
	granting reconcile.Locks                     // as lockState has last found
	unsure   time.Time                           // since when no lock is to be had; zero: they are
	lockFree time.Time                           // until then changes need no locks: no node has answered
	batches  map[locking.RequestID]locking.Scope // in which changes gather until their lock is let go
	asked    time.Time                           // when a lock was last asked for
	denied   bool                                // and was not had
	streak   int                                 // how many requests followed each other until then
	away     map[locking.NodeID]time.Time        // holders that do not answer: since when changes have waited
}

// A permit is a lock that changes wait for.
type permit struct {
	id     locking.RequestID
	scopes []locking.Scope
	paths  map[string]bool // of the changes
	since  time.Time
	probed time.Time      // when the nodes that it waits for were last probed
	queued bool           // it is in the table
	over   bool           // nobody waits for it any more
	block  *locking.Claim // what it was last told to wait for
	parked bool           // that is another node's explicit lock: until it is over
	from   string         // of a move, that all of this is about; "": there is none
	to     string

	grant   *locking.Grant    // nil: not yet
	loan    *borrowing        // nil: the table was asked
	barrier *barriers.Barrier // nil: all is here
	shrunk  time.Time         // when it last released what no rebase needs
}

// ready tells whether the lock is granted and the newest versions are here.
func (p *permit) ready() bool { return p.grant != nil && p.barrier.Passed() }

// covers tells whether a change of path waits for p.
func (p *permit) covers(path string) bool {
	return p.paths[path] || p.moves() && folder.Below(p.from, p.to)(path)
}

func (p *permit) moves() bool { return p.from != "" }

// granted tells whether s lies in what was granted.
func (p *permit) granted(s locking.Scope) bool {
	if p.grant != nil && p.grant.Scopes == nil && len(p.scopes) > 2 && s.Kind == locking.OnePath { // a scope for each path
		return p.paths[s.Path]
	}
	return p.grant != nil && slices.ContainsFunc(grantedScopes(p.grant, p.scopes), s.Overlaps)
}

// grantedScopes returns the scopes of g, which answers a request for asked.
func grantedScopes(g *locking.Grant, asked []locking.Scope) []locking.Scope {
	if g.Scopes == nil {
		return asked
	}
	return g.Scopes
}

// UseLocks has changes wait for the locks of their paths. It is to be called before Run.
func (r *Replica) UseLocks(d *desk.Desk) { r.locks = d }

// lockState finds out whether changes need locks now, and whether these can be had.
func (r *Replica) lockState(now time.Time) (state reconcile.Locks) {
	defer func() { r.granting = state }()
	switch {
	case r.locks == nil, !r.sharesLocks():
		return reconcile.NoLocks
	case r.locks.Sure() && !r.lockFree.After(now):
		r.unsure = time.Time{}
		return reconcile.LocksGranted
	case r.unsure.IsZero():
		r.unsure = now
	}
	alone := len(r.peers) == 0 && now.Sub(r.started) > connectPatience
	// No peer would hear of a change now, or no node grants locks.
	over := alone || r.leaderAbsent() || now.Sub(r.unsure) >= lockPatience || r.lockFree.After(now)
	switch {
	case over && r.o.Partition == ReadOnly:
		r.loop.WakeIn(time.Second)
		return reconcile.LocksCutOff
	case over:
		return reconcile.NoLocks
	}
	r.loop.WakeIn(50 * time.Millisecond)
	return reconcile.LocksSoon
}

// lockWords returns the text that tells the user that no lock can be had, and what follows. It is "" if locks work.
func (r *Replica) lockWords() string {
	if r.locks == nil || !r.sharesLocks() || r.locks.Sure() {
		return ""
	}
	text := "none is granted: no majority of those who vote on them can be reached; "
	if r.o.Partition == ReadOnly {
		return text + "what is changed here waits"
	}
	return text + "what is changed goes out without"
}

// sharesLocks tells whether the cluster has another member, which locks must keep out.
func (r *Replica) sharesLocks() bool {
	return slices.ContainsFunc(r.cluster.List(), func(m members.Member) bool { return m.ID != members.ID(r.self) && !m.Forgotten })
}

// lockAwaited returns what the change of a path waits for because of locks; zero: nothing. What has come to lie in a
// scope that was granted for other changes waits with them for the newest version.
func (r *Replica) lockAwaited(path string) reconcile.Reason {
	h := r.holdOn(path)
	switch {
	case r.rollback.Covers(path), h == nil && r.inCommand(path):
		return reconcile.ForCommand
	case r.fences.withholds(path):
		return reconcile.ForFence
	case r.isLent(path):
		return reconcile.ForLock
	case h != nil && slices.ContainsFunc(r.permits, func(p *permit) bool { return p.moves() && !p.ready() && p.covers(path) }):
		return reconcile.ForLock // or the move would be sent in parts
	case h != nil && h.ready():
		return 0
	case h != nil:
		return reconcile.ForNewest
	}
	for _, p := range r.permits {
		switch {
		case p.ready():
		case p.grant == nil && p.covers(path):
			return reconcile.ForLock
		case p.covers(path), p.granted(onePath(path)):
			return reconcile.ForNewest
		}
	}
	return 0
}

// awaitsOwnLock tells whether a lock was asked for with the change of a path, and is not had yet.
func (r *Replica) awaitsOwnLock(path string) bool {
	return r.inCommand(path) || slices.ContainsFunc(r.permits, func(p *permit) bool { return !p.ready() && p.covers(path) })
}

// awaitsNewest tells whether the change of a path has its lock, and waits for peers' versions.
func (r *Replica) awaitsNewest(path string) bool {
	if h := r.holdOn(path); h != nil {
		return !h.ready()
	}
	return r.at(path).rebase != nil || slices.ContainsFunc(r.permits, func(p *permit) bool {
		return p.grant != nil && !p.ready() && (p.covers(path) || p.granted(onePath(path)))
	})
}

func onePath(path string) locking.Scope { return locking.Scope{Kind: locking.OnePath, Path: path} }

// higher returns the higher of two tokens.
func higher(t, u merkle.Token) merkle.Token {
	if t.Compare(u) < 0 {
		return u
	}
	return t
}

// lockFor returns the token under which path may be changed; used tells that it is in use from now on.
func (r *Replica) lockFor(path string) (token merkle.Token, used, ok bool) {
	return r.lockOf(onePath(path), path)
}

// lockOf is lockFor, for a scope about path.
func (r *Replica) lockOf(s locking.Scope, path string) (token merkle.Token, used, ok bool) {
	// A hold that has lost its lock delays nothing.
	if h := r.holdOn(path); h != nil && (!h.ready() || h.check(s)) {
		return merkle.Token(h.grant.Token), false, h.ready()
	}
	for _, p := range r.permits {
		switch {
		case p.ready() && p.covers(path) && p.loan != nil:
			return merkle.Token(p.grant.Token), false, slices.Contains(p.scopes, s) && p.loan.valid()
		case p.ready() && p.covers(path):
			return merkle.Token(p.grant.Token), false, r.locks.Check(s, p.grant.Token)
		case p.grant != nil && !p.ready() && p.granted(s):
			return token, false, false // the newest version of it may not be here yet
		}
	}
	t, ok := r.locks.Use(s)
	return merkle.Token(t), ok, ok
}

// endUses tells the desk that the changes under these scopes are published.
func (r *Replica) endUses(uses []locking.Scope) {
	if len(uses) > 0 {
		r.locks.EndUse(uses...)
	}
}

// movedScopes is what the move of all that is agreed at a path needs.
func (r *Replica) movedScopes(from, to string) []locking.Scope {
	if e := r.tree.Get(from); e.Live() && !e.IsDir() {
		return []locking.Scope{onePath(from), onePath(to)}
	}
	return []locking.Scope{{Kind: locking.Tree, Path: from}, {Kind: locking.Tree, Path: to}}
}

// admitMove returns the token for the move of all that is agreed at a path, and what is in use for it from now on.
func (r *Replica) admitMove(from, to string, now time.Time) (token merkle.Token, uses []locking.Scope, ok bool) {
	if state := r.lockState(now); state != reconcile.LocksGranted {
		return token, nil, state == reconcile.NoLocks
	}
	for _, s := range r.movedScopes(from, to) {
		t, used, ok := r.lockOf(s, from)
		if !ok && !r.forMount {
			r.endUses(uses)
			return token, nil, false
		}
		if token = higher(token, t); used {
			uses = append(uses, s)
		}
	}
	return token, uses, true
}

// askLocks asks for the locks of changes, all of them with one request.
func (r *Replica) askLocks(need []*change, now time.Time) {
	if len(need) == 0 {
		return
	}
	if r.leaderAbsent() && r.o.Partition != ReadOnly {
		for _, c := range need {
			c.waived = true
		}
		r.loop.WakeIn(0)
		return
	}
	pending := r.unanswered(now)
	if wait := lockGather<<min(pending, maxGather) - now.Sub(r.asked); (pending > 0 || r.denied) && wait > 0 || r.crowded() {
		r.loop.WakeIn(max(wait, time.Millisecond))
		return
	}
	p := &permit{paths: make(map[string]bool, len(need))}
	for _, c := range need {
		p.paths[c.path] = true
		p.scopes = append(p.scopes, onePath(c.path))
	}
	if r.streak++; now.Sub(r.asked) > streakEnds {
		r.streak = 0
	}
	if !r.borrow(p, now) {
		r.askSorted(p, r.streak >= maxStreak, now)
	}
}

// askMove asks for the locks of a move. All changes below its paths wait for them. If it cannot ask, the move is
// published in parts, and each part asks for its own lock.
func (r *Replica) askMove(from, to string, now time.Time) {
	if r.lockState(now) != reconcile.LocksGranted || r.leaderAbsent() || r.crowded() ||
		r.awaitsOwnLock(from) || r.awaitsOwnLock(to) {
		return
	}
	p := &permit{paths: map[string]bool{from: true, to: true}, scopes: r.movedScopes(from, to), from: from, to: to}
	slices.SortFunc(p.scopes, locking.Scope.Compare)
	r.ask(p, now)
}

// publishMoves publishes the moves that have their locks by now.
func (r *Replica) publishMoves() {
	for _, p := range r.permits {
		if p.moves() && p.ready() {
			r.publishLateMove(p.from, p.to)
		}
	}
}

// blocked tells whether p waits for a lock that another node does not give up at once.
func (p *permit) blocked(now time.Time) bool {
	return p.parked || p.grant == nil && p.block != nil && now.Sub(p.since) >= shrinkAfter
}

// isNeedless tells whether this node has come to hold the lock of a path of p, as when its user has locked it. The
// request may then be queued behind one that waits for that very lock. A move that waits for a holder is not given up.
func (p *permit) isNeedless(locks *desk.Desk) bool {
	return !(p.moves() && p.block.Held) && anyKey(p.paths, func(path string) bool {
		_, ok := locks.Use(onePath(path))
		if ok {
			locks.EndUse(onePath(path))
		}
		return ok
	})
}

// unanswered returns how many recent requests are not granted yet. Blocked requests do not count.
func (r *Replica) unanswered(now time.Time) (n int) {
	for _, p := range r.permits {
		if p.grant == nil && !p.blocked(now) && now.Sub(p.since) < lockPatience {
			n++
		}
	}
	return n
}

// crowded tells whether maxPermits requests are under way. Parked requests do not count: they delay no others.
func (r *Replica) crowded() bool {
	n := 0
	for _, p := range r.permits {
		if !p.parked {
			n++
		}
	}
	return n >= maxPermits
}

// tooMany tells whether sorted scopes are more than one request is to name, or can.
func tooMany(scopes []locking.Scope) bool {
	return len(scopes) > maxLockPaths || len(locking.SplitScopes(scopes)) > 1
}

// askSorted asks for the scopes of p. It asks for the tree around them if they are too many, or if wide says that more
// changes are expected.
func (r *Replica) askSorted(p *permit, wide bool, now time.Time) {
	slices.SortFunc(p.scopes, locking.Scope.Compare)
	if tooMany(p.scopes) || wide && len(p.scopes) > 1 {
		p.scopes = []locking.Scope{locking.Around(p.scopes)}
	}
	r.ask(p, now)
}

// ask sends the request for p.
func (r *Replica) ask(p *permit, now time.Time) {
	p.since, r.asked = now, now
	r.countLockRequests(0)
	var err error
	p.id, err = r.locks.Ask(p.scopes, locking.MaxWait, func(a desk.Asked) {
		f := func() { r.lockTold(p, a) }
		if !r.loop.TryPost(f) { // the loop is busy, and the desk does not wait for it
			go r.loop.Post(f)
		}
	})
	if err != nil {
		r.log.Debug("no lock can be asked for: changes go out without", "cause", err)
		r.lockFree = now.Add(lockPatience)
		r.loop.WakeIn(0)
		return
	}
	r.permits = append(r.permits, p)
	r.loop.WakeIn(barriers.ProbeAfter)
}

// lockTold takes in what became of a request.
func (r *Replica) lockTold(p *permit, a desk.Asked) {
	p.queued = true
	r.denied = a.Err != nil
	switch {
	case p.over && a.Grant != nil:
		r.endUses(p.scopes)
	case p.over:
	case a.Grant != nil:
		p.grant, p.barrier = a.Grant, r.startBarrier(a.Grant, locking.Scope{})
		if p.block != nil {
			delete(r.away, p.block.Session.Node)
		}
		r.log.Debug("locked", "scope", p.scopes[0].String(), "paths", len(p.paths), "granted", a.Grant.Scopes, "wait", time.Since(p.since).Round(time.Microsecond))
	case a.Err != nil:
		r.log.Debug("a lock was not had", "scope", p.scopes[0].String(), "cause", a.Err)
		r.dropPermit(p)
	default:
		p.block = a.Blocker
	}
	r.loop.WakeIn(0)
}

// tendPermits advances the permits. It runs before changes are published.
func (r *Replica) tendPermits(now time.Time) {
	for _, p := range slices.Clone(r.permits) {
		switch waited := now.Sub(p.since); {
		case p.loan != nil && p.grant == nil:
			r.awaitLoan(p, now)
		case p.moves() && p.grant == nil && p.block != nil && p.block.Held && !p.block.Delegation:
			r.undoMove(p) // otherwise some of its parts may still be published
			r.cancelPermit(p)
		case p.grant != nil, p.queued && r.refusesUnder(p, now):
		case p.blocked(now) && !p.parked && p.isNeedless(r.locks):
			r.cancelPermit(p)
		case r.awaitsAbsentNode(p, now):
			r.waiveLock(p)
		case p.queued && waited >= lockAgain, !r.locks.Sure() && waited >= lockPatience:
			r.log.Debug("a lock is asked for anew", "scope", p.scopes[0].String(), "paths", len(p.paths), "behind", p.block)
			r.cancelPermit(p)
		case !p.queued && waited >= lockPatience:
			r.lockFree = now.Add(lockPatience)
			r.cancelPermit(p)
		default:
			r.loop.WakeIn(shrinkAfter)
		}
	}
}

// endPermits releases the locks of changes that are published by now.
func (r *Replica) endPermits(now time.Time) {
	for _, p := range slices.Clone(r.permits) {
		if !p.ready() {
			continue
		}
		if paths := r.rebasingUnder(p); len(paths) > 0 {
			r.loop.WakeIn(p.shrink(r.locks, paths, now))
			continue
		}
		if p.loan != nil {
			r.returnLoan(p.loan)
		} else {
			r.endUses(p.scopes)
		}
		r.dropPermit(p)
	}
}

// shrink releases what p has beyond some paths, so that other nodes do not wait for a slow rebase of another path. It
// returns when to call it again.
func (p *permit) shrink(locks *desk.Desk, paths []string, now time.Time) time.Duration {
	if p.shrunk.IsZero() {
		p.shrunk = now
	}
	if wait := shrinkAfter - now.Sub(p.shrunk); wait > 0 {
		return wait
	}
	p.shrunk = now
	if p.loan != nil { // it lapses soon
		return shrinkAfter
	}
	scopes := make([]locking.Scope, len(paths))
	clear(p.paths)
	for i, path := range paths {
		scopes[i], p.paths[path] = onePath(path), true
	}
	locks.NarrowUse(p.scopes, scopes)
	p.scopes, p.from, p.to = scopes, "", ""
	return shrinkAfter
}

// cancelPermit gives up waiting for p.
func (r *Replica) cancelPermit(p *permit) {
	r.dropPermit(p)
	if r.locks.Cancel(p.id) {
		return
	}
	p.over = true
}

// dropPermit forgets p. Its changes ask anew, if they are still there.
func (r *Replica) dropPermit(p *permit) {
	r.permits = slices.DeleteFunc(r.permits, func(o *permit) bool { return o == p })
	for path := range p.paths {
		if p.parked {
			r.problem(path, "", "")
		}
		r.resume(path)
	}
	r.loop.WakeIn(0)
}
