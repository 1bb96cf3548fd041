// Package diskspace keeps downloads from filling a disk.
//
// A download claims its bytes before it begins, so that those which run together also fit together. They leave a
// reserve of 1% of the disk, and at most 1 GiB. Small files may use half of that, and a file that replaces a larger one
// all of it. They also leave 1% of the inodes. Room is counted in the disk's blocks, of which a directory takes one.
// A download also ends if other programs take its room meanwhile.
package diskspace

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"syscall"
	"time"

	"resonate/pkg/text/humanize"
)

const (
	maxReserve = 1 << 30 // no more than the history leaves free, or that would not give way
	maxInodes  = 10_000  // of the reserve
	smallFile  = 64 << 10
	usualBlock = 4 << 10
)

// reserve returns how many bytes downloads leave free on a disk of some size.
func reserve(capacity uint64) int64 { return int64(min(capacity/100, maxReserve)) }

// TimeToFill returns how long other programs need at least to write some bytes: a second for each GiB, up to a day.
func TimeToFill(bytes int64) time.Duration {
	return time.Duration(min(max(bytes>>30, 0), 24*60*60)) * time.Second
}

// A Disk reports its bytes and inodes. One that fails, or has the capacity 0, is taken to have room.
type Disk interface {
	Free() (uint64, error)
	Capacity() (uint64, error)
	Inodes() (free, capacity uint64, err error)
	BlockSize() uint64 // 0: unknown
}

// A Need is the room that one file, directory or symlink takes: an inode, and its bytes in whole blocks.
type Need struct {
	Bytes int64
	Frees bool // it replaces a file that is at least as large
}

// Dir is the Need of a directory.
var Dir = Need{Bytes: 1}

func (l *Reservations) onDisk(n Need) int64 { return (n.Bytes + l.block - 1) / l.block * l.block }

// leaves returns how much of the reserve has to stay free.
func (n Need) leaves(reserve int64) int64 {
	switch {
	case n.Frees:
		return 0
	case n.Bytes <= smallFile:
		return reserve / 2
	}
	return reserve
}

// A FullError reports that a file does not fit. It wraps ENOSPC.
type FullError struct {
	Need    Need
	Wanted  int64 // the free bytes with which it would fit by itself
	Missing int64 // how many more have to be free now; 0: only inodes are missing
}

func (*FullError) Error() string { return syscall.ENOSPC.Error() }

func (*FullError) Unwrap() error { return syscall.ENOSPC }

// A GrowthError is the error of a write to a file whose final size is unknown.
type GrowthError struct {
	Written int64 // before that write
	Err     error
}

func (e *GrowthError) Error() string { return e.Err.Error() }

func (e *GrowthError) Unwrap() error { return e.Err }

// A Reservations has the claims on a disk. It is safe for concurrent use. A nil Reservations grants all claims.
type Reservations struct {
	// MakeRoom, if set, is given the error of a write of some bytes. It reports whether it may have freed room.
	MakeRoom func(bytes int64, cause error) bool

	disk Disk

	mu       sync.Mutex
	claimed  int64 // and not written yet
	free     int64 // at the last measurement
	written  int64 // since then
	reserve  int64
	known    bool
	measured time.Time
	block    int64
	inodes   inodes
}

// inodes is the ledger of a disk's inodes.
type inodes struct {
	claimed, free, reserve int64
	counted                bool // the disk has reported a free one; some never do
}

// missing returns how many inodes have to be freed for some more files.
func (i inodes) missing(files int64, reserve bool) int64 {
	if !i.counted {
		return 0
	}
	if reserve {
		files += i.reserve
	}
	return max(files+i.claimed-i.free, 0)
}

// New returns a Reservations without claims.
func New(d Disk) *Reservations {
	return &Reservations{disk: d, block: int64(cmp.Or(d.BlockSize(), usualBlock))}
}

type contextKey struct{}

// NewContext returns a context whose downloads claim their room in l.
func NewContext(ctx context.Context, l *Reservations) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// FromContext returns the Reservations of NewContext, or nil.
func FromContext(ctx context.Context) *Reservations {
	l, _ := ctx.Value(contextKey{}).(*Reservations)
	return l
}

// check fails unless more bytes of a file fit beside those of others. Far from the reserve, it seldom asks the disk.
func (l *Reservations) check(n Need, more, others int64) error {
	missing := func() int64 { return more + others + n.leaves(l.reserve) - (l.free - l.written) }
	if time.Since(l.measured) > time.Second || l.known && (missing() > 0 || l.written > l.reserve/8) {
		l.measure()
	}
	if !l.known || more == 0 || missing() <= 0 {
		return nil
	}
	return &FullError{Need: n, Wanted: l.onDisk(n) + n.leaves(l.reserve), Missing: missing()}
}

// Below reports whether downloads have less room than some bytes. It asks the disk at most once a second, and only if
// other programs can have taken the rest meanwhile.
func (l *Reservations) Below(bytes int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	spare := func() int64 { return l.free - l.written - l.claimed - l.reserve - bytes }
	if time.Since(l.measured) > max(time.Second, TimeToFill(spare())) {
		l.measure()
	}
	return l.known && spare() < 0
}

func (l *Reservations) measure() {
	free, freeErr := l.disk.Free()
	capacity, err := l.disk.Capacity()
	l.free, l.written, l.reserve = int64(min(free, 1<<62)), 0, reserve(capacity)
	l.known, l.measured = freeErr == nil && err == nil && capacity > 0, time.Now()
	free, capacity, err = l.disk.Inodes()
	l.inodes.free, l.inodes.reserve = int64(min(free, 1<<62)), int64(min(capacity/100, maxInodes))
	l.inodes.counted = err == nil && capacity > 0 && (l.inodes.counted || free > 0)
}

// Missing returns what had to be freed, at the last measurement, for some more files to fit beside the whole reserve.
// It is never nothing, since the caller knows that one was refused.
func (l *Reservations) Missing(needs []Need) (lack Shortage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lack.Bytes = l.claimed + l.reserve - (l.free - l.written)
	for _, n := range needs {
		lack.Bytes += l.onDisk(n)
	}
	if lack.Inodes = l.inodes.missing(int64(len(needs)), true); lack.Bytes <= 0 && lack.Inodes == 0 {
		return Shortage{Bytes: l.block}
	}
	lack.Bytes = max(lack.Bytes, 0)
	return lack
}

// A Shortage is what has to be freed on a disk.
type Shortage struct{ Bytes, Inodes int64 }

// For says that it is missing for some files, and for the reserve.
func (l Shortage) For(files string) string {
	what, limit := humanize.BytesUp(l.Bytes)+" are", "1% of the disk, at most 1 GiB"
	if l.Inodes > 0 {
		inodes := fmt.Sprintf("%d inodes are", l.Inodes)
		if l.Bytes > 0 {
			what = humanize.BytesUp(l.Bytes) + " and " + inodes
		} else if what, limit = inodes, "1% of the inodes, at most 10,000"; l.Inodes == 1 {
			what = "1 inode is"
		}
	}
	return fmt.Sprintf("%s missing for %s, with the reserve that resonate keeps free (%s)", what, files, limit)
}

// Allocatable returns how much to allocate, to test the room for some claimed bytes and for all other claims. That is
// at most nine tenths of the free bytes: ZFS, also behind NFS or FUSE, refuses more, although it would fit.
func (l *Reservations) Allocatable(bytes int64) int64 {
	if l == nil {
		return bytes
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if bytes = max(bytes, l.claimed); l.known {
		return min(bytes, (l.free-l.written)/10*9)
	}
	return bytes
}

// A Claim is the room of one download. Its methods accept nil.
type Claim struct {
	ledger   *Reservations
	need     Need
	left     int64
	released bool
}

// Claim sets room aside until Release, or fails with a FullError.
func (l *Reservations) Claim(n Need) (*Claim, error) {
	if l == nil {
		return nil, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	bytes := l.onDisk(n)
	if err := l.check(n, bytes, l.claimed); err != nil {
		return nil, err
	}
	if l.inodes.missing(1, !n.Frees) > 0 {
		if l.measure(); l.inodes.missing(1, !n.Frees) > 0 {
			return nil, &FullError{Need: n, Wanted: bytes}
		}
	}
	l.claimed += bytes
	l.inodes.claimed++
	return &Claim{ledger: l, need: n, left: bytes}, nil
}

// Take is Claim for a file that is written at once.
func (l *Reservations) Take(n Need) error {
	c, err := l.Claim(n)
	if c == nil {
		return err
	}
	defer c.Release()
	return c.Use(c.left)
}

// Retry calls write, and once more if that has lacked room for some bytes and MakeRoom has tried to free it. It may
// wait for seconds. written is as in a GrowthError, or 0 if the bytes are all that the file needs.
func (l *Reservations) Retry(written, bytes int64, write func() error) error {
	err := write()
	if err != nil && l != nil && l.MakeRoom != nil && l.MakeRoom(bytes, &GrowthError{written, err}) {
		return write()
	}
	return err
}

// Demand is Take with Retry.
func (l *Reservations) Demand(n Need) error {
	return l.Retry(0, n.Bytes, func() error { return l.Take(n) })
}

// Use is called before some bytes are written. It fails with a FullError if their room has gone. It lets them have a
// part of the reserve, so that a large download is not lost to a small save.
func (c *Claim) Use(bytes int64) error {
	if c == nil {
		return nil
	}
	l := c.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(c.need, bytes, -c.need.leaves(l.reserve)*3/4); err != nil {
		return err
	}
	used := min(bytes, c.left)
	c.left, l.claimed, l.written = c.left-used, l.claimed-used, l.written+bytes
	return nil
}

// Release returns the room that was not used, except for the rest of the last block, and the inode.
func (c *Claim) Release() {
	if c == nil {
		return
	}
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	if !c.released {
		c.ledger.inodes.claimed--
		c.ledger.inodes.free--
	}
	c.ledger.claimed -= c.left
	c.ledger.written += min(c.left, c.ledger.block)
	c.left, c.released = 0, true
}
