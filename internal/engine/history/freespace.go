package history

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/sys/errkind"
	"resonate/pkg/timers"
)

// This file decides how much a history gives up when its disk runs out of blocks or inodes.

// A spaceRequest is what the writes that have failed need.
type spaceRequest struct {
	bytes   int64
	written int64         // of a file whose size is not known yet; 0: all sizes are
	quota   bool          // the user has no space, whatever the disk has
	served  chan struct{} // closed when the history has done what it can; may be nil
}

// Failed notes that a file of the given size could not be written. If it lacked space, the history frees some, and
// then closes the channel. Otherwise that is nil.
func (k *Pruner) Failed(size int64, cause error) (served <-chan struct{}) {
	if !folder.NoRoom(cause) || k.bounds.Reserve == 0 {
		return nil
	}
	if full, refused := errors.AsType[*diskspace.FullError](cause); refused {
		size = full.Wanted
	}
	var written int64
	if growing, ok := errors.AsType[*diskspace.GrowthError](cause); ok {
		written = growing.Written
	}
	k.signal(func() {
		if k.need.served == nil {
			k.need.served, k.need.written = make(chan struct{}), written
		}
		k.need.written = min(k.need.written, written)
		k.need.bytes, k.need.quota = max(k.need.bytes, size, 1), k.need.quota || errkind.Is(cause, syscall.EDQUOT)
		served = k.need.served
	})
	return served
}

// MakeRoom is Failed for a writer that nobody would start again. It waits for the history, and reports whether another
// try may succeed. The replica's loop must not call it.
func (k *Pruner) MakeRoom(ctx context.Context, size int64, cause error) bool {
	if served := k.Failed(size, cause); served != nil {
		select {
		case <-served:
			return true
		case <-time.After(trimTimeout):
		case <-ctx.Done():
		}
	}
	return false
}

// MakeRoomToStart gives way if other programs have filled the disk. The daemon has to write its state before it can
// call Run. Downloads leave more than this free, so those of the last run do not cause it.
func (k *Pruner) MakeRoomToStart(ctx context.Context) {
	const startBytes, startInodes = 64 << 20, 64
	free, capacity, err := k.space()
	if free.Inodes == 0 && capacity.Inodes > 0 && k.createsFiles() { // some disks always report that
		capacity.Inodes = 0
	}
	isFull := free.Bytes < min(startBytes, capacity.Bytes/400) || free.Inodes < min(startInodes, capacity.Inodes/400)
	if err == nil && isFull && capacity.Bytes > 0 && k.bounds.Reserve > 0 {
		k.makeRoom(ctx, spaceRequest{bytes: 1}, free, capacity)
	}
}

func (k *Pruner) createsFiles() bool {
	name := k.folder.TempName() + folder.Partial
	f, err := k.folder.Root.Create("room.test", name, 0o600)
	if err == nil {
		_, _ = f.Close(), k.folder.Root.Remove("room.remove", name) // else the next start removes it
	}
	return !folder.NoRoom(err)
}

func (k *Pruner) diskSpace() (free, capacity historydir.Space, err error) {
	freeBytes, freeErr := k.folder.Root.Free()
	allBytes, allErr := k.folder.Root.Capacity()
	freeInodes, allInodes, inodesErr := k.folder.Root.Inodes()
	free = historydir.Space{Bytes: int64(freeBytes), Inodes: int64(freeInodes)}
	return free, historydir.Space{Bytes: int64(allBytes), Inodes: int64(allInodes)}, errors.Join(freeErr, allErr, inodesErr)
}

// reserve returns how much the history leaves free of a disk, whose size in bytes is known.
func (k *Pruner) reserve(capacity historydir.Space) historydir.Space {
	bytes := min(k.bounds.Reserve, capacity.Bytes/4)
	return historydir.Space{Bytes: bytes, Inodes: int64(float64(capacity.Inodes) * float64(bytes) / float64(capacity.Bytes))}
}

const (
	// spaceInterval is the shortest time between two checks of the free space.
	spaceInterval = 4 * time.Second
	// inodeWeight is how many bytes a program can write in the time in which it makes one file.
	inodeWeight = 10 << 10
	// never is a pause that a change of the history ends first.
	never = 365 * 24 * time.Hour
)

// giveWay removes versions if the disk is about to be full, or a write has failed. It returns how long the reserve will
// stay free at least.
func (k *Pruner) giveWay(ctx context.Context, n spaceRequest) (pause time.Duration) {
	if n.served != nil {
		defer close(n.served)
	}
	if use, known := k.history.Totals.Last(); known && use.Inodes == 0 && n.bytes == 0 {
		return never
	}
	free, capacity, err := k.space()
	if err != nil || capacity.Bytes == 0 { // some file systems do not know
		return trimInterval
	}
	k.makeRoom(ctx, n, free, capacity)
	reserve := k.reserve(capacity)
	spare := free.Bytes - reserve.Bytes
	if free.Inodes > 0 && free.Inodes-reserve.Inodes < spare/inodeWeight {
		spare = (free.Inodes - reserve.Inodes) * inodeWeight
	}
	return diskspace.TimeToFill(spare).Truncate(spaceInterval) + timers.UntilTick(spaceInterval)
}

func (k *Pruner) makeRoom(ctx context.Context, n spaceRequest, free, capacity historydir.Space) {
	reserve, failed := k.reserve(capacity), n.bytes > 0
	switch {
	case n.quota:
		free.Bytes = 0
	case !failed && isLow(free.Bytes, reserve.Bytes, k.enough.Bytes):
		free.Bytes += k.downloading()
	}
	// Some file systems always report no free inode. Where that is true, a write fails soon.
	hasInodes := capacity.Inodes > 0 && (free.Inodes > 0 || failed)
	fewInodes := hasInodes && isLow(free.Inodes, reserve.Inodes, k.enough.Inodes)
	if !failed && !fewInodes && !isLow(free.Bytes, reserve.Bytes, k.enough.Bytes) {
		return
	}
	protected, _ := k.history.ProtectedBytes(ctx) // Shrink reports the error
	lackOf := func(size historydir.Usage) historydir.Space {
		// A file of unknown size may never fit. It leaves the history a third of the room, however often it is tried.
		stays := protected
		if n.written > 0 {
			stays = max(stays, (n.written+free.Bytes+size.Bytes)/3)
		}
		lack := historydir.Space{Bytes: shortfall(free.Bytes, max(size.Bytes-stays, 0), n.bytes, reserve.Bytes)}
		if hasInodes {
			lack.Inodes = shortfall(free.Inodes, size.Inodes, min(n.bytes, 1), reserve.Inodes)
		}
		return lack
	}
	size, _ := k.history.Totals.Use(ctx) // after an error it is empty, and nothing goes
	lack := lackOf(size)
	if lack.Bytes > 0 || lack.Inodes > 0 { // the totals may be too high
		size, _ = k.history.Totals.Measure(ctx)
		lack = lackOf(size)
	}
	if lack.Bytes <= 0 && lack.Inodes <= 0 {
		if !failed {
			k.enough = historydir.Space{Bytes: max(min(free.Bytes, reserve.Bytes), 1), Inodes: max(min(free.Inodes, reserve.Inodes), 1)}
		}
		return
	}
	begun := time.Now()
	freed, err := k.history.Shrink(ctx, begun, lack)
	// The versions that were just kept are spared for a moment, and the writer may have only one more try.
	if failed && err == nil && freed.Bytes < lack.Bytes && begun.Sub(size.Newest).Abs() < historydir.JustKept {
		_ = timers.Sleep(ctx, historydir.JustKept) // Shrink fails too if ctx has ended
		var more historydir.Space
		more, err = k.history.Shrink(ctx, time.Now(), historydir.Space{Bytes: lack.Bytes - freed.Bytes})
		freed.Bytes, freed.Inodes = freed.Bytes+more.Bytes, freed.Inodes+more.Inodes
	}
	if err != nil && ctx.Err() == nil {
		k.log.Warn("cannot trim the history", "cause", err)
	}
	if freed.Bytes > 0 {
		k.log.Warn("the disk is nearly full: versions are removed from the history", "bytes", freed.Bytes, "inodes", freed.Inodes)
	}
}

// isLow reports whether less than the reserve is free, and clearly less than was last found to be enough. enough is 0
// if nothing was.
func isLow(free, reserve, enough int64) bool {
	return free < reserve && (enough == 0 || free < enough-enough/16)
}

// downloading returns the size of the files that are being fetched. One of them may fill the disk and still not fit,
// and the history must not go for that. If it does fit, Failed makes room.
func (k *Pruner) downloading() (bytes int64) {
	stats, _ := k.folder.Root.StatDir(folder.TmpDir) // what cannot be listed counts as used
	for _, s := range stats {
		if s.Err == nil && strings.HasSuffix(s.Name, folder.Partial) && time.Since(time.Unix(0, s.Info.CTime)) < time.Minute {
			bytes += s.Info.Size
		}
	}
	return bytes
}

// shortfall returns how many bytes, or inodes, a history of some size is to give up, so that a file that takes need
// fits and the reserve stays free. Where other files leave less than the reserve, the history may still take half of
// what they leave. It gives up nothing for a file that would not fit anyway.
func shortfall(free, size, need, reserve int64) int64 {
	room := free + size
	if need > room {
		return 0
	}
	return need + min(reserve, (room-need)/2) - free
}
