//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// This file reads the inotify events for invalidate_linux.go. Each write through the mount raises an event that tells
// the kernel nothing new, and waking a thread for it costs as much as the write. So during a series of writes, events
// are read in batches at intervals. A peer's change ends the batching, and a caller that depends on the events reads
// them itself (readQueued).

const (
	// seriesLength is the number of changes through the mount after which inotify events are read in batches.
	seriesLength = 32
	// gatherTime is the interval between two batches of inotify events.
	gatherTime = 2 * time.Millisecond
)

// A pace decides whether inotify events are read at once or in batches.
type pace struct {
	// ownChanges counts the changes through the mount since the last batch of events, or the last readNow.
	ownChanges    atomic.Int64
	readRequested chan struct{} // holds a token after readNow
	ctx           context.Context
	stop          context.CancelFunc
}

func newPace() (p pace) {
	p.readRequested = make(chan struct{}, 1)
	p.ctx, p.stop = context.WithCancel(context.Background())
	return
}

// readNow ends the batching of events, until the next series of writes.
func (p *pace) readNow() {
	p.ownChanges.Store(0)
	select {
	case p.readRequested <- struct{}{}:
	default:
	}
}

// gather waits for one interval while events queue up. It reports whether the series of writes continues.
func (p *pace) gather() bool {
	p.ownChanges.Store(0)
	select {
	case <-time.After(gatherTime):
		return p.ownChanges.Load() > 1
	case <-p.readRequested:
	case <-p.ctx.Done():
	}
	return false
}

// readEvents handles inotify events until the invalidator is closed.
func (m *Mount) readEvents() {
	e := m.invalidator
	if e.fd < 0 {
		return
	}
	var err error
	for err == nil && e.ctx.Err() == nil {
		err = m.readPromptly()
		for err == nil && e.gather() {
			err = m.readQueued(e.ctx)
		}
	}
	if e.ctx.Err() == nil {
		m.o.Log.Error("the mount no longer sees changes in the folder: restart the daemon", "cause", err)
	}
}

// readPromptly handles each event at once, until a series of writes begins. It uses a temporary os.File, because Go's
// poller wakes a thread for each event of an open File, even if nobody reads it.
func (m *Mount) readPromptly() error {
	e := m.invalidator
	fd, err := unix.FcntlInt(uintptr(e.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil { // no descriptor is left, so the events are read at intervals
		return m.readQueued(e.ctx)
	}
	file := os.NewFile(uintptr(fd), "inotify")
	defer file.Close()
	defer context.AfterFunc(e.ctx, func() { file.Close() })()
	queue, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = queue.Read(func(uintptr) bool {
		failed = m.readQueued(e.ctx)
		select {
		case <-e.readRequested:
			return failed != nil
		default:
			return failed != nil || e.ownChanges.Load() >= seriesLength
		}
	})
	return errors.Join(err, failed)
}

// readQueued returns when all events so far are handled, or ctx has ended. Any goroutine may call it.
func (m *Mount) readQueued(ctx context.Context) error {
	e := m.invalidator
	e.reading.Lock()
	defer e.reading.Unlock()
	for e.fd >= 0 && e.ctx.Err() == nil && ctx.Err() == nil {
		size, err := unix.Read(e.fd, e.events[:])
		m.handleEvents(e.events[:max(size, 0)])
		switch full := len(e.events)-size <= unix.SizeofInotifyEvent+unix.NAME_MAX; {
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			return nil
		case err != nil || !full: // the kernel fills the buffer as far as it can
			return err
		}
	}
	return nil
}
