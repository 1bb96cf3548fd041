//go:build !386 && !arm

package fusefs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// This file fences the changes of a program whose lock is lost. A program uses flock or fcntl on one file to protect
// others, such as a database's journal. If the cluster gives the lock to another machine, the program must stop
// writing.
//
// While a process holds a lock, every change by it or its children belongs to that lock's section, whichever file it is
// in. The mount reports each path to the replica before the change (Section.Add). A lock is held, expired
// (expiredlocks_linux.go) or lost, and a loss is final. The locked file and the files written under it are then cut
// off: their handles get EIO, and a new open gets a new node. The program can change nothing else until it unlocks.

// fenced is the part of a writeState that tracks the changes under a program's lock. writeState.mu guards it.
type fenced struct {
	written map[*node]bool // the open files that were written under the lock
	names   []string       // removed or renamed under it, and not known to be at a peer
	broken  bool           // the lock was lost
}

// section returns the cluster's lock of the file as a Section, which can carry a program's lock. It returns nil for a
// file that needs no lock of the cluster.
func (w *writeState) section() Section {
	hold, _ := w.held()
	s, _ := hold.(Section)
	return s
}

func (w *writeState) noteLocked() {
	if s := w.section(); s != nil {
		s.Locked()
	}
}

// lockers are the processes that hold locks in the mount.
type lockers struct {
	any atomic.Bool

	mu        sync.Mutex
	byProcess map[uint32][]*writeState
	processes map[*writeState][]uint32
	ancestry  ancestorCache
}

// set records the processes that hold locks under w. An empty list removes w.
func (l *lockers) set(w *writeState, processes []uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byProcess == nil {
		l.byProcess, l.processes = make(map[uint32][]*writeState), make(map[*writeState][]uint32)
	}
	for _, pid := range l.processes[w] {
		if rest := slices.DeleteFunc(l.byProcess[pid], func(o *writeState) bool { return o == w }); len(rest) > 0 {
			l.byProcess[pid] = rest
		} else {
			delete(l.byProcess, pid)
		}
	}
	for _, pid := range processes {
		l.byProcess[pid] = append(l.byProcess[pid], w)
	}
	if l.processes[w] = processes; len(processes) == 0 {
		delete(l.processes, w)
	}
	l.any.Store(len(l.processes) > 0)
}

// all returns the writeStates of all files that programs have locked.
func (l *lockers) all() []*writeState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.processes))
}

// of returns the writeStates of the files that a thread's process or its ancestors have locked.
func (l *lockers) of(thread uint32) (list []*writeState) {
	if !l.any.Load() {
		return nil
	}
	ancestors := l.ancestry.of(thread)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, pid := range ancestors {
		for _, w := range l.byProcess[pid] {
			if !slices.Contains(list, w) {
				list = append(list, w)
			}
		}
	}
	return list
}

// sections returns the programs' locks under which a thread changes the file n: its own locks, and any lock on n. n is
// nil for a change of a name. The error is EIO if one of the locks is lost or stays expired.
func (m *Mount) sections(thread uint32, n *node) ([]*writeState, error) {
	list := m.lockers.of(thread)
	if n != nil {
		if own := n.locks.claim.Load(); own != nil && !slices.Contains(list, own) {
			list = append(list, own)
		}
	}
	for _, w := range list {
		if err := w.confirm(context.Background()); err != nil {
			return nil, err
		}
	}
	if n != nil && n.lost.Load() || m.hasLostLock(thread) {
		return nil, errLockLost
	}
	return list, nil
}

// addToSections is called before a thread creates the file at a path, or writes to n there. It records the change under
// each program's lock that applies, and fails if one is lost or stays expired.
func (m *Mount) addToSections(thread uint32, n *node, path string) error {
	list, err := m.sections(thread, n)
	for _, w := range list {
		if err == nil {
			err = w.add(n, nil, path)
		}
	}
	return err
}

// addNamesToSections is called before a thread removes or renames paths. It records the change under each lock of the
// thread's process and its ancestors, and fails if one is lost or stays expired.
func (m *Mount) addNamesToSections(thread uint32, paths ...string) error {
	list, err := m.sections(thread, nil)
	for _, w := range list {
		if err == nil {
			err = w.add(nil, paths, paths...)
		}
	}
	return err
}

// manyWritten bounds what is remembered of the changes under a program's lock. After that many written files, the
// closed ones are dropped.
const manyWritten = 1024

// add records a change under the program's lock w, and reports paths to the replica. n is the written file, or nil.
// names are the removed or renamed paths, which sendNames waits for.
func (w *writeState) add(n *node, names []string, paths ...string) error {
	w.mu.Lock()
	if w.written == nil {
		w.written = make(map[*node]bool)
	}
	var check []*node
	if n != nil && !w.written[n] {
		if w.written[n] = true; len(w.written)%manyWritten == 0 {
			check = slices.Collect(maps.Keys(w.written))
		}
	}
	// The list is bounded. The changes of its oldest names have long been sent to the peers.
	if w.names = append(w.names, names...); len(w.names) > 2*manyWritten {
		w.names = slices.Delete(w.names, 0, manyWritten)
	}
	w.mu.Unlock()
	for _, other := range check {
		if other != n && !other.isOpen() {
			w.mu.Lock()
			delete(w.written, other)
			w.mu.Unlock()
		}
	}
	if s := w.section(); s != nil {
		return s.Add(paths)
	}
	return nil
}

func (n *node) isOpen() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.opened > 0
}

// sendNames waits for the peers to store the removals and renames that were made under the lock of n. It runs before an
// unlock, because programs commit by deleting a journal, and cannot fsync a file that is gone.
func (n *node) sendNames(request *fuse.Context) error {
	w := n.locks.claim.Load()
	if w == nil {
		return nil
	}
	w.mu.Lock()
	names := w.names
	w.names = nil
	w.mu.Unlock()
	if w.section() == nil || len(names) == 0 {
		return nil
	}
	ctx, cancel := withLazyTimeout(request, max(n.m.o.WriteWait, absentWait))
	defer cancel()
	return n.m.send(ctx, []*writeState{w}, names...)
}

// isLost reports whether n was used under a lock that was lost.
func (n *node) isLost() bool {
	w := n.locks.claim.Load()
	return w != nil && w.state() == lockLost || n.lost.Load()
}

// hasUnconfirmedLock reports whether a program has a lock on n that was granted without a majority, or has expired.
func (n *node) hasUnconfirmedLock() bool {
	w := n.locks.claim.Load()
	if w == nil {
		return false
	}
	hold, _ := w.held()
	return !hold.Guaranteed() || w.state() == lockExpired
}

// A lockState says what has become of a program's lock.
type lockState int

const (
	lockHeld    lockState = iota
	lockExpired           // see expiredlocks_linux.go
	lockLost
)

// state returns the state of the program's lock, without waiting. If it finds the lock lost, the handles of the files
// that were used under it get EIO from then on.
func (w *writeState) state() lockState {
	w.mu.Lock()
	hold, broken := w.hold, w.broken
	w.mu.Unlock()
	switch {
	case broken:
		return lockLost
	case hold.Valid():
		return lockHeld
	}
	if r, ok := hold.(Section); ok && !r.Lost() {
		return lockExpired
	}
	// The hold may be invalid only because follow has just replaced and released it.
	if now, _ := w.held(); now != hold {
		return w.state()
	}
	w.lose()
	return lockLost
}

func (n *node) loseLock() {
	if w := n.locks.claim.Load(); w != nil {
		w.lose()
	}
}

// lose marks the program's lock as lost. The handles of the locked file, and of those written under the lock, get EIO
// from then on.
func (w *writeState) lose() {
	w.mu.Lock()
	nodes, before := append(slices.Collect(maps.Keys(w.written)), w.n), w.broken
	w.broken = true
	hold, path := w.hold, w.path
	w.mu.Unlock()
	if before {
		return
	}
	if r, ok := hold.(Section); ok && !r.Valid() && !r.Lost() {
		r.Release() // so that it is not regained
	}
	w.n.m.o.Log.Warn("a program has lost its lock, and gets I/O errors until it opens the file again", "path", path)
	for _, n := range nodes {
		n.cutOff()
	}
}

// cutOff makes all handles of n fail, and later lookups find a new node.
func (n *node) cutOff() {
	if !n.lost.Swap(true) {
		n.detach()
	}
}

// detach makes later lookups find another node than n.
func (n *node) detach() {
	parent, name := n.m.nodes.detach(n)
	n.m.invalidator.later(func() { n.invalidate(true) })
	if parent != nil {
		parent.invalidateName(name)
	}
}

// followRenames moves the cluster's lock of each locked file to the file's current path. It also releases the idle
// holds of the nodes in renamed, which are for their old names.
func (m *Mount) followRenames(renamed ...*node) {
	for _, n := range renamed {
		if n != nil {
			n.releaseIfIdle()
		}
	}
	if !m.lockers.any.Load() {
		return
	}
	for _, w := range m.lockers.all() {
		_, held := w.held()
		if now, err := w.n.path(); err != nil || now == held {
			continue
		}
		if w.state() == lockHeld {
			w.follow()
		} else {
			w.lose()
		}
	}
}

// follow moves the cluster's lock of a renamed file to its new path. If it cannot get that lock, the program's lock is
// lost.
func (w *writeState) follow() {
	n := w.n
	ctx, cancel, claim := lockWaitContext(context.Background(), n.m.o.NameWait)
	defer cancel()
	if n.acquiring.lock(ctx) != nil {
		return // the request that holds n.acquiring asks for the lock of the new path
	}
	defer n.acquiring.unlock()
	n.mu.Lock()
	current := n.writes == w
	if current {
		w.users++
	}
	n.mu.Unlock()
	if !current {
		return
	}
	defer w.end(0)
	old, _ := w.held()
	claim.Guaranteed, claim.Shared = true, !old.Guaranteed()
	hold, path, err := n.hold(ctx, claim)
	if err != nil {
		w.lose()
		return
	}
	if w.private.Load() && !hold.Guaranteed() && w.keepPrivate(hold) != nil {
		w.lose()
	}
	w.replace(hold, path, true)
}
