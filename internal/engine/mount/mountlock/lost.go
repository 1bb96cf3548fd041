package mountlock

import (
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/mount/fence"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/engine/state/problems"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file recovers from a program's lost lock. Another node may have taken the lock and continued without this node's
// last changes, so sending them now could corrupt a database. The lock's section (package fence) is therefore frozen:
// nothing at its paths is published, announced or applied. It is resolved in one of two ways:
//
//   - A peer announces a version of one of its paths that was made under a later lock, or without one. The section is
//     then overtaken. Each path gets the peers' version, and changes that no peer has received become conflict copies.
//   - This node takes the lock again, and asks the peers for their versions. If none is later, the changes are sent
//     like any others.

// retryInterval is the pause before the peers or the lock service are asked again.
const retryInterval = 200 * time.Millisecond

// A resolution is the progress in deciding what becomes of the changes that a program made under one lost lock.
type resolution struct {
	locking bool      // the lock is being asked for
	hold    *PathLock // nil: it is not held
	asking  bool      // the peers were asked for their versions
	// asked passes when the peers have answered the request for their versions. It is nil if there is no peer.
	asked *barriers.Barrier
	// after is the earliest time for the next attempt.
	after time.Time
}

func (o *resolution) unlock() {
	if o.hold != nil {
		o.hold.m.Drop(o.hold)
	}
	o.hold = nil
}

// Withholds reports whether changes of path must not be sent: they were made under a program's lock that was lost, or
// path is a new file that a program has locked without a majority. Any goroutine may call it.
func (m *Manager) Withholds(path string) bool {
	return m.fences.StateOf(path) >= fence.Lost || m.private.has(path)
}

// Defers reports whether peers' versions of path must not be applied yet, because a program has changed it under a lock
// that was lost, and it is undecided which side wins.
func (m *Manager) Defers(path string) bool {
	return m.fences.StateOf(path) >= fence.Lost && m.yielding[path] == nil
}

// blocks reports whether a PathLock has to wait until the changes under a lost lock are resolved.
func (m *Manager) blocks(h *PathLock) bool {
	return slices.ContainsFunc(h.scopes, func(s locking.Scope) bool {
		state := m.fences.StateOf(s.Path)
		return state == fence.Overtaken || state == fence.Lost && h.o.Guaranteed && h.Guaranteed() && h.hasLock()
	})
}

// RecoverLostLocks takes the next step for each program's lock that has expired or was lost. It also trims the log of
// the paths that were changed under locks.
func (m *Manager) RecoverLostLocks(now time.Time) {
	m.noteContact()
	m.reacquireExpired(now)
	for _, s := range m.fences.Unresolved() {
		if m.lost[s.Section] == nil {
			m.lost[s.Section] = new(resolution)
		}
		if m.Loop.WakeIn(retryInterval); m.Catalog.Scanned() {
			m.advance(s, m.lost[s.Section], now)
		}
	}
	more, err := m.fences.Tidy(now, func(path string) bool {
		if m.isUnsent(path) {
			return false
		}
		return m.isStored(path) || len(m.Sessions.Peers()) == 0 && m.Locks.Status().Leading
	})
	if m.failed(err); more {
		m.Loop.WakeIn(time.Second)
	}
}

// fencesOwner identifies the problem in the status that the log of changes under programs' locks cannot be written.
const fencesOwner problems.Owner = "locked sections"

// failed reports whether err, the result of writing the log of package fence, is an error. It sets or clears the
// problem in the status.
func (m *Manager) failed(err error) bool {
	if err == nil {
		m.Problems.Clear(fencesOwner, folder.StateDir)
		return false
	}
	m.Problems.Report(fencesOwner, folder.StateDir, "state cannot be written: "+err.Error(), "free space on the disk of "+m.Folder.State)
	return true
}

// advance takes the next step in deciding whether s, the changes under a lost lock, are sent or become conflict copies.
func (m *Manager) advance(s fence.Snapshot, o *resolution, now time.Time) {
	if s.State == fence.Lost && m.isOvertaken(s) {
		if m.failed(m.fences.Overtake(s.Section, now)) {
			return
		}
		s.State, o.asking, o.after = fence.Overtaken, false, now
	}
	if s.State == fence.Overtaken { // release the lock, so that the peers need not wait for it
		o.unlock()
	}
	switch {
	case s.State == fence.Lost && m.regains(s.Section):
	case s.State == fence.Lost && m.hasCheckedOut(onePath(s.Lock)) && !m.Locks.Guaranteed(): // it was lost only by a restart
		m.resolve(s.Section, s.Paths...)
	case o.asking && !o.asked.Passed(), now.Before(o.after):
	case o.asking:
		o.asking, o.after = false, now.Add(retryInterval)
		m.answered(s, o)
	case s.State == fence.Overtaken && m.isYielding(s):
	case s.State == fence.Overtaken, o.hold != nil:
		o.asking, o.asked = true, m.askPeers(s.Lock, s.Token, s.Paths)
	case !o.locking:
		m.lock(s, o)
	}
	for _, path := range s.Paths {
		if m.Host.Paths().IsDeleted(path) && m.yielding[path] != nil { // it was moved aside
			m.Host.DropChange(path)
			m.Host.Resume(path)
		}
	}
}

// isOvertaken reports whether a peer has announced a version that was made after the lock was lost, or without a lock.
func (m *Manager) isOvertaken(s fence.Snapshot) bool {
	return slices.ContainsFunc(s.Paths, func(path string) bool { return m.isOvertakenAt(path, s.Token) })
}

func (m *Manager) isOvertakenAt(path string, lost merkle.Token) bool {
	synced := m.Catalog.Tree.Get(path)
	return slices.ContainsFunc(m.Host.Paths().Versions(path), func(e *merkle.Entry) bool {
		isNew := synced == nil || synced.Version.Vector.Of(e.Version.Author) < e.Version.Stamp
		return isNew && m.mayFollow(path, e, lost)
	})
}

// mayFollow reports whether e may have been made after the lock with the token lost: another node has made it under a
// later lock, or without one. The empty log that an SQLite reader creates without a lock does not count.
func (m *Manager) mayFollow(path string, e *merkle.Entry, lost merkle.Token) bool {
	v := e.Version
	_, isLog := appfiles.DatabaseOfLog(path)
	byReader := isLog && e.Live() && e.Size == 0
	return v.Author != m.Self && (v.Token == merkle.Token{} && !byReader || v.Token.Compare(lost) > 0)
}

// isYielding reports whether each path in s has given way to the peers, and only waits for their version to be applied.
func (m *Manager) isYielding(s fence.Snapshot) bool {
	return !slices.ContainsFunc(s.Paths, func(path string) bool {
		return m.yielding[path] == nil || len(m.Host.Paths().Versions(path)) == 0 || m.hasUnpublishedEdit(path)
	})
}

// lock requests, on a worker, the lost lock under which the changes in s were made.
func (m *Manager) lock(s fence.Snapshot, o *resolution) {
	o.locking = true
	m.Loop.Go(func() {
		h, err := m.Acquire(m.Loop.Context(), []locking.Scope{onePath(s.Lock)}, Options{Guaranteed: true, Wait: time.Second, resolves: true})
		m.Loop.Post(func() {
			switch o.locking = false; {
			case err != nil:
				o.after = time.Now().Add(retryInterval)
			case m.lost[s.Section] == o:
				o.hold = h
			default:
				m.Drop(h)
			}
		})
	})
}

// askPeers asks the peers for their versions of the paths of a lock. It returns the barrier that follows the requests.
func (m *Manager) askPeers(lock string, token merkle.Token, paths []string) *barriers.Barrier {
	peers := slices.DeleteFunc(slices.Collect(maps.Values(m.Sessions.Peers())), func(p *session.Peer) bool { return p.SendOnly })
	for _, p := range peers {
		for _, ask := range syncproto.Ask(paths, nil) {
			m.Sessions.Send(p, ask)
		}
	}
	m.Loop.WakeIn(0)
	return m.Barriers.AskLost(onePath(lock), token, peers...)
}

// HasLostLater answers a peer's barrier about its lost lock. It reports whether this node withholds changes that it has
// made under a later, also lost, lock of the same file. The peer must then wait for those.
func (m *Manager) HasLostLater(b *syncproto.Barrier) bool {
	if b.Lost == (merkle.Token{}) {
		return false
	}
	s := m.fences.Of(b.Path)
	return s.State >= fence.Lost && s.Token.Compare(b.Lost) > 0
}

// answered acts on the versions that the peers have announced for the paths of a lost lock. If another node has
// continued without this node's changes, the paths take the peers' versions. Otherwise the changes are sent. It does
// nothing if no peer has answered, or if one has lost a later lock of the same file.
func (m *Manager) answered(s fence.Snapshot, o *resolution) {
	b, hold := o.asked, o.hold
	defer o.unlock()
	switch {
	case b != nil && (b.LostLater() || len(b.Answered()) == 0):
	case s.State == fence.Overtaken && b != nil:
		for _, path := range s.Paths {
			m.yield(s.Section, path)
		}
	case s.State == fence.Lost && hold != nil && hold.Valid():
		m.resolve(s.Section, s.Paths...)
	}
}

// resolve lets paths that were frozen after the loss of a lock be synced again.
func (m *Manager) resolve(s *fence.Section, paths ...string) {
	m.failed(m.fences.Resolve(s, paths...))
	if m.fences.Of(s.Lock).Section != s {
		m.forget(s)
	}
	m.resume(paths)
}

// forget drops the state of the recovery of s, and releases the lock that was taken for it.
func (m *Manager) forget(s *fence.Section) {
	if o := m.lost[s]; o != nil {
		o.unlock()
		delete(m.lost, s)
	}
}

// resume continues the work at paths whose changes were kept from the peers.
func (m *Manager) resume(paths []string) {
	for _, path := range paths {
		delete(m.yielding, path)
		for _, p := range m.Sessions.Peers() {
			p.Announce(path, false)
		}
		m.Host.Resume(path)
	}
	m.Loop.WakeIn(0)
}

// yield makes a path take the peers' version, after another node has continued without the changes under a lost lock.
// Local content that no peer has received becomes a conflict copy.
func (m *Manager) yield(s *fence.Section, path string) {
	flags, incoming, synced := m.Host.Paths().Flags(path), m.Host.Paths().Versions(path), m.Catalog.Tree.Get(path)
	known := func(e *merkle.Entry) bool { return e.Version.Vector.Covers(synced.Version.Vector) }
	delivered := synced == nil || synced.Version.Author != m.Self || slices.ContainsFunc(incoming, known)
	now := m.Folder.DiskAt(path)
	switch {
	case flags.Any(pathview.Reading): // try again in the next round
		return
	case now.Kind == merkle.Dir, delivered && !flags.Any(pathview.Changed) && m.isRecorded(path, now) && (now.Kind != 0 || !synced.Live()):
		m.resolve(s, path)
		return
	case now.Kind != 0 && !m.Host.MoveAside(path):
		return
	}
	if m.Host.Refetch(path, !delivered && len(incoming) == 0); len(m.Host.Paths().Versions(path)) == 0 {
		m.resolve(s, path)
		return
	}
	m.yielding[path] = s
	m.Host.Resume(path)
}

// isRecorded reports whether the file at a path is the one that was last read there. The watcher may not have reported
// the last write before the machine slept.
func (m *Manager) isRecorded(path string, now index.Disk) bool {
	d := m.Catalog.CurrentDisk(path)
	return now.Inode == d.Inode && now.Size == d.Size && now.MTime == d.MTime
}

// errUndelivered reports that the lock of a hold was lost before a peer has the change.
var errUndelivered = errors.New("the lock was lost before a peer had the changes")

// Add logs paths before the program that has the lock changes them, so that the changes can be kept from the peers if
// the lock is lost. It fails if the lock is already lost.
func (h *PathLock) Add(paths []string) error {
	if h.grant == nil || h.isAwayWithCheckOut() {
		return nil
	}
	paths = h.m.synced(paths)
	h.reacquisition.noteWritten(paths)
	s, err := h.m.fences.Add(validity{h}, h.path, merkle.Token(h.token()), paths, time.Now())
	if s == nil {
		return errUndelivered
	}
	h.section.Store(s)
	return err
}

// Withhold logs that the locked file is about to be changed although its lock has expired, so that the change is not
// sent.
func (h *PathLock) Withhold() error {
	if h.m.isSharedMemory(h.path) { // it is never sent
		return nil
	}
	s, err := h.m.fences.Withhold(h.path, merkle.Token(h.token()), time.Now())
	h.section.Store(s)
	return err
}

// validity adapts a hold to fence.PathLock. It cannot use PathLock.Valid, which itself asks the fence table.
type validity struct{ h *PathLock }

func (v validity) Valid() bool { return v.h.hasLock() }

// deliverTimeout is how long the release of a program's lock waits for peers that answer, but make no progress.
const deliverTimeout = 10 * time.Second

// mayEnd reports whether the peers have the changes that a program made under the released lock h, or waiting for that
// is useless.
func (m *Manager) mayEnd(h *PathLock, now time.Time) bool {
	section := h.section.Load()
	if section == nil || h.isAwayWithCheckOut() {
		return true
	}
	s := m.fences.Of(section.Lock)
	if s.Section != section || s.State != fence.Held || s.Holds > 1 { // a later hold has the same lock
		return true
	}
	lacking := slices.DeleteFunc(s.Paths, func(path string) bool { return m.isDelivered(h, path, now) })
	if len(lacking) == 0 {
		return true
	}
	m.Host.SkipWait(lacking...)
	if h.delivery.probe(m, now); m.delivers(lacking, now) {
		h.delivery.progressed = now
	}
	waited := now.Sub(h.delivery.progressed)
	mayStore := func(path string) bool {
		_, may := m.Replication.Stored(m.need(path, time.Time{}))
		return may
	}
	useless := waited > deliverTimeout || waited > session.SilentTime && !slices.ContainsFunc(lacking, mayStore)
	return useless && m.Locks.Unheard() < barriers.ProbeAgain
}

// isDelivered reports whether the next holder of the lock h will see the change of path. That is so if all present
// peers know the version. For a path that the lock covers, one peer that stores it is enough, because the next holder
// waits for those paths itself.
func (m *Manager) isDelivered(h *PathLock, path string, now time.Time) bool {
	if m.isUnsent(path) {
		return false
	}
	peers := m.Replication.Present(now)
	_, all := m.Replication.Among(peers, path)
	return all && len(peers) > 0 || !h.Shared() && h.covers(path) && m.isStored(path)
}
