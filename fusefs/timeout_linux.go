//go:build !386 && !arm

package fusefs

import (
	"context"
	"sync"
	"time"

	"resonate/pkg/timers"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file decides when a waiting request gives up. The kernel interrupts a FUSE request for any signal, but programs
// do not expect EINTR from open or write on a disk. So the mount reads /proc to see which signal is pending.

// A lazyTimeout is the context of a request that may wait. It ends after a time without progress (see package timers),
// or when a signal asks the program to stop. Other signals, such as a timer's, are ignored. It is lazy: its timer is
// created only when a caller first waits on it.
type lazyTimeout struct {
	context.Context // that of the request, without its cancellation
	begin           func() (context.Context, context.CancelFunc)

	mu     sync.Mutex
	over   bool
	waited context.Context // created when a caller first waits
	cancel func()
}

// withLazyTimeout returns a context that ends after the time most without progress, or when the request's program is
// asked to stop. Its timer is created only when a caller first waits on it.
func withLazyTimeout(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	if _, brief := ctx.(briefContext); brief {
		return context.WithCancel(ctx)
	}
	return onceWaited(ctx, func() (context.Context, context.CancelFunc) { return waitFor(ctx, most) })
}

// onceWaited returns a lazyTimeout that calls begin when a caller first waits, and ends with the context that it
// returns.
func onceWaited(request context.Context, begin func() (context.Context, context.CancelFunc)) (context.Context, context.CancelFunc) {
	p := &lazyTimeout{Context: context.WithoutCancel(request), begin: begin}
	return p, p.end
}

func (p *lazyTimeout) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.over = true
	if p.cancel != nil {
		p.cancel()
	}
}

// current returns the context to which p passes its calls. If waits is set, it first starts the timeout.
func (p *lazyTimeout) current(waits bool) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waited == nil && (waits || p.over) {
		p.waited, p.cancel = p.begin()
		if p.over {
			p.cancel()
		}
	}
	if p.waited == nil {
		return p.Context
	}
	return p.waited
}

func (p *lazyTimeout) Done() <-chan struct{}       { return p.current(true).Done() }
func (p *lazyTimeout) Err() error                  { return p.current(false).Err() }
func (p *lazyTimeout) Value(key any) any           { return p.current(false).Value(key) }
func (p *lazyTimeout) Deadline() (time.Time, bool) { return p.current(true).Deadline() }

// waitFor returns a context that ends after a time without progress, or when the program of a request is to stop.
func waitFor(request context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	long, cancel := timers.WithIdleTimeout(context.WithoutCancel(request), most)
	f, ok := request.(*fuse.Context)
	if !ok {
		return long, cancel
	}
	begun := time.Now()
	stop := context.AfterFunc(request, func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for !isToStop(f.Pid, time.Since(begun)) {
			select {
			case <-tick.C:
			case <-long.Done():
				return
			}
		}
		cancel()
	})
	return long, func() { stop(); cancel() }
}

// Sets of signals, as /proc/PID/status shows them.
const (
	fatalSignal = 1 << (unix.SIGKILL - 1) // the kernel adds it to every signal that kills
	stopSignals = 1<<(unix.SIGINT-1) | 1<<(unix.SIGQUIT-1) | 1<<(unix.SIGTERM-1)
)

// shortWait is how long a call may delay the handler of a signal that asks its program to stop. A call that ends by
// then succeeds, as on a disk.
const shortWait = time.Second

// isToStop reports whether a thread that has waited for some time has exited, is being killed, or is asked to stop.
func isToStop(thread uint32, waited time.Duration) bool {
	status, err := readStatus(thread)
	if err != nil {
		return true
	}
	pending := statusField(status, "SigPnd", 16) | statusField(status, "ShdPnd", 16)
	return pending&fatalSignal != 0 || waited >= shortWait && pending&^statusField(status, "SigBlk", 16)&stopSignals != 0
}
