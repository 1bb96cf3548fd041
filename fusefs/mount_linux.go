//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/kernel"
	"resonate/pkg/sys/process"
	"resonate/pkg/text/quote"
)

// This file mounts and unmounts the file system. Each request passes three layers: lockRecorder, truncateFlusher and
// server.

// A Mount is a folder that is mounted.
type Mount struct {
	o      Options
	owner  fuse.Owner // of this process
	umask  uint32     // of this process
	root   *safefs.Root
	prefix string // the kernel's path of the backing directory, with a slash behind it
	server *fuse.Server
	closed chan struct{} // closed when no more requests are served

	closing sync.RWMutex // guards root against the folder's calls, which may come after the end

	nodes    table
	handles  handles
	listings listings
	stale    staleNames
	deferred deferred
	dirLocks dirLocks
	stable   stableAttrs
	lockers  lockers
	former   formerLockers
	unsynced unsynced
	keeping  nodeSet // nodes that show an old version to some readers
	// rewriting has the nodes that were opened with O_TRUNC, and whose new content may not be sent yet.
	rewriting nodeSet
	// flushed has the nodes in rewriting whose last descriptor may just have been closed.
	flushed     nodeSet
	marks       lockMarks
	edits       atomic.Uint64 // counts the attempts to swap a peer's edit in, which outdate a lookup's stat
	following   atomic.Bool   // followRenames is about to run
	invalidator *invalidator
	pinned      atomic.Int64 // directories that have a descriptor
	maxPinned   int64

	mu      sync.Mutex
	waiting waits // which local lock owner waits for which
}

// A server answers the kernel's requests. It refuses those that it does not know.
type server struct {
	fuse.RawFileSystem
	*Mount
}

// request returns the context of a request.
func request(cancel <-chan struct{}, in *fuse.InHeader) *fuse.Context {
	return &fuse.Context{Caller: in.Caller, Cancel: cancel}
}

// hasRenameat2 is replaced in tests. Without that call the replica moves files by hard links. A descriptor then does
// not follow its file, so the mount could not tell that a program writes to one that has gone to the history.
var hasRenameat2 = kernel.HasRenameat2

// New mounts a folder. A mountpoint that a dead daemon has left is cleared first.
//
// The mount is for other processes: one that is killed while it waits for its own mount never exits. So New does not
// call go-fuse's WaitMount, which opens a file there. On Linux the mount is ready without it.
func New(o Options) (_ *Mount, err error) {
	if !hasRenameat2() {
		return nil, fmt.Errorf("cannot mount %s: that needs renameat2 (Linux 3.15, and a container that permits it): "+
			"start without -mount, and use the plain folder", o.Dir)
	}
	if err := prepare(o.Dir); err != nil {
		return nil, err
	}
	m := &Mount{
		o: o, owner: fuse.Owner{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())}, closed: make(chan struct{}),
		umask: ownUmask(), maxPinned: maxPinned(), waiting: make(waits),
	}
	if err := m.openBackingDir(); err != nil {
		return nil, err
	}
	if o.Lazy && o.Inodes != "" {
		m.stable.table.load(o.Inodes)
	}
	m.loadFormerLockers()
	m.invalidator = newInvalidator(o.BackingDir)
	defer protectMountPoint(o.Dir)()
	if m.server, err = fuse.NewServer(lockRecorder{truncateFlusher{&server{fuse.NewDefaultRawFileSystem(), m}}}, o.Dir, mountOptions(o)); err != nil {
		m.closeBackingDir()
		return nil, cannotMount(o.Dir, err)
	}
	raiseMaxProcs()
	m.invalidator.work.Go(m.readEvents)
	o.Folder.SetView(m)
	go func() {
		defer close(m.closed)
		m.server.Serve()
		m.closeBackingDir() // not earlier: requests may still be served when Close returns
	}()
	if device, err := deviceOf(o.Dir); err == nil {
		m.former.mu.Lock()
		m.former.device = device
		m.former.mu.Unlock()
		// Raise the read-ahead. Only root may; without it, the first read of a file has two thirds of the speed.
		_ = os.WriteFile(fmt.Sprintf("/sys/class/bdi/%d:%d/read_ahead_kb", unix.Major(device), unix.Minor(device)), []byte("1024"), 0)
	}
	return m, nil
}

// deviceOf returns the device number of a path, without a request to its file system.
func deviceOf(path string) (uint64, error) {
	if !kernel.HasStatx() {
		return deviceWithoutStatx(path)
	}
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, 0, &st)
	return unix.Mkdev(st.Dev_major, st.Dev_minor), err
}

// deviceWithoutStatx looks a mount of resonate up in the table of mounts, and asks any other file system. A mount whose
// daemon has died is no longer in that table, and gives ENOTCONN.
func deviceWithoutStatx(path string) (uint64, error) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	if resolved, err := safefs.Ref(fd).Path(); err == nil {
		var major, minor uint32
		if _, err := fmt.Sscanf(ownDevice(resolved), "%d:%d", &major, &minor); err == nil {
			return unix.Mkdev(major, minor), nil
		}
	}
	var st unix.Stat_t
	err = unix.Fstat(fd, &st)
	return uint64(st.Dev), err
}

func mountOptions(o Options) *fuse.MountOptions {
	options := &fuse.MountOptions{
		FsName: "resonate", Name: "resonate", AllowOther: o.AllowOther, Options: []string{"default_permissions"},
		EnableLocks: true, EnableAcl: true, MaxWrite: maxRequest, DirectMount: os.Geteuid() == 0,
		ExtraCapabilities: fuse.CAP_ATOMIC_O_TRUNC | fuse.CAP_HANDLE_KILLPRIV_V2 | fuse.CAP_DONT_MASK, // see owner_linux.go
	}
	if o.ReadOnly {
		options.Options = append(options.Options, "ro")
		options.DirectMountFlags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_RDONLY
	}
	return options
}

// openBackingDir opens the folder, and makes it the root node.
func (m *Mount) openBackingDir() (err error) {
	if m.root, err = safefs.Open(m.o.BackingDir); err != nil {
		return err
	}
	ref, err := m.root.Ref(".")
	if err != nil {
		return errors.Join(fmt.Errorf("open %s through /proc/self/fd, which the mount needs: %w", m.o.BackingDir, err), m.root.Close())
	}
	var st unix.Statx_t
	if m.prefix, err = ref.Path(); err == nil {
		err = ref.Stat(&st)
	}
	if err != nil {
		ref.Close()
		return errors.Join(fmt.Errorf("inspect %s: %w", m.o.BackingDir, err), m.root.Close())
	}
	m.prefix = strings.TrimSuffix(m.prefix, "/") + "/"
	m.nodes.begin(m, identityOf(&st)).file = newFile(ref, false)
	return nil
}

// closeBackingDir closes all descriptors in the backing directory. The kernel does not release its handles when the
// mount ends.
func (m *Mount) closeBackingDir() {
	m.invalidator.close()
	for _, h := range m.handles.all() {
		h.release()
	}
	m.nodes.mu.RLock()
	nodes := slices.Collect(maps.Values(m.nodes.byID))
	m.nodes.mu.RUnlock()
	for _, n := range nodes {
		if n.isDir() {
			n.unpin()
		}
	}
	m.closing.Lock()
	defer m.closing.Unlock()
	m.root.Close()
}

// raiseMaxProcs raises GOMAXPROCS by the number of go-fuse's readers, which is one more than there are processors, up
// to 17. Each reader blocks in read(2), and occupies a processor until Go's monitor notices. Without the increase, all
// other goroutines would wait for that.
var raiseMaxProcs = sync.OnceFunc(func() {
	n := runtime.GOMAXPROCS(0)
	runtime.GOMAXPROCS(n + min(max(n, 2), 16) + 1)
})

// prepare makes the mountpoint, or checks it.
func prepare(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case unix.Statfs(dir, new(unix.Statfs_t)) == unix.ENOTCONN: // the kernel answers a listing from its cache
		if err := unmountDead(dir); err != nil {
			return fmt.Errorf("%s is the mount of a dead daemon, and cannot be unmounted: %w\nUnmount it with: fusermount3 -uz %s", dir, err, quote.ShellPath(dir))
		}
		return prepare(dir)
	case errors.Is(err, os.ErrNotExist):
		return os.MkdirAll(dir, 0o755)
	case err != nil:
		return fmt.Errorf("mount at %s: %w", dir, err)
	case len(entries) > 0:
		return fmt.Errorf("mount at %s: the directory is not empty, and the mount would hide %s.\nMove that away, or name another -mount", dir, entries[0].Name())
	}
	return nil
}

// protectMountPoint makes the mountpoint writable, as fusermount3 requires. The returned function removes the write
// bits from the directory that the mount then covers. Otherwise programs would lock and write unsynced files there
// while no daemon runs.
func protectMountPoint(dir string) (mounted func()) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {} // mounting reports the cause
	}
	var st unix.Stat_t
	known := unix.Fstat(int(f.Fd()), &st) == nil && unix.Fchmod(int(f.Fd()), st.Mode&0o7777|0o200) == nil
	return func() {
		if known { // another user's directory stays as it is
			_ = unix.Fchmod(int(f.Fd()), st.Mode&0o7555)
		}
		f.Close()
	}
}

func unmountDead(dir string) error {
	if err := unix.Unmount(dir, unix.MNT_DETACH); err == nil || os.Geteuid() == 0 {
		return err
	}
	out, err := exec.Command("fusermount3", "-uz", dir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// cannotMount explains why a mount was refused.
func cannotMount(dir string, err error) error {
	remedy := "Start without -mount to use the plain folder"
	if _, lacks := os.Stat("/dev/fuse"); lacks != nil {
		remedy = "There is no /dev/fuse: load the module fuse, or give the container that device"
	} else if _, lacks := exec.LookPath("fusermount3"); lacks != nil && os.Geteuid() != 0 {
		remedy = "Install fusermount3 (package fuse3), which lets ordinary users mount"
	}
	return fmt.Errorf("mount at %s: %w\n%s", dir, err, remedy)
}

// Run serves until ctx ends, or somebody unmounts, and then unmounts.
func (m *Mount) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-m.closed:
		m.o.Log.Warn("the mount was unmounted: the plain folder is still synced", "mount", m.o.Dir)
		<-ctx.Done()
	}
	return m.Close()
}

// unmountTime is how long Close waits for the server to stop. A mount namespace that was copied earlier, such as a
// container's, keeps the mount alive.
const unmountTime = 3 * time.Second

// Close writes memory maps back, for which the Folder must still work, and unmounts. Programs that still use the mount
// get errors from now on; they are named in the log.
func (m *Mount) Close() error {
	m.saveLockers()
	defer m.saveInodes()
	select {
	case <-m.closed:
		return nil
	default:
	}
	m.writeBackAll()
	unmounted := make(chan error, 1)
	go func() { unmounted <- m.server.Unmount() }()
	var err error
	select {
	case err = <-unmounted:
	case <-time.After(unmountTime):
		m.o.Log.Warn("the mount is also visible in a container, where it stops working when this process exits", "mount", m.o.Dir)
		return nil
	}
	if err != nil {
		m.o.Log.Warn("the mount is still in use; unmounting anyway", "mount", m.o.Dir, "by", process.Using(m.o.Dir))
		defer m.writeBackAll() // those programs may have written more meanwhile
		if err := unmountDead(m.o.Dir); err != nil {
			return fmt.Errorf("unmount %s: %w\nUnmount it with: fusermount3 -uz %s", m.o.Dir, err, quote.ShellPath(m.o.Dir))
		}
		return nil // its last user ends it, or the end of this process
	}
	<-m.closed
	return nil
}

// writeBackAll makes the kernel write back what programs have stored in memory maps.
func (m *Mount) writeBackAll() {
	var files sync.WaitGroup
	defer files.Wait()
	running := make(chan struct{}, 64) // each may wait for its lock, on a thread of its own
	for _, h := range m.handles.all() {
		if h.flags&unix.O_ACCMODE == unix.O_RDWR {
			running <- struct{}{}
			files.Go(func() {
				h.n.invalidate(true) // a write that fails is an incident
				<-running
			})
		}
	}
}
