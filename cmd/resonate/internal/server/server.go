// Package server runs the daemon: it opens the node, and serves the control socket, the HTTP API and the mount. It also
// notifies the service manager and reloads the configuration.
package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"

	"golang.org/x/sync/errgroup"

	"resonate/cmd/resonate/internal/buildinfo"
	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/terminal"
	"resonate/control"
	"resonate/desktop"
	"resonate/node"
	"resonate/service"
)

// ErrDone is returned by the begin function of Run to stop the daemon without an error.
var ErrDone = errors.New("done")

// Run syncs the folder until ctx is done, which is not an error. If begin is not nil, Run calls it once the control
// socket is open; an error from it stops the daemon.
func Run(ctx context.Context, s *config.Settings, h config.Homes, manager *service.Manager, c terminal.Console, begin func(context.Context, *node.Node) error) error {
	out, screen := terminal.LogOutput(c.Err)
	level := new(slog.LevelVar)
	level.Set(s.LogLevel)
	log := terminal.NewLogger(out, level, s.LogJSON, screen != nil)
	info, _ := debug.ReadBuildInfo()
	n, err := openNode(s, h, buildinfo.Describe(info).Version, log)
	if err != nil {
		return err
	}
	r := n.Replica()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.Env("GOGC") == "" {
		paceHeap(ctx)
	}
	ln, err := listenControl(r.SocketPath())
	if err != nil {
		return errors.Join(err, n.Close())
	}
	scripts, err := listenHTTP(s, r.State(), log)
	if err != nil {
		return errors.Join(err, ln.Close(), n.Close())
	}
	// The socket is open by now, so a reader of this line can connect.
	log.Info(fmt.Sprintf("Listening on %s", n.Addr()), "dir", s.Dir)

	told := &notifier{manager: manager, log: log}
	var hangups <-chan os.Signal
	if s.File.Path != "" { // catch SIGHUP before the daemon reports that it is ready
		var restore func()
		hangups, restore = takeHangups()
		defer restore()
	}

	// The first part that returns stops the others, so a stopped replica closes its socket.
	var parts errgroup.Group
	part := func(f func() error) {
		parts.Go(func() error {
			defer cancel()
			return f()
		})
	}
	part(func() error { return n.Run(ctx) })
	locker := LockerOf(n)
	stopped := make(chan struct{})
	defer close(stopped)
	reload := newReloader(s, c.Env, log, level, told, n)
	cluster := controlled{n, reload, cancel, stopped}
	part(func() error { return control.Serve(ctx, ln, r.Served(), cluster, locker, n.Files(), log) })
	if s.Mount.Path != "" {
		part(func() error { return serveMount(ctx, s, n, log) })
	}
	if scripts != nil {
		part(func() error { return control.ServeREST(ctx, scripts, r.Served(), locker, n.Files(), log) })
	}
	part(func() error {
		if begin != nil { // before the status line, because it may ask a question
			if err := begin(ctx, n); err != nil {
				return err
			}
		}
		if !s.OverSSH && !s.Witness {
			if err := h.RecordFlags(s); err != nil {
				log.Warn("cannot store the flags; the web page would start this folder without them", "err", err)
			}
		}
		if screen != nil {
			terminal.ShowStatus(ctx, screen, r)
		}
		<-ctx.Done()
		return nil
	})
	if manager != nil {
		part(func() error { return told.run(ctx, r) })
	}
	if bus := c.Env("DBUS_SESSION_BUS_ADDRESS"); bus != "" && !s.Witness { // there may be a desktop
		part(func() error {
			desktop.Watch(ctx, bus, filepath.Base(s.Dir), r, log)
			return nil
		})
	}
	if hangups != nil {
		part(func() error { return reload.run(ctx, hangups, screen) })
	}
	err = parts.Wait()
	if errors.Is(err, ErrDone) {
		err = nil
	}
	if err == nil {
		log.Info("stopped")
	}
	return err
}

// controlled adds control.Stopper and control.Configurer to a node.
type controlled struct {
	*node.Node
	control.Configurer
	cancel  context.CancelFunc
	stopped <-chan struct{}
}

func (s controlled) Stop() <-chan struct{} {
	s.cancel()
	return s.stopped
}

// listenControl opens the control socket.
func listenControl(socket string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(socket), 0o700); err != nil {
		return nil, fmt.Errorf("create the directory of the control socket: %w", err)
	}
	return control.Listen(socket)
}
