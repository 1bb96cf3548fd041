package main

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

// envIgnores names a key of ignorable. The daemon's disk then accepts those metadata, and does not store them.
const envIgnores = "RESONATE_TEST_IGNORES"

// ignorable has the system calls that set each kind of metadata.
var ignorable = map[string][]uint32{
	"modes":  {unix.SYS_FCHMOD, unix.SYS_FCHMODAT, unix.SYS_FCHMODAT2},
	"times":  {unix.SYS_UTIMENSAT},
	"owners": {unix.SYS_FCHOWN, unix.SYS_FCHOWNAT},
	"xattrs": {unix.SYS_SETXATTR, unix.SYS_LSETXATTR, unix.SYS_FSETXATTR},
}

func init() {
	if calls := ignorable[os.Getenv(envIgnores)]; calls != nil {
		if err := ignoreCalls(calls); err != nil {
			panic(err)
		}
	}
}

// ignoreCalls makes some system calls of this process succeed without any effect.
func ignoreCalls(calls []uint32) error {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the number of the call
	for _, call := range calls {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO}) // with errno 0
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return fmt.Errorf("seccomp: %w", errno)
	}
	return nil
}

// aclFor returns an access ACL that lets one more user read, on top of a mode whose group may read.
func aclFor(uid, mode uint32) []byte {
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	const none = 1<<32 - 1
	for _, e := range [][3]uint32{{1, mode >> 6 & 7, none}, {2, 4, uid}, {4, 0, none}, {0x10, mode >> 3 & 7, none}, {0x20, mode & 7, none}} {
		acl = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(acl, e[0]|e[1]<<16), e[2])
	}
	return acl
}

// dress gives paths in the sender's folder all kinds of metadata, which are different in each round.
func (p *pair) dress(round uint32, names ...string) {
	p.t.Helper()
	for _, name := range names {
		path := filepath.Join(p.publisher.dir, name)
		info, err := os.Lstat(path)
		p.must(err)
		p.must(os.Lchown(path, int(1000+round), int(1000+round)))
		date := unix.NsecToTimespec(time.Date(2020, 1, int(round), 0, 0, 0, 0, time.UTC).UnixNano())
		p.must(unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{date, date}, unix.AT_SYMLINK_NOFOLLOW))
		if info.Mode()&os.ModeSymlink != 0 {
			continue
		}
		mode := 0o550 | round
		p.must(unix.Chmod(path, mode))
		if !strings.Contains(name, "plain") {
			p.must(unix.Setxattr(path, fmt.Sprint("user.round", round), []byte("value"), 0))
			p.must(unix.Setxattr(path, "system.posix_acl_access", aclFor(2000+round, mode), 0))
		}
	}
}

// dressed returns the attributes and the mode of each path in the sender's folder.
func (p *pair) dressed() map[string]string {
	all := p.attributes(p.publisher, true)
	for name := range all {
		info, err := os.Lstat(filepath.Join(p.publisher.dir, name))
		p.must(err)
		all[name] += " " + info.Mode().String()
	}
	return all
}

// TestDiskThatIgnoresMetadata has a receiver whose disk accepts one kind of metadata without storing it. The receiver
// must not publish the difference: neither at once, nor after a kill, nor with an edit.
func TestDiskThatIgnoresMetadata(t *testing.T) {
	level.E2E(t)
	needRoot(t)
	t.Parallel()
	for _, ignored := range slices.Sorted(maps.Keys(ignorable)) {
		t.Run(ignored, func(t *testing.T) {
			t.Parallel()
			p, ignores := newPair(t, true), envIgnores+"="+ignored
			a, b := p.publisher, p.receiver
			a.args, b.args = []string{"-keep-owner"}, []string{"-keep-owner"}
			create := func(top string) (names []string) {
				for _, name := range []string{"file", "plain", "linked", "dir/file", "plain-dir/file"} {
					p.write(a, top+name, 10)
				}
				p.must(os.Mkdir(filepath.Join(a.dir, top+"empty"), 0o755))
				p.must(os.Link(filepath.Join(a.dir, top+"linked"), filepath.Join(a.dir, top+"linked-too")))
				p.symlink(a, top+"symlink", "file")
				for _, name := range []string{"file", "plain", "linked", "symlink", "dir/file", "dir", "plain-dir", "empty"} {
					names = append(names, top+name)
				}
				return names
			}
			names := create("first-")
			p.dress(1, names...)
			a.start()
			b.start(ignores)
			p.settled()
			p.dress(2, names...)
			p.settled()

			b.stop()
			p.dress(3, append(names, create("second-")...)...)
			want := p.dressed()
			b.start(ignores, envFault+"=commit.index:1:hang")
			p.settled()
			b.kill()
			b.start(ignores)
			p.settled()
			p.mustNotEcho()

			f, err := os.OpenFile(filepath.Join(b.dir, "second-file"), os.O_WRONLY|os.O_APPEND, 0)
			p.must(err)
			_, err = f.WriteString("edited")
			p.must(err)
			p.must(f.Close())
			p.settled()
			for name, got := range p.dressed() {
				if got != want[name] {
					t.Errorf("the sender's %s has %s, want %s", name, got, want[name])
				}
			}
		})
	}
}
