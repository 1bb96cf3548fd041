//go:build linux && (amd64 || arm64)

package kernel

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

var seeds = flag.Uint64("kernel-seeds", 30, "how many runs of random calls to compare with Linux")

// The same random calls give the same results, events and tree on a simulated disk as on ext4.
func TestSameAsLinux(t *testing.T) {
	level.E2E(t)
	var fs unix.Statfs_t
	if err := unix.Statfs(t.TempDir(), &fs); err != nil || fs.Type != unix.EXT4_SUPER_MAGIC {
		level.Unable(t, "the temporary directory is not on ext4")
	}
	var u unix.Utsname
	var major int
	_ = unix.Uname(&u) // without it, major stays 0
	if _, err := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.", &major); err != nil || major < 7 {
		level.Unable(t, "the order of rare errors and events was compared with Linux 7 alone")
	}
	defer unix.Umask(unix.Umask(umask))
	for seed := range *seeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			k := New(Options{Seed: seed, UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())})
			got := runTrial(newShell(t, k.Syscall, k.Mount("m", DiskOptions{ReusesInodes: true}).Path()), seed, 400)
			want := runTrial(newShell(t, realSyscall, t.TempDir()), seed, 400)
			for i := range want {
				if got[i] != want[i] {
					t.Fatalf("after\n%s\ngot   %s\nLinux %s", successes(want[:i]), got[i], want[i])
				}
			}
		})
	}
}

func successes(log []string) string {
	return strings.Join(slices.DeleteFunc(log, func(line string) bool { return strings.Contains(line, "= E") }), "\n")
}

// A trial is a run of random calls. No path of it leads out of its directory: links point down, and ".." is used only
// with RESOLVE_BENEATH.
type trial struct {
	*shell
	dice     *rand.Rand
	slots    [5]slot
	watchers [2]int
	log      []string
}

// A slot holds a descriptor, whose number differs between kernels.
type slot struct{ index, fd int }

func choose[T any](r *trial, among ...T) T { return among[r.dice.IntN(len(among))] }

// runTrial returns a log of all that the calls have shown.
func runTrial(s *shell, seed uint64, calls int) []string {
	s.must(unix.SYS_MKDIRAT, s.dirfd, "trial", 0o755)
	defer s.must(unix.SYS_CLOSE, s.dirfd)
	r := &trial{shell: newShell(s.t, s.syscall, s.dir+"/trial"), dice: rand.New(rand.NewPCG(seed, 0))}
	r.log = []string{"start"}
	r.watchers = [2]int{r.watch(changeEvents), r.watch(changeEvents | unix.IN_EXCL_UNLINK)}
	for i := range r.slots {
		r.slots[i] = slot{i, r.must(unix.SYS_DUP, r.dirfd)}
	}
	for range calls {
		choose(r, r.opens, r.opens, r.makes, r.moves, r.writes, r.writes,
			r.reads, r.sets, r.looks, r.locks, r.watches)()
		if seed%4 != 0 || r.dice.IntN(8) == 0 { // else events gather, and repeated ones become one
			r.noteEvents()
		}
	}
	for _, slot := range r.slots {
		r.must(unix.SYS_CLOSE, slot.fd)
	}
	r.noteEvents()
	r.noteTree(".")
	for _, fd := range []int{r.watchers[0], r.watchers[1], r.dirfd} {
		r.must(unix.SYS_CLOSE, fd)
	}
	return r.log
}

const changeEvents = unix.IN_ALL_EVENTS &^ (unix.IN_ACCESS | unix.IN_OPEN | unix.IN_CLOSE_NOWRITE)

func (r *trial) note(format string, values ...any) {
	r.log[len(r.log)-1] += " " + fmt.Sprintf(format, values...)
}

func (r *trial) noteEvents() {
	for _, fd := range r.watchers {
		r.note("%v", r.events(fd))
	}
}

// do makes a call and logs it. It reports whether the call has succeeded.
func (r *trial) do(trap uintptr, values ...any) (int, bool) {
	line := services[trap].name
	for i, value := range values {
		switch v := value.(type) {
		case slot:
			line, values[i] = line+fmt.Sprintf(" #%d", v.index), v.fd
		case ownPath:
			line, values[i] = line+" "+v.shown, v.path
		case int:
			line += fmt.Sprintf(" %#x", v)
		case string:
			line += " " + v
		case *unix.OpenHow, *[2]unix.Timespec:
			line += fmt.Sprintf(" %x", v)
		}
	}
	n, err := r.call(trap, values...)
	switch {
	case err != 0:
		line += " = " + unix.ErrnoName(err)
	case trap != unix.SYS_OPENAT && trap != unix.SYS_OPENAT2 && trap != unix.SYS_DUP:
		line += " = " + strconv.Itoa(n)
	}
	r.log = append(r.log, line)
	return n, err == 0
}

// An ownPath is an absolute path, which differs between kernels.
type ownPath struct{ shown, path string }

func (r *trial) path() string {
	return choose(r, "a", "a", "a", "b", "b", "b", "c", "c", "a/a", "a/b", "b/a", "b/b", "c/a", "a/a/a") +
		choose(r, append(make([]string, 30), "/", "/.")...)
}

func (r *trial) absolute() ownPath {
	if s := r.slot(); r.dice.IntN(3) == 0 {
		return ownPath{fmt.Sprintf("/proc/#%d", s.index), "/proc/self/fd/" + strconv.Itoa(s.fd)}
	}
	path := r.path()
	return ownPath{"/" + path, r.dir + "/" + path}
}

func (r *trial) slot() slot { return choose(r, r.slots[:]...) }

// from returns the descriptor at which a path starts.
func (r *trial) from() slot {
	if r.dice.IntN(6) == 0 {
		return r.slot()
	}
	return slot{-1, r.dirfd}
}

// file returns a slot, and whether it holds a regular file.
func (r *trial) file() (slot, bool) {
	var st unix.Stat_t
	s := r.slot()
	r.must(unix.SYS_FSTAT, s.fd, &st)
	return s, st.Mode&unix.S_IFMT == unix.S_IFREG
}

func (r *trial) offset() int { return choose(r, 0, 0, 1, 100, 4095, 4096, 5000, 8192, 20000) }

func (r *trial) opens() {
	flags := choose(r, unix.O_RDONLY, unix.O_WRONLY, unix.O_RDWR, unix.O_RDWR) | unix.O_NONBLOCK |
		choose(r, 0, 0, unix.O_CREAT, unix.O_CREAT, unix.O_CREAT|unix.O_EXCL, unix.O_DIRECTORY) |
		choose(r, 0, 0, 0, unix.O_TRUNC, unix.O_APPEND, unix.O_NOFOLLOW)
	if r.dice.IntN(6) == 0 {
		flags = unix.O_PATH | choose(r, 0, unix.O_NOFOLLOW, unix.O_DIRECTORY)
	}
	var fd int
	var ok bool
	switch r.dice.IntN(8) {
	case 0:
		fd, ok = r.do(unix.SYS_DUP, r.slot())
	case 1:
		fd, ok = r.do(unix.SYS_OPENAT, unix.AT_FDCWD, r.absolute(), flags&^unix.O_NOFOLLOW&^unix.O_CREAT, 0)
	case 2, 3:
		how := &unix.OpenHow{Flags: uint64(flags), Resolve: unix.RESOLVE_BENEATH | choose[uint64](r, 0, unix.RESOLVE_NO_SYMLINKS)}
		if flags&unix.O_CREAT != 0 {
			how.Mode = 0o666
		}
		path := choose(r, "", "", "", "", "../", "a/../") + r.path()
		fd, ok = r.do(unix.SYS_OPENAT2, slot{-1, r.dirfd}, path, how, unix.SizeofOpenHow)
	default:
		fd, ok = r.do(unix.SYS_OPENAT, r.from(), r.path(), flags, 0o666)
	}
	if s := r.slot(); ok {
		r.must(unix.SYS_CLOSE, s.fd)
		r.slots[s.index].fd = fd
		r.note("into #%d", s.index)
	}
}

func (r *trial) makes() {
	switch r.dice.IntN(6) {
	case 0:
		r.do(unix.SYS_SYMLINKAT, r.path(), r.from(), r.path())
	case 1, 2:
		r.do(unix.SYS_LINKAT, r.from(), r.path(), r.from(), r.path(), choose(r, 0, unix.AT_SYMLINK_FOLLOW))
	default:
		r.do(unix.SYS_MKDIRAT, r.from(), r.path()+choose(r, append(make([]string, 20), strings.Repeat("n", 256))...), 0o777)
	}
}

func (r *trial) moves() {
	if r.dice.IntN(2) == 0 {
		r.do(unix.SYS_UNLINKAT, r.from(), r.path(), choose(r, 0, unix.AT_REMOVEDIR))
		return
	}
	r.do(unix.SYS_RENAMEAT2, r.from(), r.path(), r.from(), r.path(), choose(r, 0, 0, unix.RENAME_NOREPLACE, unix.RENAME_EXCHANGE))
}

func (r *trial) writes() {
	b := make([]byte, choose(r, 0, 1, 300, 4096, 9000))
	for i := range choose(r, len(b), len(b), len(b)/3) {
		b[i] = byte(len(r.log) + i)
	}
	switch r.dice.IntN(8) {
	case 0:
		r.do(unix.SYS_FTRUNCATE, r.slot(), r.offset())
	case 1:
		r.do(unix.SYS_FALLOCATE, r.slot(), choose(r, 0, unix.FALLOC_FL_KEEP_SIZE), r.offset(), len(b))
	case 2:
		r.do(unix.SYS_COPY_FILE_RANGE, r.slot(), 0, r.slot(), 0, len(b), 0)
	case 3, 4:
		r.do(unix.SYS_PWRITE64, r.slot(), b, len(b), r.offset())
	default:
		r.do(unix.SYS_WRITE, r.slot(), b, len(b))
	}
}

func (r *trial) reads() {
	b := make([]byte, choose(r, 1, 300, 9000))
	switch s, regular := r.file(); {
	case regular && r.dice.IntN(3) == 0:
		r.do(unix.SYS_LSEEK, s, r.offset()-1, choose(r, unix.SEEK_SET, unix.SEEK_CUR, unix.SEEK_END))
	case r.dice.IntN(2) == 0:
		r.do(unix.SYS_PREAD64, s, b, len(b), r.offset())
	default:
		r.do(unix.SYS_READ, s, b, len(b))
	}
	r.note("%x", crc32.ChecksumIEEE(b))
}

func (r *trial) sets() {
	mode := choose(r, 0o777, 0o755, 0o700, 0o700, 0o600, 0o500, 0o300)
	stamp := func() unix.Timespec {
		return unix.Timespec{Sec: int64(len(r.log)), Nsec: choose[int64](r, 7, 7, unix.UTIME_OMIT, unix.UTIME_NOW)}
	}
	times, follow, name := &[2]unix.Timespec{stamp(), stamp()}, choose(r, 0, unix.AT_SYMLINK_NOFOLLOW), choose(r, "user.x", "user.y")
	switch r.dice.IntN(9) {
	case 0:
		if s, regular := r.file(); regular {
			r.do(unix.SYS_FCHMOD, s, mode)
		}
	case 1:
		r.do(unix.SYS_FCHMODAT, slot{-1, r.dirfd}, choose(r, "a", "b", "a/a", "b/a"), mode)
	case 2:
		r.do(unix.SYS_FCHOWNAT, r.from(), r.path(), choose(r, -1, 5), choose(r, -1, os.Getegid()), follow)
	case 3:
		r.do(unix.SYS_UTIMENSAT, r.slot(), 0, times, 0)
	case 4:
		r.do(unix.SYS_UTIMENSAT, r.from(), r.path(), times, follow)
	case 5:
		r.do(unix.SYS_FSETXATTR, r.slot(), name, "value", r.dice.IntN(6), choose(r, 0, unix.XATTR_CREATE, unix.XATTR_REPLACE))
	case 6:
		r.do(unix.SYS_SETXATTR, r.absolute(), name, "other", 5, 0)
	case 7:
		r.do(unix.SYS_REMOVEXATTR, r.absolute(), name)
	case 8:
		r.do(unix.SYS_TRUNCATE, r.absolute(), r.offset()+2)
	}
}

func (r *trial) looks() {
	var st unix.Stat_t
	b := make([]byte, choose(r, 0, 3, 300))
	switch r.dice.IntN(6) {
	case 0:
		r.do(unix.SYS_FSTAT, r.slot(), &st)
	case 1:
		r.do(unix.SYS_READLINKAT, r.from(), r.path(), append(b, 0), len(b)+1)
	case 2:
		r.do(unix.SYS_GETXATTR, r.absolute(), "user.x", b, len(b))
	case 3:
		r.do(unix.SYS_FACCESSAT, r.from(), r.path(), r.dice.IntN(8))
	default:
		r.do(unix.SYS_NEWFSTATAT, r.from(), r.path(), &st, choose(r, 0, unix.AT_SYMLINK_NOFOLLOW))
	}
	r.note("%s %q", describe(st), unix.ByteSliceToString(b))
}

// describe shows what is the same on all disks. It shows an mtime only if a trial has set it.
func describe(st unix.Stat_t) string {
	if st.Mtim.Sec > 1e6 {
		st.Mtim = unix.Timespec{Sec: -1}
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		st.Size = 0
	}
	return fmt.Sprintf("mode %o links %d owner %d:%d size %d mtime %v", st.Mode, st.Nlink, st.Uid, st.Gid, st.Size, st.Mtim)
}

func (r *trial) locks() {
	if s, regular := r.file(); !regular || r.dice.IntN(2) == 0 {
		r.do(unix.SYS_FLOCK, s, choose(r, unix.LOCK_SH, unix.LOCK_EX, unix.LOCK_UN)|unix.LOCK_NB)
	} else if _, ok := r.do(unix.SYS_FCNTL, s, unix.F_SETLEASE, choose(r, unix.F_RDLCK, unix.F_WRLCK, unix.F_UNLCK)); ok {
		r.do(unix.SYS_FCNTL, s, unix.F_SETLEASE, unix.F_UNLCK) // a later truncate would wait for it
	}
}

func (r *trial) watches() {
	i := r.dice.IntN(2)
	watcher := slot{100 + i, r.watchers[i]}
	if r.dice.IntN(8) == 0 {
		r.do(unix.SYS_INOTIFY_RM_WATCH, watcher, 2+r.dice.IntN(8))
		return
	}
	mask := choose(r, changeEvents, changeEvents, unix.IN_CLOSE_WRITE|unix.IN_MASK_ADD) | i*unix.IN_EXCL_UNLINK
	r.do(unix.SYS_INOTIFY_ADD_WATCH, watcher, r.absolute(), mask|choose(r, 0, 0, unix.IN_ONLYDIR))
}

// noteTree logs all below a path, and opens it to its owner so that it can be read and removed.
func (r *trial) noteTree(path string) {
	st := r.stat(path)
	r.log = append(r.log, path+" "+describe(st))
	if st.Mode&unix.S_IFMT == unix.S_IFLNK {
		return
	}
	r.must(unix.SYS_FCHMODAT, r.dirfd, path, 0o700)
	r.note("xattrs %d", r.must(unix.SYS_LLISTXATTR, r.dir+"/"+path, 0, 0))
	if st.Mode&unix.S_IFMT == unix.S_IFREG {
		r.note("%x", crc32.ChecksumIEEE([]byte(r.read(path, 0))))
		return
	}
	names, _ := r.list(path)
	slices.Sort(names)
	r.note("%q", names)
	for _, name := range names {
		r.noteTree(path + "/" + name)
	}
}
