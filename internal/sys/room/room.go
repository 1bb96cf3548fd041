// Package room keeps downloads from filling a disk.
//
// A download claims its bytes before it begins, so that those which run together also fit together. They leave a
// reserve of 1% of the disk, and at most 1 GiB. Small files may use half of that, and a file that replaces a larger one
// all of it. A download also ends if other programs take its room meanwhile.
package room

import (
	"context"
	"sync"
	"syscall"
	"time"
)

const (
	maxReserve = 1 << 30 // no more than the history leaves free, or that would not give way
	smallFile  = 64 << 10
	diskBlock  = 4 << 10
)

// Reserve returns how many bytes downloads leave free on a disk of some size.
func Reserve(capacity uint64) int64 { return int64(min(capacity/100, maxReserve)) }

// A Disk reports its bytes. One that fails, or has the capacity 0, is taken to have room.
type Disk interface {
	Free() (uint64, error)
	Capacity() (uint64, error)
}

// A Need is the room that one file takes.
type Need struct {
	Bytes int64
	Frees bool // it replaces a file that is at least as large
}

func (n Need) onDisk() int64 { return (n.Bytes + diskBlock - 1) / diskBlock * diskBlock }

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
	Missing int64 // how many more have to be free now
}

func (*FullError) Error() string { return syscall.ENOSPC.Error() }

func (*FullError) Unwrap() error { return syscall.ENOSPC }

// A Ledger has the claims on a disk. It is safe for concurrent use. A nil Ledger grants all claims.
type Ledger struct {
	disk Disk

	mu       sync.Mutex
	claimed  int64 // and not written yet
	free     int64 // at the last measurement
	written  int64 // since then
	reserve  int64
	known    bool
	measured time.Time
}

// New returns a Ledger without claims.
func New(d Disk) *Ledger { return &Ledger{disk: d} }

type contextKey struct{}

// NewContext returns a context whose downloads claim their room in l.
func NewContext(ctx context.Context, l *Ledger) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// FromContext returns the Ledger of NewContext, or nil.
func FromContext(ctx context.Context) *Ledger {
	l, _ := ctx.Value(contextKey{}).(*Ledger)
	return l
}

// check fails unless more bytes of a file fit beside those of others. Far from the reserve, it seldom asks the disk.
func (l *Ledger) check(n Need, more, others int64) error {
	missing := func() int64 { return more + others + n.leaves(l.reserve) - (l.free - l.written) }
	if time.Since(l.measured) > time.Second || l.known && (missing() > 0 || l.written > l.reserve/8) {
		l.measure()
	}
	if !l.known || more == 0 || missing() <= 0 {
		return nil
	}
	return &FullError{Need: n, Wanted: n.onDisk() + n.leaves(l.reserve), Missing: missing()}
}

// Below reports whether downloads have less room than some bytes. It asks the disk at most once a second.
func (l *Ledger) Below(bytes int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.measured) > time.Second {
		l.measure()
	}
	return l.known && l.free-l.written-l.claimed-l.reserve < bytes
}

func (l *Ledger) measure() {
	free, freeErr := l.disk.Free()
	capacity, err := l.disk.Capacity()
	l.free, l.written, l.reserve = int64(min(free, 1<<62)), 0, Reserve(capacity)
	l.known, l.measured = freeErr == nil && err == nil && capacity > 0, time.Now()
}

// Missing returns how much had to be freed, at the last measurement, for some more bytes to fit.
func (l *Ledger) Missing(bytes int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(bytes+l.claimed+l.reserve-(l.free-l.written), diskBlock)
}

// A Claim is the room of one download. Its methods accept nil.
type Claim struct {
	ledger *Ledger
	need   Need
	left   int64
}

// Claim sets room aside until Release, or fails with a FullError.
func (l *Ledger) Claim(n Need) (*Claim, error) {
	if l == nil {
		return nil, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.check(n, n.onDisk(), l.claimed); err != nil {
		return nil, err
	}
	l.claimed += n.onDisk()
	return &Claim{l, n, n.onDisk()}, nil
}

// Take is Claim for a file that is written at once.
func (l *Ledger) Take(n Need) error {
	c, err := l.Claim(n)
	if err != nil {
		return err
	}
	defer c.Release()
	return c.Use(n.onDisk())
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

// Release returns the room that was not used, except for the rest of the last block.
func (c *Claim) Release() {
	if c == nil {
		return
	}
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	c.ledger.claimed -= c.left
	c.ledger.written += min(c.left, diskBlock)
	c.left = 0
}
