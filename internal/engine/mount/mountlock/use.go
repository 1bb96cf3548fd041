package mountlock

import (
	"cmp"
	"maps"
	"slices"

	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/folder"
	"resonate/locking"
	"resonate/merkle"
)

// This file grants a hold from the locks that this node already has, which needs no message, and keeps the lists of
// holds. mountlock.go describes the whole life of a hold.

// useNow grants h under delegations that this node has, and reports whether it could. It works only while no version
// and no lock is on its way to this node. It bypasses the loop, for which a program that creates many files would
// otherwise wait each time.
func (h *PathLock) useNow() bool {
	m := h.m
	if slices.ContainsFunc(h.scopes, func(s locking.Scope) bool { return m.Withholds(s.Path) }) {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.fastPath && m.Loop.Context().Err() == nil && m.Locks.Guaranteed() && h.useAll()
}

// allowFastHolds decides whether locks may be granted without asking the loop. That begins when had says that a lock
// was just granted without any wait, and ends when a lock request, a barrier or an incoming version is pending.
func (m *Manager) allowFastHolds(had bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fastPath = (had || m.fastPath) && m.PublishLocks.Len()+m.Barriers.Len()+m.Host.CountIncoming() == 0
}

// ExpectVersions makes the next Acquire check on the loop for incoming versions, because a lock may soon bring some.
func (m *Manager) ExpectVersions() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fastPath = false
}

// use grants h under delegations that this node has, and reports whether it could. The loop calls it.
func (h *PathLock) use() bool {
	m := h.m
	if slices.ContainsFunc(h.scopes, m.PublishLocks.AwaitsNewestIn) {
		return false // the newest version may not be here yet
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if h.barrier = m.pendingBarrier(h.scopes); h.o.Guaranteed {
		h.barrier.Persist()
	}
	return h.useAll()
}

// pendingBarrier returns the latest open barrier of a hold whose grant overlaps scopes. A hold that uses a lock before
// its newest versions are here must wait for them, too. The caller is the loop, and holds the mutex.
func (m *Manager) pendingBarrier(scopes []locking.Scope) (last *barriers.Barrier) {
	if m.Barriers.Len() == 0 {
		return nil
	}
	for _, holds := range m.byPath {
		for _, o := range holds {
			about := func(s locking.Scope) bool {
				return slices.ContainsFunc(publishlock.GrantedScopes(o.grant, o.scopes), s.Overlaps)
			}
			if !o.ready() && (last == nil || last.ID() < o.barrier.ID()) && slices.ContainsFunc(scopes, about) {
				last = o.barrier
			}
		}
	}
	return last
}

// useAll marks each scope of h as in use under a lock that this node already has, and registers h. If one scope has no
// lock, it marks none and returns false. The caller holds m.mu.
func (h *PathLock) useAll() bool {
	m := h.m
	var token merkle.Token
	for i, s := range h.scopes {
		t, ok := m.Locks.Use(s)
		if !ok {
			t, ok = h.borrow(s)
		}
		if !ok {
			m.PublishLocks.EndUses(h.scopes[:i])
			return false
		}
		if token = Higher(token, merkle.Token(t)); len(h.scopes) > 1 {
			h.tokens = append(h.tokens, t)
		}
	}
	h.keepUnder(&locking.Grant{Token: locking.Token(token)})
	return true
}

// Locked records that a program has locked the file under h.
func (h *PathLock) Locked() {
	m := h.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if h.grant != nil && !slices.Contains(m.programs, h) {
		m.programs = append(m.programs, h)
	}
}

// borrow begins a use of a scope that a local program has locked, even if another node has requested it. That node
// waits for the program, which may have to rename or delete the file before it unlocks. After a rename, the program's
// lock keeps the former name in this way. The caller holds m.mu.
func (h *PathLock) borrow(s locking.Scope) (locking.Token, bool) {
	for _, lender := range h.m.programs {
		if t, ok := lender.reserved[s]; ok && h.m.Locks.Check(s, t) {
			h.m.Locks.NarrowUse(nil, []locking.Scope{s})
			return t, true
		}
		if (!h.o.Guaranteed || s.Path != h.path) && !lender.Shared() && slices.Contains(lender.scopes, s) && lender.Valid() {
			h.m.Locks.NarrowUse(nil, []locking.Scope{s})
			return lender.token(), true
		}
	}
	return locking.Token{}, false
}

// ReserveNewNames keeps the locks of the new names of programs' locked files on this node when a rename is published.
// The mount notices the rename by itself, and a peer could lock a new name before the mount has done so.
func (m *Manager) ReserveNewNames(from, to string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, h := range m.programs {
		if !folder.Below(from)(h.path) || h.dropped.Load() {
			continue
		}
		s := onePath(to + h.path[len(from):])
		if _, has := h.reserved[s]; has {
			continue
		}
		if t, ok := m.Locks.Use(s); ok {
			if h.reserved == nil {
				h.reserved = make(map[locking.Scope]locking.Token)
			}
			h.reserved[s] = t
		}
	}
}

// borrowAll lets h use the locks that local programs have on its scopes. It returns those scopes, and the others, which
// still need a lock.
func (h *PathLock) borrowAll() (borrowed, others []locking.Scope) {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	for _, s := range h.scopes {
		if t, ok := h.borrow(s); ok {
			borrowed, h.tokens = append(borrowed, s), append(h.tokens, t)
		} else {
			others = append(others, s)
		}
	}
	return borrowed, others
}

// keep registers the PathLock, so that its changes are published under g until it ends.
func (h *PathLock) keep(g *locking.Grant) {
	m := h.m
	var about locking.Scope // this node may hear of the author only through other nodes
	if len(h.scopes) == 1 && !h.skipsRelays() {
		about = h.scopes[0]
	}
	if h.barrier = m.StartBarrier(g, about, false); h.o.Guaranteed {
		h.barrier.Persist()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	h.keepUnder(g)
}

// keepUnder sets the grant of h, and lists an exclusive hold by its paths. The caller holds m.mu.
func (h *PathLock) keepUnder(g *locking.Grant) {
	m := h.m
	if h.grant = g; h.Shared() { // no change is published under it
		return
	}
	for _, s := range h.scopes {
		m.byPath[s.Path] = append(m.byPath[s.Path], h)
	}
	if h.scopes[0].Kind == locking.Tree {
		m.trees = append(m.trees, h)
	}
}

// drop releases the lock of h at once, and unregisters it. A second call does nothing. The loop calls it.
func (h *PathLock) drop() {
	if h.dropped.Load() {
		return
	}
	m, same := h.m, func(o *PathLock) bool { return o == h }
	if s := h.section.Load(); s != nil {
		m.fences.Release(s, validity{h})
	}
	h.dropped.Store(true)
	if h.Shared() {
		m.Locks.EndShared(cmp.Or(h.reacquisition.claim, h.claim))
	} else {
		m.PublishLocks.EndUses(h.scopes)
	}
	m.mu.Lock()
	m.PublishLocks.EndUses(slices.Collect(maps.Keys(h.reserved)))
	m.programs = slices.DeleteFunc(m.programs, same)
	m.trees = slices.DeleteFunc(m.trees, same)
	for _, s := range h.scopes {
		if m.byPath[s.Path] = slices.DeleteFunc(m.byPath[s.Path], same); len(m.byPath[s.Path]) == 0 {
			delete(m.byPath, s.Path)
		}
	}
	m.mu.Unlock()
	for _, s := range h.scopes {
		m.Host.Resume(s.Path)
	}
}
