// Package capacity notices that a disk has dropped out of a pool such as mergerfs. The folder and its marker are then
// still there, and the files of that disk look deleted. Package triage holds such deletions for approval.
//
// The main sign is that the file system has changed its size. It may even have grown, because the pool then counts the
// disk below the empty mount point instead. A replacement disk may have the same size, so mergerfs is also asked which
// of its disks have a part of the folder (pool.go).
//
// Both are compared with the accepted values: those at the last scan that found the folder complete.
package capacity

import (
	"fmt"
	"strconv"

	"resonate/internal/folder/statefile"
)

// A Disk reports the size of a file system in bytes. One that fails, or reports 0, never counts as resized.
type Disk interface {
	Name() string // returns a path on the file system
	Capacity() (uint64, error)
}

// A Guard compares the size of a file system with its size at the last scan that found the folder complete. It belongs
// to a replica's loop.
type Guard struct {
	disk     Disk // nil if the size of the file system varies in normal use
	state    string
	accepted uint64 // the capacity at the last complete scan; 0 before the first
	atScan   uint64 // the capacity when the last scan of the whole folder began
	pool     pool
}

// Load reads the size that the file system had at the last complete scan from a node's state directory. It writes
// nothing.
func Load(state string, disk Disk) *Guard {
	g := &Guard{state: state}
	g.pool = loadPool(state, func() []string { return partsOf(disk.Name()) })
	if variesInUse(disk.Name()) {
		return g
	}
	g.disk = disk
	g.accepted, _ = strconv.ParseUint(statefile.Capacity.Text(state), 10, 64) // on failure, the next scan sets it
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

// Resized reports whether the file system has lost or gained over a tenth of its size since the last complete scan, or
// is a pool that has lost a disk with a part of the folder.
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

// Accept saves the current size of the file system as the normal one. Call it when a scan of the whole folder has
// ended, and no missing file is held for approval. It saves nothing if a disk has come or gone since ScanBegins,
// because the scan may then have missed files. A change of up to a hundredth is not saved.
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
