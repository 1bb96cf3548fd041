// Package capacity notices that a folder's file system has changed its size. That is all that shows when one disk of a
// pool, such as mergerfs, has dropped out: the folder and its marker are there, and the files of that disk look
// deleted. The pool may also have grown by that: it then counts the disk below the empty mount point instead.
// A replacement disk may have the same size, so mergerfs is also asked which of its disks have a part of the folder.
//
// The capacity that counts is the one at which a scan has last found the folder complete.
package capacity

import (
	"fmt"
	"strconv"

	"resonate/internal/folder/statefile"
)

// A Disk reports the size of a file system in bytes. One that fails, or reports 0, never counts as resized.
type Disk interface {
	Name() string // a path on it
	Capacity() (uint64, error)
}

// A Guard compares the capacity of a disk with the accepted one. It belongs to a replica's loop.
type Guard struct {
	disk     Disk // nil: its capacity says nothing
	state    string
	accepted uint64 // 0: none yet
	atScan   uint64 // when the last scan of the whole folder began
	pool     pool
}

// Load reads the accepted capacity from a node's state directory. It writes nothing.
func Load(state string, disk Disk) *Guard {
	g := &Guard{state: state}
	g.pool = loadPool(state, func() []string { return partsOf(disk.Name()) })
	if variesInUse(disk.Name()) {
		return g
	}
	g.disk = disk
	g.accepted, _ = strconv.ParseUint(statefile.Capacity.Text(state), 10, 64) // else the next scan's is accepted
	return g
}

func (g *Guard) measure() uint64 {
	if g.disk == nil {
		return 0
	}
	bytes, err := g.disk.Capacity()
	if err != nil {
		return 0
	}
	return bytes
}

// Resized reports whether the disk has lost or gained over a tenth of the accepted capacity, or has lost a part of the
// folder.
func (g *Guard) Resized() bool {
	if g.pool.lacksPart() {
		return true
	}
	if g.accepted == 0 {
		return false
	}
	now := g.measure()
	return now != 0 && distance(now, g.accepted) > g.accepted/10
}

func distance(a, b uint64) uint64 { return max(a, b) - min(a, b) }

// ScanBegins notes that a scan of the whole folder begins.
func (g *Guard) ScanBegins() { g.atScan, g.pool.atScan = g.measure(), g.pool.list() }

// Accept is called when that scan has ended, and no missing file is in doubt. Nothing is accepted if a disk has come or
// gone during the scan, which may then have seen only a part of it. A change of up to a hundredth is not worth a write.
func (g *Guard) Accept() error {
	if err := g.pool.accept(); err != nil {
		return err
	}
	now := g.measure()
	if now == 0 || distance(now, g.atScan) > g.atScan/10 || distance(now, g.accepted) <= g.accepted/100 {
		return nil
	}
	if err := statefile.Capacity.Write(g.state, fmt.Append(nil, now)); err != nil {
		return err
	}
	g.accepted = now
	return nil
}
