package replica

import (
	"maps"
	"slices"

	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/permits"
)

// This file has a Hold use the locks that this node has already, and keeps the list of holds.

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
	r.atRest = (had || r.atRest) && r.locksAsked+r.permits.Len()+r.barriers.Len()+r.paths.count(inbound) == 0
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
		if r.permits.AwaitsNewestIn(s) {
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
func (r *Replica) pendingBarrier(scopes []locking.Scope) (last *barriers.Barrier) {
	if r.barriers.Len() == 0 {
		return nil
	}
	for _, holds := range r.holds {
		for _, o := range holds {
			about := func(s locking.Scope) bool {
				return slices.ContainsFunc(permits.GrantedScopes(o.grant, o.scopes), s.Overlaps)
			}
			if !o.ready() && (last == nil || last.ID() < o.barrier.ID()) && slices.ContainsFunc(scopes, about) {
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
			r.permits.EndUses(h.scopes[:i])
			return false
		}
		if token = higher(token, merkle.Token(t)); len(h.scopes) > 1 {
			h.tokens = append(h.tokens, t)
		}
	}
	h.keepUnder(&locking.Grant{Token: locking.Token(token)})
	return true
}

// Locked notes that a program has locked the file under h.
func (h *Hold) Locked() {
	r := h.r
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	if h.grant != nil && !slices.Contains(r.programs, h) {
		r.programs = append(r.programs, h)
	}
}

// borrow begins a use of a scope that a program of this node has locked, although another node has asked for it. That
// node waits for the program, and the program may have to rename or delete the file first. The caller holds the mutex.
func (h *Hold) borrow(s locking.Scope) (locking.Token, bool) {
	for _, lender := range h.r.programs {
		if t, ok := lender.reserved[s]; ok && h.r.locks.Check(s, t) {
			h.r.locks.NarrowUse(nil, []locking.Scope{s})
			return t, true
		}
		if !h.sure && slices.Contains(lender.scopes, s) && lender.Valid() {
			h.r.locks.NarrowUse(nil, []locking.Scope{s})
			return lender.grant.Token, true
		}
	}
	return locking.Token{}, false
}

// reserveNewNames keeps the new names of locked files in use when a move is published. The mount hears of the move by
// itself, and a peer could lock such a name before the mount has done so.
func (r *Replica) reserveNewNames(from, to string) {
	r.holdsMu.Lock()
	defer r.holdsMu.Unlock()
	for _, h := range r.programs {
		if !folder.Below(from)(h.path) || h.dropped.Load() {
			continue
		}
		s := onePath(to + h.path[len(from):])
		if _, has := h.reserved[s]; has {
			continue
		}
		if t, ok := r.locks.Use(s); ok {
			if h.reserved == nil {
				h.reserved = make(map[locking.Scope]locking.Token)
			}
			h.reserved[s] = t
		}
	}
}

// borrowAll borrows what it can, and returns that and the other scopes.
func (h *Hold) borrowAll() (borrowed, others []locking.Scope) {
	h.r.holdsMu.Lock()
	defer h.r.holdsMu.Unlock()
	for _, s := range h.scopes {
		if t, ok := h.borrow(s); ok {
			borrowed, h.tokens = append(borrowed, s), append(h.tokens, t)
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
		if !h.hasLock() {
			h.drop()
		}
	}
}

// drop ends what keep began, once. The caller is the loop.
func (h *Hold) drop() {
	if h.dropped.Load() {
		return
	}
	r, same := h.r, func(o *Hold) bool { return o == h }
	if s := h.section.Load(); s != nil {
		r.fences.table.Release(s, validity{h})
	}
	h.dropped.Store(true)
	r.permits.EndUses(h.scopes)
	r.holdsMu.Lock()
	r.permits.EndUses(slices.Collect(maps.Keys(h.reserved)))
	r.programs = slices.DeleteFunc(r.programs, same)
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
