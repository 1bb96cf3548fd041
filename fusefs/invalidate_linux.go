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

// The kernel may cache a directory's entries and attributes while the mount watches its backing directory in the store.
// Each event there invalidates one, whether a peer's version or a program in the plain folder caused it. The watch is
// added before the lookup, so that no change in between is missed.
//
// Attributes can be invalidated at any time. Invalidating a name blocks while a request changes names in that
// directory. So that runs in a separate goroutine for each directory, or a slow lock of another node would delay all.

const (
	keepTime   = time.Hour              // how long the kernel caches what is watched
	mostAbsent = 1000                   // cached missing names per directory
	sharedTime = 10 * time.Second       // how long no missing name is cached in a directory after a peer's change there
	answerTime = time.Second            // after this, the kernel has the answer to a creation
	answerStep = 500 * time.Microsecond // the interval at which that is checked
	watchShare = 4                      // the mount uses 1/watchShare of the user's inotify watches; the folder needs the rest
	watchMask  = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO | unix.IN_MODIFY | unix.IN_ATTRIB | unix.IN_CLOSE_WRITE |
		unix.IN_ONLYDIR | unix.IN_EXCL_UNLINK
	namesMask = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO
)

// An invalidator watches the store, and invalidates the kernel's cache of what changes there.
type invalidator struct {
	fd   int // of inotify; -1: there is none
	most int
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
	watch     int32                    // 0: it is not watched, and nothing is cached
	absent    map[string]bool          // names that the kernel has cached as missing
	made      map[string]time.Time     // names that were made through the mount lately: the kernel may not have the answer yet
	files     map[string]pendingCreate // those of them that are files
	changed   map[string]bool          // names to invalidate
	notifying bool
	shared    time.Time // when a peer last changed something in it
}

// A pendingCreate is a file that is being created through the mount. The kernel learns of it from the answer, so its
// event, which may come before or after the answer, needs no invalidation.
type pendingCreate struct{ seen, answered bool }

// fullyWatched lists the file systems without a device number of their own on which inotify sees every change. On
// others of that kind, another machine may change files.
var fullyWatched = []int64{unix.TMPFS_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.RAMFS_MAGIC, 0x2fc12fc1} // the last is zfs

// newInvalidator starts inotify for the store. If that is unavailable, the kernel caches nothing.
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
	e.most = limit / watchShare
	return e
}

// close returns when the invalidator no longer accesses the store.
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
	if watched := n.kept.watch != 0; watched || e.fd < 0 || e.closed || len(e.dirs) >= e.most || d.at == marker {
		return watched
	}
	wd, err := unix.InotifyAddWatch(e.fd, d.ref.ProcPath(), watchMask)
	if err != nil {
		return false
	}
	if old := e.dirs[int32(wd)]; old != nil { // the kernel has forgotten that one, or is about to
		old.kept = kernelDirCache{}
	}
	e.dirs[int32(wd)] = n
	n.kept = kernelDirCache{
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
	if wd := n.kept.watch; wd != 0 && e.dirs[wd] == n {
		delete(e.dirs, wd)
		_, _ = unix.InotifyRmWatch(e.fd, uint32(wd)) // it may be gone with its directory
	}
	n.kept = kernelDirCache{}
}

// isWatched is called before the kernel gets the node's attributes, and reports whether their changes raise events. A
// directory's attributes change with its contents, so it needs its own watch.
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
	return n.kept.watch != 0
}

// cacheable reports whether attributes stay valid until an event. A file with hard links may change through an
// unwatched name, and a file that is not downloaded raises no events.
func (n *node) cacheable(st *unix.Statx_t) bool {
	if n.isDir() {
		return !n.m.deferred.any.Load() // a deferred request depends on the kernel asking for them
	}
	return st.Nlink == 1 && !isRemote(st) && st.Mask&statxExpected == 0
}

// keepEntry lets the kernel cache the name of n in a watched directory, and its attributes st.
func (n *node) keepEntry(out *fuse.EntryOut, st *unix.Statx_t) {
	if isRemote(st) {
		return
	}
	out.SetEntryTimeout(keepTime)
	if (!n.isDir() || n.isWatched()) && n.cacheable(st) {
		out.SetAttrTimeout(keepTime)
	}
}

// invalidate drops the kernel's cached attributes of n, and with content its pages or its listing. It reports whether
// the kernel knows n.
func (n *node) invalidate(content bool) bool {
	from := int64(-1)
	if content {
		from = 0
	}
	n.invalidateEarlier(from)
	return n.m.server.InodeNotify(n.inode(), from, 0).Ok()
}

// absent reports whether the kernel may cache a name as missing, and if so notes that.
func (n *node) absent(name string) bool {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	if n.kept.watch == 0 || len(n.kept.absent) >= mostAbsent || n.m.o.Lazy { // a file that is not downloaded appears without an event
		return false
	}
	if time.Since(n.kept.shared) < sharedTime {
		return false
	}
	n.kept.absent[name] = true
	return true
}

// forgetAbsent makes the kernel forget the missing names of a directory in which a peer is at work, and cache none for
// a while. A program that waits for that peer's lock blocks their invalidation, and goes on before it.
func (n *node) forgetAbsent() {
	n.m.invalidator.mu.Lock()
	n.kept.shared = time.Now()
	names := slices.Collect(maps.Keys(n.kept.absent))
	n.m.invalidator.mu.Unlock()
	for _, name := range names {
		n.changes(name)
	}
}

// makes notes that a name is being made through the mount.
func (n *node) makes(name string) {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	if n.kept.watch != 0 {
		n.kept.made[name] = time.Now()
	}
}

// makesFile is makes for a file.
func (n *node) makesFile(name string) {
	n.makes(name)
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	if n.kept.watch != 0 {
		n.kept.files[name] = pendingCreate{}
	}
}

// madeFile notes the outcome of a creation. If it failed, another program may have created the file.
func (n *node) madeFile(name string, made bool) {
	if !made {
		n.settled(name)
		n.changes(name)
		return
	}
	n.noteCreating(name, pendingCreate{answered: true})
}

// noteCreating notes the event or the answer of a file's creation, and reports whether the mount is creating it.
func (n *node) noteCreating(name string, now pendingCreate) bool {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	before, is := n.kept.files[name]
	switch {
	case !is:
		return false
	case before.seen || before.answered:
		n.kept.settled(name)
	default:
		n.kept.files[name] = now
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
			n.kept = kernelDirCache{}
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
		n.changes(name)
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
		names[n] = slices.Collect(maps.Keys(n.kept.absent))
	}
	e.mu.Unlock()
	for n, absent := range names {
		n.invalidate(true)
		n.changesAll(absent)
	}
}

// Settle returns when all changes so far are invalidated in the kernel. It waits a second at most, because a request
// that waits for another node's lock may block a directory.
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

// changes schedules the invalidation of a name in the directory n.
func (n *node) changes(name string) {
	e := n.m.invalidator
	e.mu.Lock()
	defer e.mu.Unlock()
	if n.kept.watch == 0 {
		return
	}
	delete(n.kept.files, name) // another program may have created the file that is there now
	n.kept.changed[name] = true
	if !n.kept.notifying {
		n.kept.notifying = true
		e.start(n.notifyChanged)
	}
}

// later runs f, which sends an invalidation, in its own goroutine. Settle waits for it.
func (e *invalidator) later(f func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.start(f)
}

// start is later for a caller that holds the mutex.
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
		names := n.kept.changed
		if len(names) == 0 {
			n.kept.notifying = false
			e.mu.Unlock()
			return
		}
		n.kept.changed = make(map[string]bool)
		e.mu.Unlock()
		for name := range names {
			n.nameChanged(name)
		}
	}
}

// nameChanged makes the kernel look a name up again, unless it already has the right node.
func (n *node) nameChanged(name string) {
	var child *node
	var stays bool
	for {
		var st unix.Statx_t
		child = n.child(name)
		err := n.in(func(d directory) error { return d.ref.StatName(name, &st) })
		stays = err == nil && child != nil && child == n.m.nodes.nodeOf(identityOf(&st)) && !n.expected(name).takesName()
		if stays && child.invalidate(child.isDir()) {
			n.settled(name)
			return
		}
		if err != nil || !n.isCreating(name) {
			break
		}
		time.Sleep(answerStep)
	}
	n.settled(name)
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
			child.changesAll(nil)
		}
	}
	n.invalidate(true)
}

// changesAll is changes for names, and for all known names in the directory n.
func (n *node) changesAll(names []string) {
	n.m.nodes.mu.RLock()
	names = slices.AppendSeq(names, maps.Keys(n.children))
	n.m.nodes.mu.RUnlock()
	for _, name := range names {
		n.changes(name)
	}
}

// isCreating reports whether the kernel may still be waiting for the answer to its creation of a name.
func (n *node) isCreating(name string) bool {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	since, is := n.kept.made[name]
	return is && time.Since(since) < answerTime
}

// settled forgets what was noted of a name.
func (n *node) settled(name string) {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	n.kept.settled(name)
}

func (k *kernelDirCache) settled(name string) {
	delete(k.made, name)
	delete(k.files, name)
	delete(k.absent, name)
}
