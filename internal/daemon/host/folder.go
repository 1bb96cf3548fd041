package host

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/pkg/timers"
)

const (
	// A folder that fails is tried again after a pause that doubles from firstPause to lastPause.
	firstPause = time.Second
	lastPause  = 16 * time.Second
	// answerTime is how often a folder is pinged, and how long its answer may take, if there is no watchdog.
	answerTime = 30 * time.Second
	// closeTime is how long the host waits for its folders to stop while none of them does.
	closeTime = 20 * time.Second
)

// A hostedFolder is one folder in the host, from a start until it is stopped.
type hostedFolder struct {
	name    string // of its configuration
	log     *slog.Logger
	hangups chan os.Signal
	cancel  context.CancelFunc
	done    chan struct{}

	mu  sync.Mutex
	now Folder
}

// admit runs a folder, once its previous run has ended. That may be nil. The caller holds h.mu.
func (h *host) admit(name string, previous *hostedFolder) *hostedFolder {
	ctx, cancel := context.WithCancel(h.ctx)
	g := &hostedFolder{
		name: name, log: h.log.With(runner.LogKey, name), hangups: make(chan os.Signal, 1), cancel: cancel, done: make(chan struct{}),
		now: Folder{Name: name, Path: h.pathOf(name), State: Starting},
	}
	with := runner.Hosting{Network: h.port.network, Port: h.port.shared, Limit: h.limit, Notices: h.notices, Hangups: g.hangups}
	with.Watch = func(ctx context.Context, ping func(context.Context) error) { h.watch(ctx, g, ping) }
	go func() {
		defer close(g.done)
		defer cancel()
		if previous != nil {
			<-previous.done
		}
		g.keep(ctx, func() error { return h.attempt(ctx, g, with) }, func() bool { return h.Homes.IsHosted(name) })
	}()
	return g
}

// pathOf returns the folder of a configuration, or "". It does not touch the folder's disk.
func (h *host) pathOf(name string) string {
	return config.File{Path: h.Homes.Path(name)}.Folder(h.Console.Env("HOME"))
}

// keep calls attempt until that ends without an error, ctx is done, or the folder is no longer wanted.
func (g *hostedFolder) keep(ctx context.Context, attempt func() error, wanted func() bool) {
	defer g.set(Stopped, nil)
	var pause timers.Backoff
	for ctx.Err() == nil {
		began := time.Now()
		err := attempt()
		if err == nil {
			return
		}
		state := Failed
		if errors.Is(err, runner.ErrGone) {
			state = Missing
		}
		if g.set(state, err) {
			g.log.Error("the folder does not sync, and is tried again: "+control.ErrorText(err), "remedy", failure.Advice(err))
		}
		if time.Since(began) > 10*lastPause {
			pause.Reset()
		}
		if timers.Sleep(ctx, timers.UntilTick(pause.Next(firstPause, lastPause))) != nil || !wanted() {
			return
		}
	}
}

// attempt runs the folder once. It returns nil if the folder was asked to stop.
func (h *host) attempt(ctx context.Context, g *hostedFolder, with runner.Hosting) error {
	f, err := runner.OpenHosted(g.name, with, h.Console.Env)
	if err != nil {
		return err
	}
	g.mu.Lock()
	g.now.Path = f.Settings.Dir
	g.mu.Unlock()
	return f.Run(ctx, h.Console, nil)
}

// watch reports a folder's node as running or stuck, until ctx is done and the node has answered or stopped.
func (h *host) watch(ctx context.Context, g *hostedFolder, ping func(context.Context) error) {
	within := answerTime
	if w := h.Manager.Watchdog(); w > 0 {
		within = w / 4
	}
	g.set(Running, nil)
	g.probe(ctx, within, func() error { return ping(context.WithoutCancel(ctx)) })
}

// probe reports a folder as stuck while ask takes too long. That is all that can be done: a goroutine in a frozen disk
// cannot be ended, and it continues by itself when the disk does.
func (g *hostedFolder) probe(ctx context.Context, within time.Duration, ask func() error) {
	stuck := failure.New("", errors.New("it has not answered for more than "+display.Duration(within)),
		"check its disk. If that works, restart the host: resonate stop -all; resonate start -all")
	for timers.Sleep(ctx, timers.UntilTick(within)) == nil {
		answered := make(chan error, 1)
		go func() { answered <- ask() }()
		select {
		case <-answered: // an error means that the node has stopped
		case <-time.After(within):
			g.set(Stuck, stuck)
			g.log.Error("the folder is stuck: "+stuck.Error(), "remedy", failure.Advice(stuck))
			if <-answered == nil {
				g.log.Info("the folder answers again")
			}
			g.set(Running, nil)
		}
	}
}

// set records the state and its cause, which may be nil. It reports whether they are new.
func (g *hostedFolder) set(state string, err error) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.now
	g.now.State, g.now.Error, g.now.Remedy = state, "", ""
	if err != nil {
		g.now.Error, g.now.Remedy = control.ErrorText(err), failure.Advice(err)
	}
	return g.now != before
}

func (g *hostedFolder) status() Folder {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.now
}

func (g *hostedFolder) ended() bool {
	select {
	case <-g.done:
		return true
	default:
		return false
	}
}

func (g *hostedFolder) hangUp() {
	select {
	case g.hangups <- syscall.SIGHUP:
	default: // a reload is pending
	}
}

// closeAll stops folders, all at once. It leaves behind those that are stuck, so that these do not keep the others
// locked.
func (h *host) closeAll(guests []*hostedFolder) {
	for _, g := range guests {
		g.cancel()
	}
	last, open := time.Now(), len(guests)
	for ; ; time.Sleep(10 * time.Millisecond) {
		left, working := 0, false
		for _, g := range guests {
			if !g.ended() {
				left, working = left+1, working || g.status().State != Stuck
			}
		}
		if left < open {
			last, open = time.Now(), left
		}
		if !working || time.Since(last) > closeTime {
			break
		}
	}
	for _, g := range guests {
		if !g.ended() {
			g.log.Error("the folder does not stop; it recovers at its next start, as after a crash")
		}
	}
}
