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

// While a program holds flock or fcntl on a file, all that it changes belongs to that lock, whichever file it is in,
// and so does what its child processes change. The mount reports each such path to the folder (see Section). If the
// cluster's lock is lost, the locked file and the written ones are cut off from their names: their handles get EIO, and
// a new open gets a new node. The program can change nothing else either, until it unlocks.

// fenced is the part of a writing that is about a program's lock. The mutex of the writing guards it.
type fenced struct {
	written map[*node]bool // the open files that were written under the lock
	names   []string       // removed or renamed under it, and not known to be at a peer
	broken  bool           // the lock was lost
}

// section returns the hold as a Section; nil if it is none.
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

// set notes the processes that hold locks under w; none: w is no program's lock any more.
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

// all returns the writings under which programs hold locks.
func (l *lockers) all() []*writeState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.processes))
}

// of returns those of a thread's process and of its ancestors.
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

// sections returns the locks that a thread's change of a file belongs to. n is nil for a name. The error is EIO if one
// of them was lost.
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

// addToSections is called before a thread creates the file at a path, or writes to n there.
func (m *Mount) addToSections(thread uint32, n *node, path string) error {
	list, err := m.sections(thread, n)
	for _, w := range list {
		if err == nil {
			err = w.add(n, nil, path)
		}
	}
	return err
}

// addNamesToSections is called before a thread removes or renames paths.
func (m *Mount) addNamesToSections(thread uint32, paths ...string) error {
	list, err := m.sections(thread, nil)
	for _, w := range list {
		if err == nil {
			err = w.add(nil, paths, paths...)
		}
	}
	return err
}

// manyWritten is the number of written files at which those are forgotten that are not open any more.
const manyWritten = 1024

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
	if w.names = append(w.names, names...); len(w.names) > 2*manyWritten { // the earlier ones have long been sent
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

// sendNames returns when the names that were removed or renamed under the lock of n are as durable as Folder.Sync makes
// them. It runs before an unlock. Programs commit in this way, and cannot fsync a file that is gone.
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

// isLockedHereAlone reports whether a program has a lock on n that was granted without a majority, or has expired.
func (n *node) isLockedHereAlone() bool {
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

// state returns the state of the program's lock, and cuts its files off if it finds it lost. It does not wait.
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
	if now, _ := w.held(); now != hold { // it was released after a rename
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
		parent.changes(name)
	}
}

// followRenames moves the cluster's lock of each locked file to the path that it has now. renamed are nodes that are
// known to have another name: their idle locks are released.
func (m *Mount) followRenames(renamed ...*node) {
	for _, n := range renamed {
		if n != nil {
			n.endRest()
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

func (w *writeState) follow() {
	n := w.n
	ctx, cancel, claim := waiting(context.Background(), n.m.o.NameWait)
	defer cancel()
	if n.asking.lock(ctx) != nil {
		return // its holder requests the lock of the new path
	}
	defer n.asking.unlock()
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
