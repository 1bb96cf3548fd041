// Package runner opens a folder: it finds the settings that apply to it, and runs its node. It serves the control
// socket, the HTTP API and the mount, notifies the service manager, and applies changes of the configuration.
//
// hosted.go has what a folder in the host takes from the machine.
package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"resonate/internal/control"
	"resonate/internal/daemon/hooks"
	"resonate/internal/folder"
	"resonate/internal/node"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/notify"
	"resonate/internal/ui/terminal"
	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/fs/private"
	osprocess "resonate/pkg/sys/process"
	"resonate/pkg/sys/sessionbus"
)

// ErrDone is returned by the begin function of Run to stop the daemon without an error.
var ErrDone = errors.New("done")

// errReopen is the cause with which a node is stopped in order to be opened with new settings.
var errReopen = errors.New("the settings have changed")

// A process is one call of Run. It has one node at a time.
type process struct {
	*Folder
	log     *slog.Logger
	level   *slog.LevelVar
	output  io.Writer
	screen  *terminal.Screen // nil: no terminal
	hangups <-chan os.Signal // nil: SIGHUP does not reload
	refused error            // why the node could not be opened with the configured settings
}

// Run syncs the folder until ctx is done, which is not an error. If begin is not nil, Run calls it once the control
// socket is open; an error from it stops the daemon.
func (f *Folder) Run(ctx context.Context, c terminal.Console, begin func(context.Context, *node.Node) error) error {
	if err := locate.CheckDirectory(f.Settings.Dir); err != nil {
		return err
	}
	p := &process{Folder: f, level: new(slog.LevelVar)}
	p.output, p.screen = terminal.LogOutput(c.Err)
	p.openLog()
	f.announce(p.log)
	if err := f.Homes.FollowMove(f.Settings.Dir, f.env("HOME")); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pacer := heapPacer{ofPass: f.onePass() || folder.IsPortable(f.Settings.Dir)}
	pacer.apply(ctx, f.env)
	if !f.role.temporary() {
		osprocess.RelaxTimers()
	}
	o, err := p.open(ctx)
	if err == nil && !f.role.temporary() {
		pathwatch.Enable()
	}
	if f.hosting != nil {
		p.hangups = f.hosting.Hangups
	} else if err == nil && f.Settings.Config != "" { // catch SIGHUP before the daemon reports that it is ready
		var restore func()
		p.hangups, restore = TakeHangups()
		defer restore()
	}
	for err == nil {
		var next *change
		next, err = p.serve(ctx, o, c, begin)
		if errors.Is(err, folder.ErrCleaned) && !f.role.temporary() {
			p.log.Warn("git clean has removed "+folder.StateDir+" with the folder's history; syncing continues", "dir", f.Settings.Dir)
			next, err = &change{p.Settings, p.source}, nil
		}
		if err != nil || next == nil || ctx.Err() != nil {
			break
		}
		begin = nil
		o, err = p.reopen(ctx, next)
	}
	if f.role == Pairing && errors.Is(err, ErrDone) {
		return nil // it ran only to join
	}
	if err == nil || errors.Is(err, ErrDone) || err == ctx.Err() {
		p.log.Info("stopped")
		return nil
	}
	return err
}

// LogKey is the attribute that names the configuration of a folder in the host's log.
const LogKey = "folder"

func (p *process) openLog() {
	p.level.Set(p.Settings.LogLevel)
	p.log = terminal.NewLogger(p.output, p.level, p.Settings.LogJSON, p.screen != nil)
	if p.hosting != nil {
		p.log = p.log.With(LogKey, p.Settings.File.Name)
	}
}

// logFile returns the path of the folder's own log, if the output goes there.
func (p *process) logFile() string {
	out, isFile := p.output.(*os.File)
	if !isFile {
		return ""
	}
	path := p.Homes.LogPath(p.Settings.File)
	actual, _ := out.Stat() // nil is the same as no file
	if log, err := os.Stat(path); err != nil || !os.SameFile(actual, log) {
		return ""
	}
	return path
}

// An opened is a node that has not run yet, with its sockets.
type opened struct {
	node    *node.Node
	control net.Listener
	scripts *control.HTTPListener // nil: none
}

// open claims the folder, and opens its node and its sockets.
func (p *process) open(ctx context.Context) (o opened, err error) {
	if o.node, err = p.claim(ctx, p.log); err != nil {
		return o, err
	}
	p.source.flags.Fresh, p.Settings.Fresh = false, false // a node that is opened again stays the same
	r := o.node.Replica()
	if o.control, err = listenControl(r.SocketPath()); err != nil {
		return o, errors.Join(err, o.node.Close())
	}
	if o.scripts, err = listenHTTP(p.Settings, r.State(), p.log); err != nil {
		return o, errors.Join(err, o.control.Close(), o.node.Close())
	}
	if p.role != Pairing { // a join that fails must leave the record as it was
		p.rememberOrWarn(o.node)
	}
	// The socket is open by now, so a reader of this line can connect.
	p.log.Info(fmt.Sprintf("Listening on %s", o.node.Addr()), "dir", p.Settings.Dir)
	return o, nil
}

func (p *process) rememberOrWarn(n *node.Node) {
	if err := p.remember(n.Replica().State()); err != nil {
		p.log.Warn("cannot store the flags; other commands would open this folder without them", "err", err)
	}
}

// reopen opens the node with new settings, or else with the previous ones.
func (p *process) reopen(ctx context.Context, next *change) (o opened, err error) {
	previous := p.Settings
	p.Settings, p.source = next.settings, next.source
	p.openLog()
	if o, p.refused = p.open(ctx); p.refused == nil || ctx.Err() != nil {
		return o, p.refused
	}
	p.Settings = previous
	p.openLog()
	p.log.Error("cannot apply the new settings; keeping the previous ones", "err", p.refused)
	return p.open(ctx)
}

// serve runs an opened node until it stops. It returns the new settings if the node is to be opened again.
func (p *process) serve(ctx context.Context, o opened, c terminal.Console, begin func(context.Context, *node.Node) error) (*change, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s, n, r := p.Settings, o.node, o.node.Replica()
	// The first part that returns stops the others, so a stopped replica closes its socket.
	var parts errgroup.Group
	part := func(f func() error) {
		parts.Go(func() error {
			defer cancel(nil)
			return f()
		})
	}
	notify := &notifier{manager: p.Manager, log: p.log}
	reload := newReloader(p, n, notify, func() { cancel(errReopen) })
	stopped := make(chan struct{})
	defer close(stopped)
	stop := &stopper{cancel: cancel, stopped: stopped}
	mount := newMount(s, n, p.log)
	daemon := withHooks{r, hooks.New(s.Dir, r.State(), r, p.log)}
	services := control.Services{
		Daemon: daemon, Cluster: n, Logins: node.Logins{Node: n}, Devices: node.Devices{Node: n}, Store: n.Store(), Locker: p.lockerFor(n), Files: n.Files(),
		Process: control.Process{Stop: stop.stop, SendLast: n.SendLast, Reloader: reload, Mount: mount.status, Hosted: p.hosting != nil, LogFile: p.logFile()},
	}
	if p.role.temporary() {
		services.Process = control.Process{Stop: stop.stop, SendLast: n.SendLast, Yield: func() { cancel(ErrYielded) }}
	}
	if !p.role.temporary() && !p.Portless && !folder.IsPortable(s.Dir) { // anybody may have written to a carried disk
		services.Process.ReloadHooks = daemon.hooks.Reload
		part(func() error {
			daemon.hooks.Run(ctx)
			return nil
		})
	}
	nodeCtx := ctx
	if s.Mount.Path != "" { // the node outlasts the mount, which needs locks to write memory maps back
		var stopNode context.CancelCauseFunc
		nodeCtx, stopNode = context.WithCancelCause(context.WithoutCancel(ctx))
		part(func() error {
			defer func() { stopNode(context.Cause(ctx)) }()
			return mount.serve(ctx)
		})
	}
	if p.logsArrivals() {
		parts.Go(func() error {
			(&arrivals{log: p.log}).run(ctx, r.AppliedChanges)
			return nil
		})
	}
	part(func() error { return n.Run(nodeCtx) })
	part(func() error { return control.Serve(ctx, sharing{o.control, r}, services, p.log) })
	if o.scripts != nil {
		part(func() error { return control.ServeREST(ctx, o.scripts, daemon, services.Locker, services.Files, p.log) })
	}
	part(func() error {
		err := p.attend(ctx, n, begin)
		if err == nil && ctx.Err() == nil {
			reload.reopenAsIs()
		}
		return err
	})
	if p.hosting != nil {
		part(func() error {
			p.hosting.Watch(ctx, r.Ping)
			return nil
		})
	}
	if p.Manager != nil {
		part(func() error { return notify.run(ctx, r.BriefStatus) })
	}
	if bus := c.Env(sessionbus.Variable); bus != "" && !s.Witness && p.role != Command { // there may be a desktop
		part(func() error {
			p.notifyDesktop(ctx, bus, n)
			return nil
		})
	}
	if !p.role.temporary() {
		part(func() error { return p.watchSleep(ctx, n) })
	}
	if p.role == Temporary {
		part(func() error { return p.awaitNewRules(ctx) })
	}
	if p.hangups != nil {
		part(func() error { return reload.run(ctx, p.hangups, p.screen) })
	}
	err := parts.Wait()
	switch cause := context.Cause(ctx); {
	case err == nil && cause == errReopen && !stop.asked.Load():
		return reload.next.Load(), nil
	case err == nil && cause == ErrYielded:
		return nil, ErrYielded
	}
	return nil, err
}

// withHooks is a daemon whose status has its hooks.
type withHooks struct {
	control.Daemon
	hooks *hooks.Set
}

func (d withHooks) Status(ctx context.Context) (control.Status, error) {
	st, err := d.Daemon.Status(ctx)
	st.Hooks = d.hooks.Status()
	return st, err
}

// attend calls begin, and then shows the status line until ctx is done, or the node's role has changed.
func (p *process) attend(ctx context.Context, n *node.Node, begin func(context.Context, *node.Node) error) (err error) {
	if begin != nil { // before the status line, because it may ask a question
		err = begin(ctx, n)
	}
	if p.role == Pairing && (err == nil || errors.Is(err, ErrDone)) {
		p.rememberOrWarn(n)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		select {
		case <-n.RoleChanged():
			cancel()
		case <-ctx.Done():
		}
	})
	if p.screen != nil && !p.role.passive() && p.hosting == nil {
		terminal.ShowStatus(ctx, p.screen, n.Replica().Status)
	}
	<-ctx.Done()
	return nil
}

// notifyDesktop shows the folder's notifications on a session bus, until ctx is done.
func (p *process) notifyDesktop(ctx context.Context, bus string, n *node.Node) {
	var notifier *notify.Notifier
	if p.hosting != nil {
		notifier = p.hosting.Notices
	} else {
		notifier = notify.NewNotifier(p.Homes.Store().Dir())
		defer notifier.Close()
	}
	notifier.Watch(ctx, bus, polled{n}.status, p.log)
}

// polled is a node for a caller that asks for its status regularly.
type polled struct{ *node.Node }

// status has what notifications need.
func (p polled) status(ctx context.Context) (control.Status, error) {
	st, err := p.Replica().BriefStatus(ctx)
	if err != nil {
		return st, err
	}
	st.Conflicts, err = p.Replica().CountConflicts(ctx)
	st.Offers = p.Offers()
	p.NameMachines(&st)
	return st, err
}

// A stopper stops one node for a command.
type stopper struct {
	cancel  context.CancelCauseFunc
	stopped <-chan struct{}
	asked   atomic.Bool // Stop was called
}

func (s *stopper) stop() <-chan struct{} {
	s.asked.Store(true)
	s.cancel(nil)
	return s.stopped
}

// listenControl opens the control socket.
func listenControl(socket string) (net.Listener, error) {
	if err := private.MkdirAll(filepath.Dir(socket)); err != nil {
		return nil, fmt.Errorf("create the directory of the control socket: %w", err)
	}
	return control.Listen(socket)
}
