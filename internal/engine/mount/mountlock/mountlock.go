// Package mountlock takes the cluster's lock of a path before a mount changes the path (see package fusefs). Such a
// lock is a PathLock, or hold for short. The replica then finds the change on disk, like any other, and publishes it
// under the same lock. A second request would queue behind the nodes that wait for the first.
//
// A hold goes through these steps:
//
//  1. It uses a delegation that this node already has (use.go), or asks the lock service (hold.go).
//  2. It waits until the newest versions of its paths are in the folder. Acquire then returns.
//  3. The mount changes the files, and calls End.
//  4. The lock is released when the changes are published, or after a timeout. release.go lists the calls.
//
// A hold may also carry a program's lock, from flock or fcntl. The changes under that form a section (package fence),
// and the release also waits until peers have them. A program's lock that lasts is shown to all nodes, and may be
// shared with them (program.go). If it expires, it is reacquired, provided that no other node has used it
// (reacquire.go). If it is lost, its changes are withheld until it is known whether another node has changed the same
// files (lost.go).
//
// fsync.go makes fsync wait for peers. lease.go says how long a program waits while the leader does not answer, and
// offline.go which locks it gets without a majority. Commands such as restore take holds too (command.go).
package mountlock

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/engine/disk/events"
	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/mount/fence"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/engine/state/problems"
	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// A Host is what a Manager needs of its replica. The loop calls it.
type Host interface {
	Arrivals
	Local
	Files
	// SharesLocks reports whether the cluster has another member, which locks must keep out.
	SharesLocks() bool
	// CheckOut returns the token of this node's check-out (resonate lock -offline) that covers s. Any goroutine may
	// call it.
	CheckOut(s locking.Scope) (_ locking.Token, ok bool)
	// CountIncoming returns how many paths have a peer's version waiting.
	CountIncoming() int
	// Prioritize fetches the incoming versions of the covered paths first.
	Prioritize(covers func(string) bool)
	// SkipWait has new paths published without waiting for an ignore file that may still be written, because a program
	// waits for them.
	SkipWait(paths ...string)
	// AwaitsVersion reports whether a version of a covered path is on its way in, and arrives by itself. With retried,
	// a version also counts if its download has to be requested again. With all, the versions of other paths count too.
	AwaitsVersion(covers func(string) bool, retried, all bool) bool
	// Expects reports whether the mount shows a version of a covered path that is not in the folder yet.
	Expects(covers func(string) bool) bool
	// Resume retries publishing and applying at a path that was blocked by a lock.
	Resume(path string)
}

// Local is what a Manager needs to know of unpublished changes. The loop calls it.
type Local interface {
	pathview.Source
	// Observe scans paths as if the watcher had reported them.
	Observe(paths ...string)
	// OtherNames returns the name that a file had before an unpublished rename, and with linked its hard links.
	OtherNames(path string, linked bool) []string
}

// Files is what a Manager needs of its replica to resolve a lost lock. The loop calls it.
type Files interface {
	// DropChange forgets the unpublished change of a path.
	DropChange(path string)
	// MoveAside makes a conflict copy of the file at a path, and reports whether it could. It removes the shared
	// memory of a database instead.
	MoveAside(path string) bool
	// Refetch forgets what is on disk at a path, and fetches the synced version. With unknown, no peer has heard of
	// that version, and it is forgotten too.
	Refetch(path string, unknown bool)
}

// isUnsent reports whether path has a local change that is being read, or waits to be published.
func (m *Manager) isUnsent(path string) bool {
	return m.Host.Paths().Flags(path).Any(pathview.Changed | pathview.Reading)
}

// isBeingRead reports whether the file at path is being hashed now. That takes as long as its size requires.
func (m *Manager) isBeingRead(path string) bool {
	flags := m.Host.Paths().Flags(path)
	return flags.Any(pathview.Reading) && !flags.Any(pathview.Unsteady)
}

// hasUnpublishedEdit reports whether path has a local change that waits to be published, and is no deletion.
func (m *Manager) hasUnpublishedEdit(path string) bool {
	return m.Host.Paths().Flags(path).Any(pathview.Changed) && !m.Host.Paths().IsDeleted(path)
}

// Config has the dependencies of a Manager.
type Config struct {
	Self         merkle.NodeID
	ReadOnly     bool // without a majority of the voters, no change is allowed
	Folder       *folder.Folder
	Catalog      *catalog.Catalog
	Loop         *loop.Loop
	Events       *events.Source
	Problems     *problems.Set
	Sessions     *session.Manager
	Replication  *replication.Tracker
	Barriers     *barriers.Set
	PublishLocks *publishlock.Manager
	Locks        *lockservice.Service // nil: no change needs a lock. It may be set until the loop runs
	Host         Host
	Log          *slog.Logger
}

// A Manager has the holds of one replica: the locks that its mount and its commands have on paths. Any goroutine but
// the loop may call Wrote and the methods that take a context. Withholds and ShowIn use only atomics and mutexes, so
// any goroutine may call them. Load and Close are for the replica's start and end. Only the loop may call the other
// exported methods.
type Manager struct {
	Config
	fences *fence.Table

	settle   atomic.Pointer[func(context.Context)] // see ShowIn; nil: there is no mount
	released released
	private  private

	mu     sync.Mutex
	byPath map[string][]*PathLock // by each of their paths
	// trees has the holds that cover a whole directory.
	trees []*PathLock
	// programs has the holds under which a program has a flock or fcntl lock now.
	programs []*PathLock
	// fastPath is true while useNow may grant holds without asking the loop.
	fastPath bool

	// checkingIn has the scopes of the offline locks that are being released (EndCheckOut). mu guards it.
	checkingIn []locking.Scope

	// ending has the released holds, which end when their changes are published.
	ending        []*PathLock
	endedLast     time.Time
	expiryCheckAt time.Time // when reacquireExpired is due
	lost          map[*fence.Section]*resolution
	yielding      map[string]*fence.Section // the paths that are to get a peer's version, whatever is synced here
}

// New returns a Manager without holds. Call Load next.
func New(c Config) *Manager {
	return &Manager{
		Config: c, released: released{more: make(chan struct{}, 1)}, byPath: make(map[string][]*PathLock),
		lost: make(map[*fence.Section]*resolution), yielding: make(map[string]*fence.Section),
	}
}

// Load reads which paths programs were changing under their locks when the last run ended. Those locks count as lost.
func (m *Manager) Load() (err error) {
	m.fences, err = fence.Open(statefile.Fences.Path(m.Folder.State))
	return err
}

// Close closes the log of the paths that programs have changed under their locks.
func (m *Manager) Close() {
	if m.fences != nil {
		_ = m.fences.Close() // after a failure, the next run resolves more sections than it has to
	}
}

// ShowIn registers a mount. settle must block until the mount's kernel cache shows all changes in the folder.
func (m *Manager) ShowIn(settle func(context.Context)) { m.settle.Store(&settle) }

// Settle returns when the mount, if there is one, shows all that is in the folder.
func (m *Manager) Settle(ctx context.Context) {
	if settle := m.settle.Load(); settle != nil {
		(*settle)(ctx)
	}
}

// StartBarrier returns the barrier that brings the newest versions under a new grant. See barriers.Set.AfterGrant.
func (m *Manager) StartBarrier(g *locking.Grant, about locking.Scope, only bool) *barriers.Barrier {
	m.expiryCheckAt = time.Time{} // an expired hold would keep this lock in use
	return m.Barriers.AfterGrant(g, about, only, m.settle.Load() != nil)
}

// Any reports whether the mount or a command has a PathLock.
func (m *Manager) Any() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.byPath)+len(m.trees)+len(m.ending) > 0
}

// Covers reports whether the mount or a command has locked path, and as ready, whether the peers have announced their
// versions since the lock was granted. A command's lock no longer counts once they have, so that its change waits like
// any change in the plain folder.
func (m *Manager) Covers(path string) (held, ready bool) {
	h := m.lockAt(path)
	if h == nil || h.o.command && h.ready() {
		return false, false
	}
	return true, h.ready()
}

// TokenFor returns the token of the mount's lock under which path is changed. ready says that the peers have announced
// their versions since the lock was granted. held is false if there is no lock, or if it is lost or does not cover s.
func (m *Manager) TokenFor(s locking.Scope, path string) (token merkle.Token, held, ready bool) {
	if h := m.lockAt(path); h != nil && (!h.ready() || h.check(s)) {
		return merkle.Token(h.token()), true, h.ready()
	}
	return token, false, false
}

// Drop ends a PathLock at once. Its changes must be published already.
func (m *Manager) Drop(h *PathLock) {
	if h.grant != nil {
		h.drop()
	}
}

// InSection reports whether a path was changed under a program's lock, and the next holder of that lock needs it.
func (m *Manager) InSection(path string) bool { return m.fences.StateOf(path) != fence.None }

// Yields reports whether path must take a peer's version, whatever is synced here. That is so if a program here has
// lost its lock, and another node has continued without its changes.
func (m *Manager) Yields(path string) bool { return m.yielding[path] != nil }

// Yielded records that a path has received the peer's version that it had to take after a lost lock. It is then synced
// as usual.
func (m *Manager) Yielded(path string) { m.resolve(m.yielding[path], path) }

func onePath(path string) locking.Scope { return locking.Scope{Kind: locking.OnePath, Path: path} }

// InScopes reports whether path is in one of scopes.
func InScopes(scopes []locking.Scope, path string) bool {
	return slices.ContainsFunc(scopes, func(s locking.Scope) bool { return s.Covers(onePath(path)) })
}

// Higher returns the higher of two tokens.
func Higher(t, u merkle.Token) merkle.Token {
	if t.Compare(u) < 0 {
		return u
	}
	return t
}
