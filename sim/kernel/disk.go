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

// DiskOptions say what kind of file system a disk has. The zero value is a plain one.
type DiskOptions struct {
	// Tick is the step of the clock that stamps files. With 0, each stamp is later than the one before. From a second
	// on, times that a program sets are rounded down, too.
	Tick         time.Duration
	FoldsNames   bool // names that differ in case alone are one name; a directory lists it as it was made
	ReusesInodes bool // a new file gets the lowest number that is free, as on ext4
	MaxEvents    int  // how many events an instance of inotify keeps; 0 is 16,384
	MaxWatches   int  // how many watches the disk may have; 0 is 65,536
}

// A Disk is the file system of one machine.
type Disk struct {
	kernel  *Kernel
	options DiskOptions
	dice    *rand.Rand
	device  uint64
	salt    uint64 // orders the listings of directories
	boot    string
	root    *inode

	processes []*Process
	watches   int
	stamp     int64    // the last one given
	highest   uint64   // of the inode numbers
	free      []uint64 // inode numbers below that, in ascending order
	used      int64    // pages
	capacity  int64    // pages
	faults    Faults

	journal []record // the changes of names and attributes that are not durable yet, oldest first
	dirty   []*inode // may have pages that are not durable yet
	failed  bool     // a write has failed, and syncfs has not told of it
}

// Mount adds an empty disk as a directory in [Top]. It has a terabyte of room.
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
	d := &Disk{kernel: k, options: o, dice: k.dice(name), device: unix.Mkdev(8, 0), capacity: 1 << 40 / pageSize}
	d.salt, d.highest = d.dice.Uint64(), 1+d.dice.Uint64N(1<<20)
	d.root = d.newInode(unix.S_IFDIR | 0o755)
	d.root.self = &link{node: d.root}
	d.drawBootID()
	return d
}

// Path returns where the disk is mounted.
func (d *Disk) Path() string { return Top + "/" + d.root.self.name }

// SetFree gives the disk a size at which so many bytes are free now. What needs more fails with ENOSPC.
// Content takes whole pages of 4 KiB, and a directory takes one.
func (d *Disk) SetFree(bytes int64) {
	d.kernel.mu.Lock()
	defer d.kernel.mu.Unlock()
	d.capacity = d.used + bytes/pageSize
}

func (d *Disk) hasRoom(pages int64) bool { return d.used+pages <= d.capacity }

// Faults say how often calls fail with EIO: one in so many, or never with 0.
type Faults struct{ Writes, Syncs int }

// Fail has calls fail by chance from now on, those of users too.
//
// A write that fails changes nothing. A sync that fails loses the pages that it was to write, as on Linux: no later
// sync writes them, and they read well until they leave the cache.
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

// now returns the time for a stamp, in nanoseconds since 1970.
func (d *Disk) now() int64 {
	t := time.Now().UnixNano()
	if tick := int64(d.options.Tick); tick > 0 {
		return t - t%tick
	}
	d.stamp = max(d.stamp+1, t)
	return d.stamp
}

// round returns what the disk can keep of a time that a program sets.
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

// evict takes back the room and the number of an inode that has no name and is not open. The inode keeps its pages,
// since a loss of power may bring it back.
func (d *Disk) evict(n *inode) {
	d.used -= n.blocks
	n.blocks = 0
	if d.options.ReusesInodes {
		i, _ := slices.BinarySearch(d.free, n.number)
		d.free = slices.Insert(d.free, i, n.number)
	}
}
