package runner

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/service"
	"resonate/internal/ui/display"
)

const (
	// notifyInterval is the shortest time between two status updates.
	notifyInterval = time.Second
	// statusTimeout limits a status request if there is no watchdog.
	statusTimeout = 30 * time.Second
	// statusWidth is the maximum length of the status, in characters.
	statusWidth = 200
)

// notifier reports the daemon's state to the service manager.
type notifier struct {
	manager  *service.Manager // nil: none
	log      *slog.Logger
	last     string                 // status
	alive    time.Time              // time of the last watchdog notification
	ready    atomic.Bool            // READY was sent
	starting sync.Mutex             // held while READY is sent
	note     atomic.Pointer[string] // appended to the status; may be nil
	failed   atomic.Bool            // a failure to notify was logged
}

// statusReply is the result of a status request.
type statusReply struct {
	status control.Status
	err    error
}

// run notifies the manager until ctx is done: READY after the first status reply, then each change of the status, and
// the watchdog as long as replies arrive. So the watchdog also detects a daemon in which only the main loop is stuck.
func (t *notifier) run(ctx context.Context, status func(context.Context) (control.Status, error)) error {
	pause, within := notifyInterval, statusTimeout
	if w := t.manager.Watchdog(); w > 0 {
		pause, within = min(pause, w/4), w/4
	}
	tick := time.NewTicker(pause)
	defer tick.Stop()
	answers := make(chan statusReply)
	var asked time.Time // start of the pending status request; zero if there is none
	ask := func() {
		asked = time.Now()
		go func() { // blocks if the main loop is stuck; run waits for it
			st, err := status(ctx)
			answers <- statusReply{st, err}
		}()
	}
	ask()
	for {
		select {
		case a := <-answers:
			asked = time.Time{}
			t.handleReply(a, pause)
		case <-tick.C:
			switch {
			case asked.IsZero():
				ask()
			case time.Since(asked) > within:
				t.status("no answer for more than " + display.Duration(within))
			}
		case <-ctx.Done():
			if context.Cause(ctx) == errReopen {
				t.logOnce(t.manager.Reloading())
			} else {
				t.logOnce(t.manager.Stopping())
			}
			if !asked.IsZero() {
				<-answers
			}
			return nil
		}
	}
}

// handleReply reports one status reply. Replies arrive about once per pause.
func (t *notifier) handleReply(a statusReply, pause time.Duration) {
	if a.err != nil {
		return // the daemon is stopping
	}
	text := display.Summary(a.status)
	if note := t.note.Load(); note != nil {
		text += "; " + *note
	}
	text = display.Truncate(text, statusWidth)
	if t.ready.Load() {
		t.status(text)
	} else {
		t.last = text
		t.starting.Lock()
		t.logOnce(t.manager.Ready(text))
		t.ready.Store(true)
		t.starting.Unlock()
	}
	if w := t.manager.Watchdog(); w > 0 && time.Since(t.alive) >= w/2-pause/2 {
		t.alive = time.Now()
		t.logOnce(t.manager.Alive())
	}
}

// status reports the status if it has changed.
func (t *notifier) status(text string) {
	if text != t.last {
		t.last = text
		t.logOnce(t.manager.Status(text))
	}
}

// reloading reports the start of a reload, and returns a function that reports its result. An error stays in the status
// until a later reload succeeds.
func (t *notifier) reloading() func(err error) {
	t.starting.Lock() // the manager may request a reload immediately after READY
	ready := t.ready.Load()
	t.starting.Unlock()
	if ready {
		t.logOnce(t.manager.Reloading())
	}
	return func(err error) {
		var note *string
		if err != nil {
			first, _, _ := strings.Cut(err.Error(), "\n")
			first = "invalid configuration, keeping the previous settings: " + display.Text(first)
			note = &first
		}
		t.note.Store(note)
		if ready {
			t.logOnce(t.manager.Ready(""))
		}
	}
}

// logOnce logs the first failure to notify the manager.
func (t *notifier) logOnce(err error) {
	if err != nil && !t.failed.Swap(true) {
		t.log.Warn("cannot notify the service manager", "err", err)
	}
}
