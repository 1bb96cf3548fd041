//go:build !386 && !arm

package fusefs

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file keeps the kernel's cache correct. Without caching, each step of each path would cost a request. But peers
// and programs in the plain folder change files behind the kernel's back.
//
// The kernel may cache a directory's names and attributes only while the mount watches the backing directory with
// inotify. Each event invalidates one name or its attributes. The watch is added before the lookup, so that no change
// in between is missed.
//
// Attributes can be invalidated at any time. Invalidating a name blocks while a request has the directory locked, and
// that request may be waiting for another machine. So each directory has its own goroutine for names (notifyChanged).

const (
	cacheTime  = time.Hour              // how long the kernel caches what is watched
	maxAbsent  = 1000                   // cached missing names per directory
	sharedTime = 10 * time.Second       // how long no missing name is cached in a directory after a peer's change there
	answerTime = time.Second            // by then the kernel has processed the reply to a creation
	answerStep = 500 * time.Microsecond // the interval at which that is checked
	watchShare = 4                      // the mount uses 1/watchShare of the user's inotify watches; the folder needs the rest
	watchMask  = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO | unix.IN_MODIFY | unix.IN_ATTRIB | unix.IN_CLOSE_WRITE |
		unix.IN_ONLYDIR | unix.IN_EXCL_UNLINK
	namesMask = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO
)

// An invalidator watches the backing directory, and invalidates the kernel's cache of what changes there.
type invalidator struct {
	fd         int // of inotify; -1: there is none
	maxWatches int
	pace

	work    sync.WaitGroup
	reading sync.Mutex     // held while events are read and handled
	events  [64 << 10]byte // guarded by reading

	mu        sync.Mutex
	dirs      map[int32]*node
	notifying int           // goroutines that are sending invalidations
	quiet     chan struct{} // closed when there is none; nil: nobody waits for that
	closed    bool
}

// A kernelDirCache is what the kernel caches of a directory. The invalidator's mutex guards it.
type kernelDirCache struct {
	watch  int32                // 0: it is not watched, and nothing is cached
	absent map[string]bool      // names that the kernel has cached as missing
	made   map[string]time.Time // names just created in the mount; the kernel may lack the reply
	// files has the names in made that are regular files.
	files     map[string]pendingCreate
	changed   map[string]bool // names to invalidate
	notifying bool
	shared    time.Time // when a peer last changed something in it
}

// A pendingCreate tracks a file that is being created through the mount. The kernel learns of the file from the reply,
// so its inotify event needs no invalidation. The event may come before or after the reply.
type pendingCreate struct{ seen, answered bool }

// fullyWatched lists the file systems without a device number of their own on which inotify sees every change. On
// others of that kind, another machine may change files.
var fullyWatched = []int64{unix.TMPFS_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.RAMFS_MAGIC, 0x2fc12fc1} // the last is zfs

// newInvalidator starts inotify for the backing directory. If that is unavailable, the kernel caches nothing.
func newInvalidator(store string) *invalidator {
	e := &invalidator{fd: -1, pace: newPace(), dirs: make(map[int32]*node)}
	var st unix.Stat_t
	var fs unix.Statfs_t
	if unix.Stat(store, &st) != nil || unix.Statfs(store, &fs) != nil || unix.Major(st.Dev) == 0 && !slices.Contains(fullyWatched, int64(fs.Type)) {
		return e
	}
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return e
	}
	e.fd = fd
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_watches")
	limit, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	e.maxWatches = limit / watchShare
	return e
}

// close returns when the invalidator no longer accesses the backing directory.
func (e *invalidator) close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.stop()
	e.work.Wait()
	e.reading.Lock()
	defer e.reading.Unlock()
	if e.fd >= 0 {
		unix.Close(e.fd)
	}
}

// watch starts to watch a directory if it can, and reports whether it is watched.
func (d directory) watch() bool {
	n, e := d.node, d.m.invalidator
	e.mu.Lock()
	defer e.mu.Unlock()
	if watched := n.cache.watch != 0; watched || e.fd < 0 || e.closed || len(e.dirs) >= e.maxWatches || d.at == marker {
		return watched
	}
	wd, err := unix.InotifyAddWatch(e.fd, d.ref.ProcPath(), watchMask)
	if err != nil {
		return false
	}
	if old := e.dirs[int32(wd)]; old != nil { // the kernel has forgotten that one, or is about to
		old.cache = kernelDirCache{}
	}
	e.dirs[int32(wd)] = n
	n.cache = kernelDirCache{
		watch: int32(wd), absent: make(map[string]bool), made: make(map[string]time.Time), files: make(map[string]pendingCreate),
		changed: make(map[string]bool),
	}
	return true
}

// unwatch is called when the kernel has forgotten the directory.
func (n *node) unwatch() {
	e := n.m.invalidator
	e.mu.Lock()
	defer e.mu.Unlock()
	if wd := n.cache.watch; wd != 0 && e.dirs[wd] == n {
		delete(e.dirs, wd)
		_, _ = unix.InotifyRmWatch(e.fd, uint32(wd)) // it may be gone with its directory
	}
	n.cache = kernelDirCache{}
}

// isWatched reports whether a change of the attributes of n raises an event. A file needs a watch on its parent, and a
// directory one on itself. It also sets n.known, so it must be called before the attributes are read for the kernel.
func (n *node) isWatched() bool {
	n.known.Store(true)
	n.m.nodes.mu.RLock()
	parent, linked := n.parent, n.isLinked()
	n.m.nodes.mu.RUnlock()
	if !linked && !n.isRoot() {
		return false
	}
	if !n.isDir() {
		n = parent
	}
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	return n.cache.watch != 0
}

// cacheable reports whether attributes stay valid until an event. A file with hard links may change through an
// unwatched name, and a file that is not downloaded raises no events.
func (n *node) cacheable(st *unix.Statx_t) bool {
	if n.isDir() {
		return !n.m.deferred.any.Load() // a deferred request depends on the kernel asking for them
	}
	return st.Nlink == 1 && !isRemote(st) && st.Mask&statxExpected == 0
}

// keepEntry sets the timeouts in out, so that the kernel caches the name of n, and the attributes st if that is safe.
// The parent directory must be watched.
func (n *node) keepEntry(out *fuse.EntryOut, st *unix.Statx_t) {
	if isRemote(st) {
		return
	}
	out.SetEntryTimeout(cacheTime)
	if (!n.isDir() || n.isWatched()) && n.cacheable(st) {
		out.SetAttrTimeout(cacheTime)
	}
}

// invalidate drops the kernel's cached attributes of n. If content is set, it also drops the pages or the listing. It
// reports whether the kernel knows n.
func (n *node) invalidate(content bool) bool {
	from := int64(-1)
	if content {
		from = 0
	}
	n.invalidateEarlier(from)
	return n.m.server.InodeNotify(n.inode(), from, 0).Ok()
}

// absent reports whether the kernel may cache name as missing. If so, it records the name for later invalidation.
func (n *node) absent(name string) bool {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	if n.cache.watch == 0 || len(n.cache.absent) >= maxAbsent || n.m.o.Lazy { // a remote file raises no event
		return false
	}
	if time.Since(n.cache.shared) < sharedTime {
		return false
	}
	n.cache.absent[name] = true
	return true
}

// forgetAbsent invalidates the negative entries of a directory in which a peer is working, and prevents new ones for
// sharedTime. A request that waits for the peer's lock blocks invalidations, so its program would continue with
// outdated negative entries.
func (n *node) forgetAbsent() {
	n.m.invalidator.mu.Lock()
	n.cache.shared = time.Now()
	names := slices.Collect(maps.Keys(n.cache.absent))
	n.m.invalidator.mu.Unlock()
	for _, name := range names {
		n.invalidateName(name)
	}
}

// noteCreation records that a name is being made through the mount.
func (n *node) noteCreation(name string) {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	if n.cache.watch != 0 {
		n.cache.made[name] = time.Now()
	}
}

// noteFileCreation is noteCreation for a regular file, whose inotify event can then be skipped (see pendingCreate).
func (n *node) noteFileCreation(name string) {
	n.noteCreation(name)
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	if n.cache.watch != 0 {
		n.cache.files[name] = pendingCreate{}
	}
}

// endFileCreation notes the outcome of a creation. If it failed, another program may have created the file.
func (n *node) endFileCreation(name string, made bool) {
	if !made {
		n.clearName(name)
		n.invalidateName(name)
		return
	}
	n.noteCreating(name, pendingCreate{answered: true})
}

// noteCreating records that the event or the reply of a creation has occurred, and forgets the name when both have. It
// reports whether the mount is creating that file.
func (n *node) noteCreating(name string, now pendingCreate) bool {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	before, is := n.cache.files[name]
	switch {
	case !is:
		return false
	case before.seen || before.answered:
		n.cache.clearName(name)
	default:
		n.cache.files[name] = now
	}
	return true
}

// handleEvents handles a buffer of events in the format of inotify(7).
func (m *Mount) handleEvents(events []byte) {
	for len(events) >= unix.SizeofInotifyEvent {
		field := func(at int) uint32 { return binary.NativeEndian.Uint32(events[at:]) }
		end := unix.SizeofInotifyEvent + int(field(12))
		name, _, _ := bytes.Cut(events[unix.SizeofInotifyEvent:end], []byte{0})
		m.handleEvent(int32(field(0)), field(4), string(name))
		events = events[end:]
	}
}

func (m *Mount) handleEvent(wd int32, mask uint32, name string) {
	if mask&unix.IN_Q_OVERFLOW != 0 {
		m.eventsLost()
		return
	}
	e := m.invalidator
	e.mu.Lock()
	n := e.dirs[wd]
	if mask&unix.IN_IGNORED != 0 {
		if n != nil {
			delete(e.dirs, wd)
			n.cache = kernelDirCache{}
		}
		e.mu.Unlock()
		return
	}
	e.mu.Unlock()
	switch {
	case n == nil:
	case name == "":
		n.invalidate(false)
	case mask&namesMask == 0 && n.attributesChanged(name):
	case mask&namesMask == unix.IN_CREATE && n.noteCreating(name, pendingCreate{seen: true}):
	default:
		n.invalidateName(name)
	}
	if mask&unix.IN_MOVED_FROM != 0 && m.lockers.any.Load() && !m.following.Swap(true) {
		e.work.Go(func() {
			m.following.Store(false)
			m.followRenames()
		})
	}
}

// attributesChanged invalidates the attributes of a name, and reports whether the kernel knows the name.
func (n *node) attributesChanged(name string) bool {
	c := n.child(name)
	if c == nil {
		return false
	}
	if !c.known.Swap(false) {
		return true // they are already invalid, and were not requested since
	}
	if c.invalidate(false) {
		return true
	}
	c.known.Store(true)
	return false
}

// eventsLost invalidates everything, because the event queue has overflowed.
func (m *Mount) eventsLost() {
	e := m.invalidator
	e.mu.Lock()
	names := make(map[*node][]string, len(e.dirs))
	for _, n := range e.dirs {
		names[n] = slices.Collect(maps.Keys(n.cache.absent))
	}
	e.mu.Unlock()
	for n, absent := range names {
		n.invalidate(true)
		n.invalidateNames(absent)
	}
}

// Settle returns when all changes so far are invalidated in the kernel. It waits a second at most, because a request
// that waits for another machine's lock may block a directory.
func (m *Mount) Settle(ctx context.Context) {
	m.endBriefKeeping(ctx)
	m.awaitInvalidations(ctx)
}

func (m *Mount) awaitInvalidations(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	e := m.invalidator
	_ = m.readQueued(ctx) // readEvents reports an error
	e.mu.Lock()
	if e.notifying > 0 && e.quiet == nil {
		e.quiet = make(chan struct{})
	}
	quiet := e.quiet
	e.mu.Unlock()
	if quiet != nil {
		select {
		case <-quiet:
		case <-ctx.Done():
		}
	}
}

// invalidateName schedules the invalidation of a name in the directory n.
func (n *node) invalidateName(name string) {
	e := n.m.invalidator
	e.mu.Lock()
	defer e.mu.Unlock()
	if n.cache.watch == 0 {
		return
	}
	delete(n.cache.files, name) // another program may have created the file that is there now
	n.cache.changed[name] = true
	if !n.cache.notifying {
		n.cache.notifying = true
		e.start(n.notifyChanged)
	}
}

// later runs f, which sends an invalidation, in its own goroutine. Settle waits for it.
func (e *invalidator) later(f func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.start(f)
}

// start runs f, which sends an invalidation, in its own goroutine. The caller holds the mutex.
func (e *invalidator) start(f func()) {
	if e.closed {
		return
	}
	e.notifying++
	e.work.Go(func() {
		f()
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.notifying--; e.notifying == 0 && e.quiet != nil {
			close(e.quiet)
			e.quiet = nil
		}
	})
}

// notifyChanged invalidates the changed names in the directory n, until none is left.
func (n *node) notifyChanged() {
	e := n.m.invalidator
	for {
		e.mu.Lock()
		names := n.cache.changed
		if len(names) == 0 {
			n.cache.notifying = false
			e.mu.Unlock()
			return
		}
		n.cache.changed = make(map[string]bool)
		e.mu.Unlock()
		for name := range names {
			n.nameChanged(name)
		}
	}
}

// nameChanged invalidates a name in the directory n. If the kernel already has the right node for it, only the node's
// cached data is dropped.
func (n *node) nameChanged(name string) {
	var child *node
	var stays bool
	for {
		var st unix.Statx_t
		child = n.child(name)
		err := n.withDir(func(d directory) error { return d.ref.StatName(name, &st) })
		stays = err == nil && child != nil && child == n.m.nodes.nodeOf(identityOf(&st)) && !n.expected(name).takesName()
		if stays && child.invalidate(child.isDir()) {
			n.clearName(name)
			return
		}
		if err != nil || !n.isCreating(name) {
			break
		}
		// The kernel may not have processed the reply to the mount's own creation yet.
		time.Sleep(answerStep)
	}
	n.clearName(name)
	// A file keeps its node if it has only a new inode in the kernel, or may have been evicted or have arrived.
	if !stays && !n.m.o.Lazy && !child.isRemote() {
		n.dropChild(name, child)
	}
	n.m.dirLocks.await(n)
	n.m.server.EntryNotify(n.id, name)
	if child != nil {
		child.invalidate(child.isDir())
	}
	if child != nil && child.isDir() {
		if _, err := child.path(); err == errNameless { // it was moved to the history with its contents
			child.invalidateNames(nil)
		}
	}
	n.invalidate(true)
}

// invalidateNames schedules the invalidation of names, and of all known children of the directory n.
func (n *node) invalidateNames(names []string) {
	n.m.nodes.mu.RLock()
	names = slices.AppendSeq(names, maps.Keys(n.children))
	n.m.nodes.mu.RUnlock()
	for _, name := range names {
		n.invalidateName(name)
	}
}

// isCreating reports whether the kernel may still be waiting for the answer to its creation of a name.
func (n *node) isCreating(name string) bool {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	since, is := n.cache.made[name]
	return is && time.Since(since) < answerTime
}

// clearName forgets that a name is being created, or is cached as missing.
func (n *node) clearName(name string) {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	n.cache.clearName(name)
}

func (k *kernelDirCache) clearName(name string) {
	delete(k.made, name)
	delete(k.files, name)
	delete(k.absent, name)
}
