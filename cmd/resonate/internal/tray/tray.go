// Package tray shows an icon for all of a user's folders in the desktop's panel, and their notifications. The host
// sends what to show, and the entries of the menu run the program's own commands.
package tray

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/ui/display"
	"resonate/internal/ui/notify"
	"resonate/internal/ui/traystate"
	"resonate/internal/ui/web"
	"resonate/pkg/sys/process"
	"resonate/pkg/timers"
)

// hostInterval is how often a tray without a host looks for one.
const hostInterval = 4 * time.Second

// ErrUnsupported is the error of Run on systems other than Linux and Windows.
var ErrUnsupported = errors.New("the tray runs only on Linux and Windows, and not on " + runtime.GOOS + "; for the state of your folders, run: resonate web -open")

// Options say for whom the tray runs.
type Options struct {
	Homes   config.Homes
	Env     func(string) string
	Program string      // runs the menu's commands
	Page    web.Options // finds the folders while no host runs
	Warn    func(...string)
}

// A session is the user's desktop, which has at most one tray for a state directory.
type session interface {
	// listen returns when the session has ended, or another tray has taken over. It reports clicks on notifications.
	listen(clicked func(action))
	notify(ctx context.Context, m notify.Message) (id uint32, err error)
	// close also ends listen.
	close()
}

// A tray is one call of Run.
type tray struct {
	Options
	session  session
	notifier *notify.Notifier
	parts    sync.WaitGroup
}

// Run shows the icon until ctx is done, the user quits, or the session ends. It takes over from a tray that is running.
// A process can call it only once.
func Run(ctx context.Context, o Options) (err error) {
	t := &tray{Options: o, notifier: notify.NewNotifier(o.Homes.Store().Dir())}
	if t.session, err = claimSession(ctx, o, t.notifier.TrayName()); err != nil {
		return err
	}
	defer t.parts.Wait()
	defer t.session.close()
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	actions, views := make(chan action), make(chan traystate.View)
	icon, err := openIcon(ctx, &t.parts, func(a action) { send(ctx, actions, a) })
	if err != nil {
		return err
	}
	defer icon.close()
	t.parts.Go(func() {
		t.session.listen(func(a action) { send(ctx, actions, a) })
		quit()
	})
	t.parts.Go(func() { t.follow(ctx, func(v traystate.View) { send(ctx, views, v) }) })
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case v := <-views:
			icon.show(v)
			if t.note(v) && due == nil {
				due = time.After(notify.GatherTime)
			}
		case <-due:
			due = nil
			if err := t.notifier.Notify(time.Now(), func(m notify.Message) (uint32, error) { return t.session.notify(ctx, m) }); err != nil {
				t.Warn(err.Error())
			}
		case a := <-actions:
			if a.quit {
				return nil
			}
			t.parts.Go(func() { t.act(ctx, a) })
		}
	}
}

// Stop ends the tray of this session, if one is running.
func Stop(ctx context.Context, o Options) {
	o.Warn = func(...string) {}
	if s, err := claimSession(ctx, o, notify.NewNotifier(o.Homes.Store().Dir()).TrayName()); err == nil { // else there is none
		s.close()
	}
}

func send[T any](ctx context.Context, to chan<- T, v T) {
	select {
	case to <- v:
	case <-ctx.Done():
	}
}

// follow reports each view until ctx is done. Folders can also run without a host. The tray then asks their daemons
// itself, as resonate web does.
func (t *tray) follow(ctx context.Context, show func(traystate.View)) {
	var stopAsking func()
	endAsking := func() {
		if stopAsking != nil {
			stopAsking()
			stopAsking = nil
		}
	}
	defer endAsking()
	for err := ctx.Err(); err == nil; err = timers.Sleep(ctx, timers.UntilTick(hostInterval)) {
		_ = host.Of(t.Homes).WatchTrayState(ctx, func(v traystate.View) { // the next view shows what a failure means
			endAsking()
			show(v)
		})
		if stopAsking == nil && ctx.Err() == nil {
			stopAsking = t.askDaemons(ctx, show)
		}
	}
}

func (t *tray) askDaemons(ctx context.Context, show func(traystate.View)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() { host.WatchTrayState(ctx, t.Page, func(v traystate.View) error { show(v); return nil }) })
	return func() {
		cancel()
		asking.Wait()
	}
}

// note reports whether a view has something to tell.
func (t *tray) note(v traystate.View) (fresh bool) {
	for _, f := range v.Folders {
		fresh = f.News != nil && t.notifier.Note(string(f.Path), *f.News, time.Now()) || fresh
	}
	return fresh
}

// act does what the user has chosen, and reports a failure.
func (t *tray) act(ctx context.Context, a action) {
	var err error
	if a.folder != "" {
		err = openFolder(ctx, a.folder)
	} else {
		err = t.command(ctx, a)
	}
	if err != nil && ctx.Err() == nil {
		text := display.Text(err.Error())
		t.Warn(text)
		_, _ = t.session.notify(ctx, notify.Message{Title: "resonate has failed", Text: text}) // the warning has it too
	}
}

// command runs the program, and returns its last line as the error.
func (t *tray) command(ctx context.Context, a action) error {
	var said strings.Builder
	cmd := exec.Command(t.Program, a.command...)
	if cmd.Stderr = &said; a.token != "" {
		cmd.Env = append(cmd.Environ(), "XDG_ACTIVATION_TOKEN="+a.token, "DESKTOP_STARTUP_ID="+a.token) // for Wayland and X11
	}
	err := runApart(ctx, cmd)
	if errors.As(err, new(*exec.ExitError)) && said.Len() > 0 {
		lines := strings.Split(strings.TrimSpace(said.String()), "\n")
		return errors.New(lines[len(lines)-1])
	}
	return err
}

// runApart runs a command, and waits until it exits or ctx is done. A page or a file manager that the user has opened
// outlasts the tray.
func runApart(ctx context.Context, cmd *exec.Cmd) error {
	cmd.SysProcAttr = process.Session.Attributes()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("run %s: %w", cmd.Args[0], err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // it ends with the child, or with this process
	select {
	case err := <-exited:
		return err
	case <-ctx.Done():
		return nil
	}
}
