package fusefs

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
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

// The kernel keeps names and attributes of a directory for as long as the directory of the store is watched, and is told to forget what changes there: by
// whomever, a peer's version as well as a program in the plain folder. The watch comes before the look, so that nothing changes unseen in between.
//
// It may be told to forget attributes at any time. To forget a name, it waits for whoever changes names in that directory; so that is done beside the
// requests, for each directory by itself, or a slow lock of another node would hold up all.

const (
	keepTime   = time.Hour              // how long the kernel keeps what is watched
	mostAbsent = 1000                   // names of a directory that are kept as not being there
	answerTime = time.Second            // after which the kernel knows what was made through it
	answerStep = 500 * time.Microsecond // between looks whether it does
	watchShare = 4                      // the mount has this part of the watches that a user may have: the others are for the folder itself
	watchMask  = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO | unix.IN_MODIFY | unix.IN_ATTRIB | unix.IN_CLOSE_WRITE |
		unix.IN_ONLYDIR | unix.IN_EXCL_UNLINK
	namesMask = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO
)

// ears hear what changes in the store.
type invalidator struct {
	file *os.File // of inotify
	fd   int
	most int

	work    sync.WaitGroup
	reading sync.Mutex // held while events are read and dealt with

	mu        sync.Mutex
	dirs      map[int32]*node
	marks     map[int32]chan struct{} // closed when all is heard that came before
	notifying int                     // goroutines that tell the kernel of changes
	quiet     chan struct{}           // closed when there is none; nil: nobody waits for that
	closed    bool
}

// A kept says what the kernel keeps of a directory. The mutex of the ears guards it.
type kept struct {
	watch     int32                // 0: it is not watched, and nothing is kept
	absent    map[string]bool      // names that the kernel knows not to be there
	made      map[string]time.Time // names that were made through the mount lately: the kernel may not have the answer yet
	files     map[string]making    // those of them that are files
	changed   map[string]bool      // names that it is to be told of
	notifying bool
}

// A making is a file that is made through the mount. The kernel learns of it by the answer, and need not be told of the
// event, which is heard before the answer or after it.
type making struct{ seen, answered bool }

// heardOn are the file systems without a disk of their own of which all changes are heard. On others somebody else may change files.
var fullyWatched = []int64{unix.TMPFS_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.RAMFS_MAGIC, 0x2fc12fc1} // the last is zfs

// listen begins to listen. Where that is not to be had, the kernel keeps nothing.
func newInvalidator(store string) *invalidator {
	e := &invalidator{dirs: make(map[int32]*node), marks: make(map[int32]chan struct{})}
	var st unix.Stat_t
	var fs unix.Statfs_t
	if unix.Stat(store, &st) != nil || unix.Statfs(store, &fs) != nil || unix.Major(st.Dev) == 0 && !slices.Contains(fullyWatched, int64(fs.Type)) {
		return e
	}
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return e
	}
	e.file, e.fd = os.NewFile(uintptr(fd), "inotify"), fd
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_watches")
	limit, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	e.most = limit / watchShare
	return e
}

// close returns when the store is looked at no more.
func (e *invalidator) close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	if e.file != nil {
		e.file.Close()
	}
	e.work.Wait()
}

// watch has a directory be watched, and tells whether it is.
func (d directory) watch() bool {
	n, e := d.node, d.m.invalidator
	e.mu.Lock()
	watched, full := n.kept.watch != 0, e.file == nil || len(e.dirs) >= e.most
	e.mu.Unlock()
	if watched || full || d.at == marker {
		return watched
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if n.kept.watch != 0 {
		return true
	}
	wd, err := unix.InotifyAddWatch(e.fd, d.ref.ProcPath(), watchMask)
	if err != nil {
		return false
	}
	if old := e.dirs[int32(wd)]; old != nil { // the kernel has forgotten that one, or is about to
		old.kept = kept{}
	}
	e.dirs[int32(wd)] = n
	n.kept = kept{
		watch: int32(wd), absent: make(map[string]bool), made: make(map[string]time.Time), files: make(map[string]making),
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
	n.kept = kept{}
}

// hears tells whether changes of the node's attributes are heard, which the kernel is about to have. Those of a
// directory change with what is in it.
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

// lasting tells whether attributes last until that is heard: a file with several names may change by one that is
// elsewhere, and of one that is on other machines alone nothing is heard.
func (n *node) cacheable(st *unix.Statx_t) bool { return n.isDir() || st.Nlink == 1 && !isFar(st) }

// keepEntry has the kernel keep the name of n in a watched directory, and what st tells of it.
func (n *node) keepEntry(out *fuse.EntryOut, st *unix.Statx_t) {
	if isFar(st) {
		return
	}
	out.SetEntryTimeout(keepTime)
	if (!n.isDir() || n.isWatched()) && n.cacheable(st) {
		out.SetAttrTimeout(keepTime)
	}
}

// invalidate has the kernel forget the attributes of n, and with content its pages or its listing. It reports whether the
// kernel knows n.
func (n *node) invalidate(content bool) bool {
	from := int64(-1)
	if content {
		from = 0
	}
	return n.m.server.InodeNotify(n.id, from, 0).Ok()
}

// absent notes that the kernel keeps a name as not being there, and tells whether it may.
func (n *node) absent(name string) bool {
	n.m.invalidator.mu.Lock()
	defer n.m.invalidator.mu.Unlock()
	if n.kept.watch == 0 || len(n.kept.absent) >= mostAbsent || n.m.o.Far != nil { // a file may come to be elsewhere, unheard
		return false
	}
	n.kept.absent[name] = true
	return true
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
		n.kept.files[name] = making{}
	}
}

// madeFile tells that it was made, or not: then somebody else may have.
func (n *node) madeFile(name string, made bool) {
	if !made {
		n.settled(name)
		n.changes(name)
		return
	}
	n.noteCreating(name, making{answered: true})
}

// isOfMaking notes what has become of a file that is being made, and tells whether it is.
func (n *node) noteCreating(name string, now making) bool {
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

// hear tells the kernel of what changes, until the ears are closed.
func (m *Mount) readEvents() {
	if m.invalidator.file == nil {
		return
	}
	queue, err := m.invalidator.file.SyscallConn()
	buf := make([]byte, 64<<10)
	for err == nil {
		var failed error
		err = queue.Read(func(fd uintptr) bool {
			m.invalidator.reading.Lock()
			defer m.invalidator.reading.Unlock()
			size, err := unix.Read(int(fd), buf)
			if err == unix.EAGAIN {
				return false
			}
			if err != unix.EINTR {
				failed = err
			}
			m.handleEvents(buf[:max(size, 0)])
			return true
		})
		err = errors.Join(err, failed)
	}
	if _, closed := m.invalidator.file.Read(nil); !errors.Is(closed, os.ErrClosed) { // err is not to be told from others
		m.o.Log.Error("the mount no longer sees changes in the folder: restart the daemon", "cause", err)
	}
}

// heardAll takes in events as inotify(7) has them.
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
	e := m.invalidator
	e.mu.Lock()
	n := e.dirs[wd]
	switch {
	case mask&unix.IN_Q_OVERFLOW != 0:
		e.mu.Unlock()
		m.eventsLost()
		return
	case mask&unix.IN_IGNORED != 0:
		if mark := e.marks[wd]; mark != nil {
			close(mark)
			delete(e.marks, wd)
		}
		if n != nil {
			delete(e.dirs, wd)
			n.kept = kept{}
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
	case mask&namesMask == unix.IN_CREATE && n.noteCreating(name, making{seen: true}):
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

// attributesChanged has the kernel forget the attributes of a name, and tells whether it knew any.
func (n *node) attributesChanged(name string) bool {
	c := n.child(name)
	if c == nil {
		return false
	}
	if !c.known.Swap(false) {
		return true // it has forgotten them, and has not asked since
	}
	if c.invalidate(false) {
		return true
	}
	c.known.Store(true)
	return false
}

// heardNothing is called when events were lost: anything may have changed.
func (m *Mount) eventsLost() {
	e := m.invalidator
	e.mu.Lock()
	names := make(map[*node][]string, len(e.dirs))
	for _, n := range e.dirs {
		names[n] = slices.Collect(maps.Keys(n.kept.absent))
	}
	for wd, mark := range e.marks {
		close(mark)
		delete(e.marks, wd)
	}
	e.mu.Unlock()
	for n, absent := range names {
		n.invalidate(true)
		n.changesAll(absent)
	}
}

// Settle returns when the kernel has been told of all that has changed by now; not later than after a second, for who waits for another node's lock may
// stop a directory.
func (m *Mount) Settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	e := m.invalidator
	if e.idle() {
		return
	}
	select {
	case <-e.mark():
	case <-ctx.Done():
		return
	}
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

// idle tells whether the kernel knows all by now.
func (e *invalidator) idle() bool {
	if e.file == nil {
		return true
	}
	e.reading.Lock()
	defer e.reading.Unlock()
	waiting, err := unix.IoctlGetInt(e.fd, unix.TIOCINQ)
	e.mu.Lock()
	defer e.mu.Unlock()
	return err == nil && waiting == 0 && e.notifying == 0
}

// mark returns a channel that is closed when all is heard that came before: the end of a watch is told in its turn.
func (e *invalidator) mark() <-chan struct{} {
	seen := make(chan struct{})
	e.mu.Lock()
	defer e.mu.Unlock()
	wd, err := -1, error(nil)
	if e.file != nil {
		wd, err = unix.InotifyAddWatch(e.fd, "/proc/self/exe", unix.IN_DELETE_SELF)
	}
	if wd < 0 || err != nil {
		close(seen)
		return seen
	}
	e.marks[int32(wd)] = seen
	_, _ = unix.InotifyRmWatch(e.fd, uint32(wd))
	return seen
}

// changes has the kernel be told of a name in the directory n.
func (n *node) changes(name string) {
	e := n.m.invalidator
	e.mu.Lock()
	defer e.mu.Unlock()
	if n.kept.watch == 0 {
		return
	}
	delete(n.kept.files, name) // what is made now, another may have made
	n.kept.changed[name] = true
	if !n.kept.notifying {
		n.kept.notifying = true
		e.start(n.notifyChanged)
	}
}

// later runs f, which tells the kernel of a change, in a goroutine of its own. Settle waits for it.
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

// tell tells the kernel of names in the directory n, until there are no more.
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

// nameChanged has the kernel look at a name again, unless it knows what stands there.
func (n *node) nameChanged(name string) {
	var child *node
	for {
		var st unix.Statx_t
		child = n.child(name)
		err := n.in(func(d directory) error { return d.ref.StatName(name, &st) })
		if err == nil && child != nil && child == n.m.nodes.nodeOf(identityOf(&st)) && child.invalidate(child.isDir()) {
			n.settled(name)
			return
		}
		if err != nil || !n.isCreating(name) {
			break
		}
		time.Sleep(answerStep)
	}
	n.settled(name)
	if n.m.o.Far == nil { // else it may have been evicted, and keeps its node
		n.dropChild(name, child)
	}
	n.m.server.EntryNotify(n.id, name)
	if child != nil {
		child.invalidate(child.isDir())
	}
	if child != nil && child.isDir() {
		if _, err := child.path(); err == errNameless { // it has gone to the history with all that is in it
			child.changesAll(nil)
		}
	}
	n.invalidate(true)
}

// changesAll is changes for all known names in the directory n, and for some more.
func (n *node) changesAll(names []string) {
	n.m.nodes.mu.RLock()
	names = slices.AppendSeq(names, maps.Keys(n.children))
	n.m.nodes.mu.RUnlock()
	for _, name := range names {
		n.changes(name)
	}
}

// isMaking tells whether the answer may be on its way by which the kernel learns of a name that it has had made.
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

func (k *kept) settled(name string) {
	delete(k.made, name)
	delete(k.files, name)
	delete(k.absent, name)
}
