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

// This file reads the invalidator's events. Each write through the mount raises one, of which the kernel's cache knows
// already. Waking a thread for it costs as much as the write. So during a series of writes, the events gather and are
// read at intervals, unless a peer is at work. Whoever waits for them reads them.

const (
	seriesLength = 32                   // changes through the mount, from which on events gather
	gatherTime   = 2 * time.Millisecond // for how long they do
)

// A pace decides when the invalidator's events are read.
type pace struct {
	ownChanges    atomic.Int64  // through the mount, since events have last gathered or were read at once
	readRequested chan struct{} // holds a token after readNow
	ctx           context.Context
	stop          context.CancelFunc
}

func newPace() (p pace) {
	p.readRequested = make(chan struct{}, 1)
	p.ctx, p.stop = context.WithCancel(context.Background())
	return
}

// readNow has events read at once, until the next series of writes.
func (p *pace) readNow() {
	p.ownChanges.Store(0)
	select {
	case p.readRequested <- struct{}{}:
	default:
	}
}

// gather lets events gather, and reports whether the series of writes goes on.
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

// readPromptly handles each event at once, until a series of writes begins. Go wakes a thread for each event of a File,
// also if nobody reads it. So the File exists only meanwhile.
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
