package mountlock

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/locking"
	"resonate/pkg/appfiles"
)

// This file grants programs exclusive locks without a majority. That is safe only where no other node can have the
// lock: under this node's check-out (resonate lock -offline), and on a new file that no peer has heard of. The new file
// is withheld from the peers for as long as it is locked in this way.

// checkOutOf returns the token of the check-out that covers s. The check-out of an SQLite database also covers its -shm
// file, which SQLite locks only while it has a lock on the database.
func (m *Manager) checkOutOf(s locking.Scope) (locking.Token, bool) {
	token, ok := m.Host.CheckOut(s)
	if database := appfiles.Named(s.Path).Root; !ok && s == onePath(appfiles.SharedMemory(database)) {
		token, ok = m.Host.CheckOut(onePath(database))
		return token, ok && appfiles.IsDatabase(m.Folder.Root.OpenFile)(database)
	}
	return token, ok
}

func (m *Manager) hasCheckedOut(scopes ...locking.Scope) bool {
	return !slices.ContainsFunc(scopes, func(s locking.Scope) bool {
		_, ok := m.checkOutOf(s)
		return !ok
	})
}

// isCheckedOut reports whether a check-out (resonate lock -offline) keeps h valid. It is false once h has expired,
// because another node may have had the lock before the check-out began.
func (h *PathLock) isCheckedOut() bool {
	return h.reacquisition.since.Load() == nil && h.m.hasCheckedOut(h.scopes...)
}

// isAwayWithCheckOut reports whether only a check-out (resonate lock -offline) keeps h valid, because this node has no
// lease. Its changes then need not be logged: the next holder gets them when the check-out ends.
func (h *PathLock) isAwayWithCheckOut() bool { return h.isCheckedOut() && !h.m.Locks.Guaranteed() }

// useCheckOut grants h under a check-out (resonate lock -offline) while locks are unavailable, and reports whether it
// did. A change that may go ahead without a lock does not use the check-out.
func (h *PathLock) useCheckOut() bool {
	m := h.m
	if h.alone || !h.o.Guaranteed && !m.ReadOnly || h.isCheckingIn() || !h.isCheckedOut() {
		return false
	}
	token, _ := m.checkOutOf(h.scopes[0])
	h.reacquisition.away = true
	m.Locks.NarrowUse(nil, h.scopes)
	m.mu.Lock()
	defer m.mu.Unlock()
	h.keepUnder(&locking.Grant{Token: token})
	return true
}

// claimCheckedOut requests a claim in the lock table for a program's lock that relies on an offline lock, once the
// majority is back. The program's lock then outlasts the offline lock.
func (h *PathLock) claimCheckedOut() {
	switch l := &h.reacquisition; {
	case !h.m.Locks.Guaranteed():
		l.away = true
	case !l.locking && (l.away || !h.hasClaims()):
		h.requestAgain()
	}
}

// claimTimeout is how long the release of an offline lock waits for programs' locks under it to get their own claims.
const claimTimeout = 5 * time.Second

// ErrReliedOn reports that an offline lock cannot be released, because a program's lock has no other protection.
var ErrReliedOn = errors.New("only the check-out protects its lock")

// EndCheckOut prepares the release of a lock on s, which may be a check-out. It waits until the programs' locks in s
// have claims of their own, which they lack without a majority and just after its return. If it fails, the check-out
// has to stay. No further lock is granted under it until the caller calls done, which it must do in either case.
func (m *Manager) EndCheckOut(ctx context.Context, s locking.Scope) (done func(), err error) {
	if !m.hasCheckedOut(s) {
		return func() {}, nil
	}
	m.mu.Lock()
	m.checkingIn = append(m.checkingIn, s)
	m.mu.Unlock()
	done = func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		i := slices.Index(m.checkingIn, s)
		m.checkingIn = slices.Delete(m.checkingIn, i, i+1)
	}
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	var path string
	err = m.Loop.AwaitEvery(ctx, pollInterval, func() bool {
		path = m.claimAll(s)
		return path == ""
	})
	if errors.Is(err, context.DeadlineExceeded) && path != "" {
		err = fmt.Errorf("a program in the mount has locked %s, and %w", path, ErrReliedOn)
	}
	return done, err
}

// claimAll requests claims for the programs' locks in s that rely on a check-out. It returns the path of one that still
// lacks its claim, or "".
func (m *Manager) claimAll(s locking.Scope) (path string) {
	m.mu.Lock()
	holds := slices.Concat(append(slices.Collect(maps.Values(m.byPath)), m.programs)...)
	m.mu.Unlock()
	for _, h := range holds {
		if !h.overlaps([]locking.Scope{s}) || !h.isCheckedOut() {
			continue
		}
		locked := h.isLocked()
		if locked {
			h.claimCheckedOut()
		}
		begins := h.o.Guaranteed && !slices.Contains(m.ending, h) // its program is about to get the lock
		if (locked || begins) && (h.reacquisition.locking || h.reacquisition.away) {
			path = max(path, h.path)
		}
	}
	return path
}

// isCheckingIn reports whether an offline lock that overlaps h is being released.
func (h *PathLock) isCheckingIn() bool {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	return h.overlaps(h.m.checkingIn)
}

// private has the holds of new files that are locked on this node alone.
type private struct {
	any atomic.Bool

	mu    sync.Mutex
	holds []*PathLock

	contact time.Time // when a peer was last heard; the loop owns it
}

func (p *private) has(path string) bool {
	if !p.any.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.holds, func(h *PathLock) bool { return h.path == path })
}

// set adds or removes h, and reports whether it was there.
func (p *private) set(h *PathLock, is bool) (was bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	was = slices.Contains(p.holds, h)
	p.holds = slices.DeleteFunc(p.holds, func(o *PathLock) bool { return o == h })
	if is {
		p.holds = append(p.holds, h)
	}
	p.any.Store(len(p.holds) > 0)
	return was
}

func (m *Manager) noteContact() {
	for _, p := range m.Sessions.Peers() {
		if heard := p.Silence.Heard(); heard.After(m.private.contact) {
			m.private.contact = heard
		}
	}
}

// KeepPrivate keeps the file of h, which has no lock, from the peers until h ends. The error is ErrCutOff if a peer may
// have got the file since it was created.
func (h *PathLock) KeepPrivate(created time.Time) error {
	m := h.m
	return m.Loop.Try(m.Loop.Context(), func() error {
		m.noteContact()
		if m.ReadOnly || !m.private.has(h.path) && m.private.contact.After(created) {
			return ErrCutOff
		}
		m.private.set(h, true)
		return nil
	})
}

func (h *PathLock) endPrivacy() {
	if m := h.m; m.private.any.Load() && m.private.set(h, false) {
		go m.Loop.Post(func() { m.resume([]string{h.path}) }) // the caller may be the loop
	}
}

// CheckWritable is called while h has no valid lock. It returns ErrCutOff if Config.ReadOnly forbids changes then.
func (h *PathLock) CheckWritable() error {
	if h.m.ReadOnly {
		return ErrCutOff
	}
	return nil
}
