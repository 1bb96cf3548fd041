package mountlock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/mount/fence"
	"resonate/internal/engine/peers/barriers"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// This file reacquires a program's lock that has expired, so that a program survives a sleep of this machine or of the
// voters. The lock expires when this node's lease ends, and the hold is then neither Valid nor Lost.
//
// Once locks are available, this node requests the lock again, and asks the peers for their versions (regain). If no
// other node has taken the lock or changed its files, the hold becomes valid again (revive). Otherwise it is dropped
// (forfeit), and lost.go resolves its section.

const (
	// expiryCheckInterval is how often the locks of programs are checked while none is known to have expired.
	expiryCheckInterval = 2 * time.Second
	// regainTimeout is how long a program's call waits for an expired lock to be reacquired. Without a majority, calls
	// no longer wait once the lock has been expired for that long.
	regainTimeout = 10 * time.Second
	// maxWritten is how many changed paths a program's lock remembers. Those that a peer may lack are also in the fence
	// table.
	maxWritten = 1024
)

// A reacquireState is the part of a PathLock that is needed to regain its lock.
type reacquireState struct {
	since atomic.Pointer[time.Time]     // when the lock was found to have expired; nil: it has not
	token atomic.Pointer[locking.Token] // of the grant that has regained it last; nil: none

	mu sync.Mutex
	// owner is the user and the program that the other nodes are shown for the lock. It is "" before Declare.
	owner   string
	written map[string]bool // the paths that were changed under the hold

	// The loop owns the rest.
	locked  *merkle.Entry     // the version of the locked file when Declare was called
	claim   locking.RequestID // of a shared hold that was regained
	locking bool              // the lock is being requested
	asking  bool              // the peers were asked for their versions
	// asked passes when the peers have answered the request for their versions. It is nil if there is no peer.
	asked *barriers.Barrier
	// away says that only an offline lock has kept the hold valid, and it has got no claim of its own since.
	away     bool
	askAfter time.Time
}

// token returns the latest token of h, which has a grant.
func (h *PathLock) token() locking.Token {
	if t := h.reacquisition.token.Load(); t != nil {
		return *t
	}
	return h.grant.Token
}

// noteDeclared records the owner of a lock that is shown to the other nodes, and the file's current version. Both are
// needed after an expiry.
func (h *PathLock) noteDeclared(owner string) {
	h.reacquisition.mu.Lock()
	h.reacquisition.owner = owner
	h.reacquisition.mu.Unlock()
	h.m.Loop.Post(func() {
		if h.Valid() {
			h.reacquisition.locked = h.m.Catalog.Tree.Get(h.path)
		}
		h.m.Loop.WakeIn(expiryCheckInterval)
	})
}

func (l *reacquireState) declaredOwner() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.owner
}

func (l *reacquireState) noteWritten(paths []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.written == nil {
		l.written = make(map[string]bool)
	}
	for _, path := range paths {
		if len(l.written) < maxWritten {
			l.written[path] = true
		}
	}
}

// files returns the locked paths and the changed ones.
func (h *PathLock) files() []string {
	paths := h.m.fences.Of(h.path).Paths
	for _, s := range h.scopes {
		paths = append(paths, s.Path)
	}
	h.reacquisition.mu.Lock()
	defer h.reacquisition.mu.Unlock()
	for path := range h.reacquisition.written {
		paths = append(paths, path)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Lost reports whether h is not valid, and will not be again. Any goroutine may call it.
func (h *PathLock) Lost() bool { return h.dropped.Load() || !h.isLocked() && !h.Valid() }

// isLocked reports whether a program has a lock under h.
func (h *PathLock) isLocked() bool {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	return slices.Contains(h.m.programs, h)
}

// noticeExpiry reports whether the lock has expired, and since when that is known.
func (h *PathLock) noticeExpiry(now time.Time) (since time.Time, expired bool) {
	if known := h.reacquisition.since.Load(); known != nil {
		return *known, true
	}
	if h.Valid() {
		return now, false
	}
	h.reacquisition.since.CompareAndSwap(nil, new(now))
	return now, true
}

// AwaitRegain waits for an expired lock to be reacquired. It returns when h is valid or lost, or when neither is to be
// expected soon.
func (h *PathLock) AwaitRegain(ctx context.Context) {
	m := h.m
	maxWait, cancel := timers.WithIdleTimeout(context.Background(), regainTimeout)
	defer cancel()
	for !h.Lost() && !isInterrupted(ctx) {
		timers.ResetIdle(ctx)
		since, expired := h.noticeExpiry(time.Now())
		if !expired || time.Since(since) >= regainTimeout && !m.Locks.Guaranteed() {
			return
		}
		if m.Loop.Do(maxWait, func() { m.expiryCheckAt = time.Time{} }) != nil || timers.Sleep(maxWait, pollInterval) != nil {
			return
		}
	}
}

// reacquireExpired continues to regain the expired locks.
func (m *Manager) reacquireExpired(now time.Time) {
	m.mu.Lock()
	var due []*PathLock
	locked := len(m.programs) > 0
	if locked && !now.Before(m.expiryCheckAt) {
		due, m.expiryCheckAt = slices.Clone(m.programs), now.Add(timers.UntilTick(expiryCheckInterval))
	}
	m.mu.Unlock()
	for _, h := range due {
		if _, expired := h.noticeExpiry(now); expired {
			h.regain(now)
			m.expiryCheckAt = now.Add(retryInterval)
		} else if h.isCheckedOut() {
			h.claimCheckedOut()
		}
	}
	if locked {
		m.Loop.WakeIn(m.expiryCheckAt.Sub(now))
	}
}

// regains reports whether the program that made the changes in s still has its expired lock, which may be reacquired.
func (m *Manager) regains(s *fence.Section) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.programs, func(h *PathLock) bool { return h.path == s.Lock && !h.Valid() })
}

// regain takes the next step in reacquiring an expired lock: it requests the lock, asks the peers for their versions,
// and then makes h valid again. If another node has changed the files, it gives the lock up.
func (h *PathLock) regain(now time.Time) {
	m, l := h.m, &h.reacquisition
	switch {
	case h.isOvertaken(), slices.ContainsFunc(h.files(), h.isChangedByPeer):
		h.forfeit("another machine has changed its files")
	case l.locking, !m.Locks.Guaranteed():
		l.asking = false
	case !h.hasLock():
		l.asking = false
		h.requestAgain()
	case !h.ready(), now.Before(l.askAfter):
	case !l.asking:
		l.asking, l.asked = true, m.askPeers(h.path, merkle.Token(h.token()), h.files())
	case !l.asked.Passed():
	case l.asked != nil && len(l.asked.Answered()) == 0:
		l.asking, l.askAfter = false, now.Add(retryInterval)
	default:
		l.asking = false
		h.revive()
	}
}

// isOvertaken reports whether another node has continued without the changes that were made under h, or those changes
// have already been dealt with as those of a lost lock.
func (h *PathLock) isOvertaken() bool {
	own := h.section.Load()
	s := h.m.fences.Of(h.path)
	return s.State == fence.Overtaken || own != nil && own != s.Section
}

// isChangedByPeer reports whether another node has changed a file since h was granted.
func (h *PathLock) isChangedByPeer(path string) bool {
	m, token := h.m, merkle.Token(h.grant.Token)
	if m.isOvertakenAt(path, token) {
		return true
	}
	e := m.Catalog.Tree.Get(path)
	if was := h.reacquisition.locked; was.Live() && InScopes(h.scopes, path) && e.Live() && e.Content == was.Content {
		return false
	}
	return e != nil && e.Kind != merkle.Dir && m.mayFollow(path, e, token)
}

// errExpiredAgain cancels the request that reacquires an expired lock, when this node loses its lease again.
var errExpiredAgain = errors.New("locks are unavailable again")

// requestAgain asks the lock table, on a worker, for a new grant of a program's lock that has no valid claim.
func (h *PathLock) requestAgain() {
	m, granted := h.m, false
	h.reacquisition.locking = true
	r := publishlock.Request{
		Scopes: h.scopes, Claim: locking.Regain(h.scopes, h.Shared(), h.reacquisition.declaredOwner()),
		Keep: func(id locking.RequestID, g *locking.Grant) { granted = h.keepAgain(id, g) },
		Judge: func(*locking.Claim, bool) error {
			if !m.Locks.Guaranteed() {
				return errExpiredAgain
			}
			return nil
		},
	}
	m.Loop.Go(func() {
		err := m.PublishLocks.Await(m.Loop.Context(), r)
		m.Loop.Post(func() {
			if h.reacquisition.locking = false; err == nil && !granted && h.isLocked() && !h.isCheckedOut() {
				h.forfeit("another machine may have taken it")
			}
		})
	})
}

// keepAgain moves h to the new grant g, and reports whether it could. If the program has unlocked, or another node may
// have had the lock, it discards the grant, because a delegation must not be used without the newest versions.
func (h *PathLock) keepAgain(id locking.RequestID, g *locking.Grant) bool {
	m := h.m
	if !h.Shared() {
		defer m.PublishLocks.EndUses(h.scopes) // h still has its own uses
	}
	if !h.isLocked() || !m.Locks.Unbroken(h.token(), g) && !h.isCheckedOut() {
		m.Locks.Discard(id)
		return false
	}
	h.reacquisition.token.Store(&g.Token)
	h.reacquisition.away = false
	h.barrier = m.StartBarrier(g, onePath(h.path), false)
	h.barrier.Persist()
	if owner := h.reacquisition.declaredOwner(); h.Shared() {
		h.reacquisition.claim = id
	} else if owner != "" {
		h.declare(owner)
	}
	return true
}

// revive makes h valid again, and lets its changes be sent.
func (h *PathLock) revive() {
	m := h.m
	s := m.fences.Of(h.path)
	if s.Section != nil {
		m.fences.Revive(s.Section, validity{h})
		m.forget(s.Section)
		m.resume(s.Paths)
		h.section.Store(s.Section)
	}
	h.reacquisition.since.Store(nil)
	m.Log.Info("a program keeps its lock: no other machine has used it while it had expired", "path", h.path)
}

// forfeit ends an expired lock for good.
func (h *PathLock) forfeit(cause string) {
	h.m.Log.Info("the expired lock of a program cannot be renewed", "path", h.path, "cause", cause)
	h.drop()
}
