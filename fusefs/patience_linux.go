package fusefs

import (
	"context"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// A patience is a context for calls that programs do not expect to be interrupted, such as open and write: a signal
// ends it only if it kills the program. Otherwise a timer's signal would make a write fail, or Ctrl-C would leave a
// process that cannot be killed. It costs nothing unless a caller waits on it.
type patience struct {
	context.Context // that of the request, without its cancellation
	request         context.Context
	most            time.Duration

	mu     sync.Mutex
	over   bool
	waited context.Context // created when a caller first waits
	cancel func()
}

// patient returns a patience that ends after a time.
func patient(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	p := &patience{Context: context.WithoutCancel(ctx), request: ctx, most: most}
	return p, p.end
}

func (p *patience) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.over = true
	if p.cancel != nil {
		p.cancel()
	}
}

// current returns the context that is in effect.
func (p *patience) current(waits bool) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waited == nil && (waits || p.over) {
		p.waited, p.cancel = waitFor(p.request, p.most)
		if p.over {
			p.cancel()
		}
	}
	if p.waited == nil {
		return p.Context
	}
	return p.waited
}

func (p *patience) Done() <-chan struct{}       { return p.current(true).Done() }
func (p *patience) Err() error                  { return p.current(false).Err() }
func (p *patience) Value(key any) any           { return p.current(false).Value(key) }
func (p *patience) Deadline() (time.Time, bool) { return p.current(true).Deadline() }

// waitFor returns a context that ends after a time, or with the program that has made a request.
func waitFor(request context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	long, cancel := context.WithTimeout(context.WithoutCancel(request), most)
	f, ok := request.(*fuse.Context)
	if !ok {
		return long, cancel
	}
	stop := context.AfterFunc(request, func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for !killed(f.Pid) {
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

// killed reports whether a process has a fatal signal pending, or has exited.
func killed(pid uint32) bool {
	status, err := readStatus(pid)
	return err != nil || statusField(status, "SigPnd", 16)&(1<<8) != 0 // SIGKILL, which other fatal signals set, too
}
