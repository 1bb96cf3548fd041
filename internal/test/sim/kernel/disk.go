//go:build linux && (amd64 || arm64)

package kernel

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// DiskOptions describe the file system of a disk. The zero value is an ordinary file system.
type DiskOptions struct {
	// Tick is the granularity of file timestamps. With 0, each timestamp is later than the one before. With a second or
	// more, times that a program sets are rounded down, too.
	Tick         time.Duration
	FoldsNames   bool // names are case-insensitive and case-preserving
	RefusesColon bool // a name with a colon cannot be created, as on exFAT
	NoHardLinks  bool // a file cannot get a second name, and statfs reports exFAT
	NoExchange   bool // two names cannot be swapped in one step
	NoATime      bool // it is mounted with noatime
	ReusesInodes bool // a new file gets the lowest free inode number, as on ext4
	MaxEvents    int  // the queue length of an inotify instance; 0 means 16,384
	MaxWatches   int  // the limit of watches on the disk; 0 means 65,536

	// PositionalIDs makes a file's inode number its directory and its place in that, as on FAT under Windows. Each
	// rename changes it, and the next new name gets the old one. It needs NoHardLinks.
	PositionalIDs bool

	// NoCTime reports the mtime as the ctime, as on FAT under Windows.
	NoCTime bool

	// Bare names a directory at the top in which the disk is like one of Windows: a mode only says whether a file is
	// read-only, there are no extended attributes or times of birth, and a symbolic link must have an absolute target,
	// like a junction.
	Bare string
}

// A Disk is the file system of one machine.
type Disk struct {
	kernel  *Kernel
	options DiskOptions
	dice    *rand.Rand
	device  uint64
	salt    uint64 // determines the order of directory listings
	boot    string
	root    *inode

	processes []*Process
	watches   int
	stamp     int64    // the last timestamp issued
	highest   uint64   // the highest inode number
	free      []uint64 // unused inode numbers below that, in ascending order
	used      int64    // pages
	capacity  int64    // pages
	faults    Faults

	journal []record // the changes of names and attributes that are not durable yet, oldest first
	dirty   []*inode // inodes that may have pages that are not durable yet
	failed  bool     // a write has failed, and syncfs has not reported it
}

// Mount adds an empty disk of one terabyte as a directory in [Top].
func (k *Kernel) Mount(name string, o DiskOptions) *Disk {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mounts.lookup(name) != nil {
		panic("kernel: a disk is mounted at " + name + " already")
	}
	d := k.newDisk(name, o)
	k.mounts.insert(d.root.self, name)
	d.device += uint64(len(k.mounts.entries))
	return d
}

func (k *Kernel) newDisk(name string, o DiskOptions) *Disk {
	o.MaxEvents, o.MaxWatches = cmp.Or(o.MaxEvents, 16<<10), cmp.Or(o.MaxWatches, 64<<10)
	d := &Disk{kernel: k, options: o, dice: k.dice(name), device: unix.Mkdev(8, 0), capacity: firstCapacity}
	d.salt, d.highest = d.dice.Uint64(), 1+d.dice.Uint64N(1<<20)
	d.root = d.newInode(unix.S_IFDIR | 0o755)
	d.root.self = &link{node: d.root}
	d.drawBootID()
	return d
}

// firstCapacity is the pages of a new disk.
const firstCapacity = 1 << 40 / pageSize

// Path returns where the disk is mounted.
func (d *Disk) Path() string { return Top + "/" + d.root.self.name }

// SetFree resizes the disk so that the given number of bytes is free now. A call that needs more fails with ENOSPC.
// Content uses whole pages of 4 KiB, and a directory uses one page.
func (d *Disk) SetFree(bytes int64) {
	d.kernel.mu.Lock()
	defer d.kernel.mu.Unlock()
	d.capacity = d.used + bytes/pageSize
}

// Renumber gives new inode numbers to all that is not in use, without an event. FAT and exFAT store none, so Linux
// makes up a new one whenever it has dropped an inode from its cache.
func (d *Disk) Renumber() {
	d.kernel.mu.Lock()
	defer d.kernel.mu.Unlock()
	d.renumberBelow(d.root)
}

func (d *Disk) renumberBelow(dir *inode) {
	for _, l := range dir.entries {
		if n := l.node; n.handles == 0 && len(n.watches) == 0 { // else it stays in the cache
			d.highest++
			n.number = d.highest
		}
		d.renumberBelow(l.node)
	}
}

func (d *Disk) hasRoom(pages int64) bool { return d.used+pages <= d.capacity }

// Faults set how often calls fail with EIO: one call in n, or never if n is 0.
type Faults struct{ Writes, Syncs int }

// Fail makes calls fail at random from now on, including those of users.
//
// A failed write changes nothing. A failed sync loses the pages that it should have written, as on Linux: no later sync
// writes them, and reads return them until they leave the cache.
func (d *Disk) Fail(f Faults) {
	d.kernel.mu.Lock()
	defer d.kernel.mu.Unlock()
	d.faults = f
}

func (d *Disk) oneIn(n int) bool { return n > 0 && d.dice.IntN(n) == 0 }

func (d *Disk) drawBootID() {
	r := d.dice.Uint64
	d.boot = fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", r()>>32, r()>>48, r()>>48, r()>>48, r()>>16)
}

// now returns the next timestamp, in nanoseconds since 1970.
func (d *Disk) now() int64 {
	t := time.Now().UnixNano()
	if tick := int64(d.options.Tick); tick > 0 {
		return t - t%tick
	}
	d.stamp = max(d.stamp+1, t)
	return d.stamp
}

// round rounds a time that a program sets to the disk's granularity.
func (d *Disk) round(t int64) int64 {
	if tick := int64(d.options.Tick); d.options.Tick >= time.Second {
		return t - (t%tick+tick)%tick
	}
	return t
}

func (d *Disk) newInode(mode uint32) *inode {
	now, o := d.now(), &d.kernel.options
	n := &inode{disk: d, born: now}
	n.attributes = attributes{mode: mode, uid: o.UID, gid: o.GID, links: 1, atime: now, mtime: now, ctime: now}
	if n.isDir() {
		n.links, n.size = 2, pageSize
	}
	if len(d.free) > 0 {
		n.number, d.free = d.free[0], d.free[1:]
	} else {
		d.highest++
		n.number = d.highest
	}
	n.recount()
	return n
}

// evict frees the space and the number of an inode that has no name and is not open. The inode keeps its pages, since a
// power loss may bring it back.
func (d *Disk) evict(n *inode) {
	d.used -= n.blocks
	n.blocks = 0
	if d.options.ReusesInodes {
		i, _ := slices.BinarySearch(d.free, n.number)
		d.free = slices.Insert(d.free, i, n.number)
	}
}
