// Package host runs all started folders of a user, and the page, in one process. The folders share a port and a
// bandwidth limit, and nothing else: each has its own node and control socket, and fails, waits and is retried by
// itself. Commands reach the host through a Client.
//
// folder.go decides when a folder is retried, or called stuck.
package host

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/ui/notify"
	"resonate/internal/ui/terminal"
	"resonate/internal/ui/web"
	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/sys/process"
	"resonate/syncproto/sshconn"
)

// Options say for whom the host runs.
type Options struct {
	Homes   config.Homes
	Console terminal.Console
	Manager *service.Manager // nil: none
	Page    web.Options      // without Address
}

// A host is one call of Run.
type host struct {
	Options
	ctx   context.Context
	stop  context.CancelCauseFunc
	log   *slog.Logger
	limit *sshconn.Limit

	notices *notify.Notifier

	changing sync.Mutex // held while the settings are applied, which may take long
	settings config.Machine
	public   *publicAddress

	mu      sync.Mutex // writers of the following hold both mutexes
	port    *port
	page    *page
	guests  []*hostedFolder // in the order of the settings
	leaving []*hostedFolder // taken out of the settings; they may still be stopping
}

// Run runs the host until ctx is done or a client stops it, which is no error.
func Run(ctx context.Context, o Options) error {
	settings, err := o.Homes.Machine()
	if err != nil {
		return err
	}
	lock, err := claim(ctx, o.Homes)
	if err != nil {
		return err
	}
	defer lock.Close() // a process with a thread in a frozen disk keeps its files open when it exits
	output, screen := terminal.LogOutput(o.Console.Err)
	h := &host{Options: o, log: terminal.NewLogger(output, slog.LevelInfo, false, screen != nil), limit: sshconn.NewLimit()}
	h.notices = notify.NewNotifier(o.Homes.Store().Dir())
	defer h.notices.Close()
	h.ctx, h.stop = context.WithCancelCause(ctx)
	defer h.stop(nil)
	pathwatch.Enable()
	process.RelaxTimers()
	runner.PaceHeap(h.ctx, o.Console.Env)
	hangups, restore := runner.TakeHangups()
	defer restore()

	if err = h.apply(settings); err == nil {
		err = h.serve(lock, hangups, screen)
	}
	h.close()
	if err == nil {
		h.log.Info("the host has stopped")
	}
	return err
}

// serve answers clients, signals and the service manager until the host stops.
func (h *host) serve(lock *os.File, hangups <-chan os.Signal, screen *terminal.Screen) error {
	ln, err := listen(h.Homes)
	if err != nil {
		return err
	}
	var parts sync.WaitGroup
	parts.Go(func() { h.stop(h.answer(ln)) })
	parts.Go(func() { h.stop(watchLock(h.ctx, lock)) })
	parts.Go(func() { trimHeap(h.ctx) })
	if h.Manager != nil {
		parts.Go(h.notify)
	}
	for h.ctx.Err() == nil {
		select {
		case <-h.ctx.Done():
		case <-hangups:
			if screen.Gone() {
				h.stop(nil)
			} else {
				h.hangUp()
			}
		}
	}
	parts.Wait()
	if cause := context.Cause(h.ctx); errors.As(cause, new(fatal)) {
		return cause
	}
	return nil
}

// A fatal error ends the host.
type fatal struct{ error }

func (f fatal) Unwrap() error { return f.error }

// hangUp reloads the machine's settings, and has each folder reload its own.
func (h *host) hangUp() {
	if err := h.reload(); err != nil {
		h.log.Error("cannot apply the machine's settings", "err", err)
	}
	for _, g := range h.listed() {
		g.hangUp()
	}
}

// reload applies the machine's settings as they are now.
func (h *host) reload() error {
	h.changing.Lock()
	defer h.changing.Unlock()
	settings, err := h.Homes.Machine()
	if err = cmp.Or(err, h.ctx.Err()); err != nil {
		return err
	}
	return h.apply(settings)
}

// apply changes what differs from the settings in effect. It keeps the old port or page if it cannot open the new one.
// The caller holds h.changing, unless nothing else runs yet.
func (h *host) apply(next config.Machine) error {
	h.limit.Set(next.MaxSend, next.MaxRecv)
	h.limit.SpareLocal(!next.LimitLAN)
	if h.port == nil || next.Network != h.settings.Network {
		if err := h.changePort(next); err != nil {
			return err
		}
	}
	if h.page == nil || next.Web != h.settings.Web {
		if err := h.changePage(next.Web); err != nil {
			return err
		}
	}
	h.changePublic(next)
	h.settings = next
	h.follow(next.Folders)
	return nil
}

// follow starts the folders that are new in a list, and stops those that are no longer in it.
func (h *host) follow(names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var guests []*hostedFolder
	for i, name := range names {
		if g := h.find(name); g == nil && !slices.Contains(names[:i], name) {
			guests = append(guests, h.admit(name, nil))
		} else if g != nil && !slices.Contains(guests, g) {
			guests = append(guests, g)
		}
	}
	for _, g := range h.guests {
		if !slices.Contains(guests, g) {
			g.cancel()
			h.leaving = append(slices.DeleteFunc(h.leaving, (*hostedFolder).ended), g)
		}
	}
	h.guests = guests
}

// find returns the folder with that name, or nil. The caller holds a mutex.
func (h *host) find(name string) *hostedFolder {
	if i := slices.IndexFunc(h.guests, func(g *hostedFolder) bool { return g.name == name }); i >= 0 {
		return h.guests[i]
	}
	return nil
}

func (h *host) listed() []*hostedFolder {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.guests)
}

// restart starts the wanted folders again, each when its last run has ended. The caller holds h.changing.
func (h *host) restart(wanted func(*hostedFolder) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, g := range h.guests {
		if wanted(g) {
			g.cancel()
			h.guests[i] = h.admit(g.name, g)
		}
	}
}

// close stops the page and the folders, and then the port, through which these release their locks.
func (h *host) close() {
	h.stop(nil)
	h.changing.Lock()
	defer h.changing.Unlock()
	h.page.close()
	h.closeAll(slices.Concat(h.guests, h.leaving))
	h.public.close()
	h.port.close()
}
