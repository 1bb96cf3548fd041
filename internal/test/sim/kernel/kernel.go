//go:build linux && (amd64 || arm64)

package kernel

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Top is the directory in which the disks are mounted. The kernel handles all paths below it.
const Top = "/sim"

// FirstFD is the lowest descriptor that a kernel allocates. No real descriptor is as high.
const FirstFD = 1 << 30

// Options are the settings that all machines of a kernel share.
type Options struct {
	Seed     uint64
	UID, GID uint32 // of all processes; permission bits apply to every user but 0
}

// A Kernel holds the disks and processes of one simulated world. It is safe for concurrent use.
type Kernel struct {
	options Options

	mu          sync.Mutex
	top         *Disk // holds "/" and Top, and is read-only
	mounts      *inode
	descriptors []descriptor // from FirstFD on; numbers are never reused, so a use after close is detected
	mappings    []*mapping
	caller      *Process // the process that makes the current call; nil for a user
	calls       uint64   // counts calls: the journal keeps or loses each as a whole
	cookie      uint32   // of the last rename
}

// New returns a kernel without disks.
func New(o Options) *Kernel {
	k := &Kernel{options: o}
	k.top = k.newDisk("", DiskOptions{})
	k.mounts = k.top.newInode(unix.S_IFDIR | 0o755)
	k.mounts.self = &link{node: k.mounts}
	k.top.root.insert(k.mounts.self, Top[1:])
	return k
}

// A Process is one run of a program on a machine.
type Process struct {
	disk   *Disk
	before func(Call) syscall.Errno
	killed bool
}

// Start returns a new process on the machine of the disk.
//
// If before is not nil, the kernel calls it ahead of each system call of the live process, without holding a lock. It
// may make system calls, sleep, kill the process or cut the power. An error that it returns fails the call, unless the
// call releases a resource, as close does. A sync that fails in this way loses data, as with [Disk.Fail].
func (d *Disk) Start(before func(Call) syscall.Errno) *Process {
	d.kernel.mu.Lock()
	defer d.kernel.mu.Unlock()
	p := &Process{disk: d, before: before}
	d.processes = append(d.processes, p)
	return p
}

// Kill revokes the descriptors of the process, and with them its locks, leases and watches. Its later calls fail with
// EIO, but it may still close and unmap, so that its goroutines can unwind. Its memory maps keep their contents.
func (p *Process) Kill() {
	k := p.disk.kernel
	k.mu.Lock()
	defer k.mu.Unlock()
	p.killed = true
	k.revoke(func(owner *Process, _ *file) bool { return owner == p })
}

// A Kind classifies what a call does to a disk.
type Kind uint8

// The kinds of calls.
const (
	Looks   Kind = iota // changes nothing on the disk
	Changes             // changes names or attributes
	Writes              // changes content or length
	Syncs               // makes something durable
)

// A Call is a system call that is about to be made. It is valid only until the function that receives it returns.
type Call struct {
	Name string // as in the man pages
	Kind Kind

	kernel *Kernel
	fd     int
	path   string
}

// Path returns the absolute path that the call acts on: the new name, if it has two. It is "" for an unnamed file.
func (c Call) Path() string {
	c.kernel.mu.Lock()
	defer c.kernel.mu.Unlock()
	if strings.HasPrefix(c.path, "/") {
		return strings.Clone(c.path)
	}
	f, err := c.kernel.file(c.fd)
	switch {
	case err != 0 || f.link == nil:
		return ""
	case c.path == "" || c.path == ".":
		return f.link.path()
	}
	return f.link.path() + "/" + c.path
}

// Syscall makes a system call for a user, who is never killed. If the call involves nothing simulated, handled is
// false. The memory that the arguments point at must not move until Syscall returns.
func (k *Kernel) Syscall(trap uintptr, a [6]uintptr) (r1 uintptr, err syscall.Errno, handled bool) {
	return k.dispatch(nil, trap, a)
}

// Syscall is [Kernel.Syscall] for a call of the process.
func (p *Process) Syscall(trap uintptr, a [6]uintptr) (r1 uintptr, err syscall.Errno, handled bool) {
	return p.disk.kernel.dispatch(p, trap, a)
}

func (k *Kernel) dispatch(p *Process, trap uintptr, a args) (r1 uintptr, err errno, handled bool) {
	if trap >= uintptr(len(services)) || services[trap].name == "" {
		if isOurFD(a[0]) {
			panic(fmt.Sprintf("kernel: system call %d on a simulated descriptor is not simulated", trap))
		}
		return 0, 0, false
	}
	s := &services[trap]
	if !s.concerns(k, a) {
		return 0, 0, false
	}
	if s.do == nil {
		panic(fmt.Sprintf("kernel: %s on a simulated file is not simulated", s.name))
	}
	if p != nil && p.before != nil && p.lives() {
		err = p.before(s.describe(k, trap, a))
	}
	result, err := k.serve(s, p, a, err)
	if err != 0 {
		return ^uintptr(0), err, true
	}
	return uintptr(result), 0, true
}

func (p *Process) lives() bool {
	p.disk.kernel.mu.Lock()
	defer p.disk.kernel.mu.Unlock()
	return !p.killed
}

// serve executes a call, unless its process is dead or a fault was injected for it.
func (k *Kernel) serve(s *service, p *Process, a args, fault errno) (int, errno) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.caller = p
	k.calls++
	switch {
	case s.releases:
	case p != nil && p.killed:
		return 0, unix.EIO
	case fault != 0:
		if f, err := k.file(a.int(0)); s.kind == Syncs && err == 0 && f.link != nil {
			f.link.node.failSync(s.name == "syncfs")
		}
		return 0, fault
	}
	return s.do(k, a)
}

// hash mixes a name with a number (FNV-1a, and a multiplication that spreads the last byte).
func hash(salt uint64, name string) uint64 {
	for i := range len(name) {
		salt = (salt ^ uint64(name[i])) * 0x100000001b3
	}
	return (salt ^ salt>>32) * 0x9e3779b97f4a7c15
}

// dice returns the random number generator for a name. So the draws of one disk do not affect another.
func (k *Kernel) dice(name string) *rand.Rand {
	return rand.New(rand.NewPCG(k.options.Seed, hash(1, name)))
}
