package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// serviceDeadline limits each request to systemd, including the start of a daemon.
const serviceDeadline = 11 * time.Minute

// install makes a folder's daemon a service. It validates everything before it writes anything.
func (o serviceOptions) install(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serviceDeadline)
	defer cancel()
	if o.settings.Fresh {
		return o.usage(freshOnce)
	}
	if o.isNative() {
		return o.installInHost(ctx)
	}
	v, err := o.find()
	if err != nil {
		return err
	}
	program, err := config.Installable()
	if err != nil {
		return err
	}
	systemd, err := v.homes.Systemd(ctx)
	if err != nil {
		return err
	}
	draft, isNew, err := o.draft(v)
	if err != nil {
		return err
	}
	v.hosted, v.mounts = false, draft.Settings().Mount.Path != ""
	other, err := v.otherDaemon(ctx, systemd)
	if err := cmp.Or(err, admin.CheckTakeOver(other, draft.Settings(), o.settings)); err != nil {
		return err
	}
	if err := o.settleGitignore(ctx, v.folder, len(draft.Settings().Peers) > 0); err != nil {
		return err
	}
	if _, err := draft.Save(); err != nil {
		return err
	}
	if printChanges(o.call, admin.Saved{Taken: draft.Taken}); isNew {
		fmt.Fprintf(o.Out, "wrote %s\n", display.Name(v.config.Path))
	}
	o.warn(runner.FirstWarning(v.folder))
	if err := o.handShell(ctx, v.folder, draft.Settings()); err != nil {
		return err
	}
	path, err := systemd.Provide(ctx, v.template(), v.config.Name, program)
	if err != nil {
		return err
	}
	if path != "" {
		fmt.Fprintf(o.Out, "wrote %s\n", display.Name(path))
	}
	if _, err := admin.New(v.homes, o.Env).Release(ctx, v.config); err != nil {
		return err
	}
	if other != nil {
		if err := admin.Stop(ctx, v.folder); err != nil {
			return err
		}
		what := fmt.Sprintf("the daemon with pid %d", other.PID)
		if other.Hosted {
			what = "the folder in the host"
		}
		fmt.Fprintf(o.Out, "stopped %s: the service takes over\n", what)
	}
	return o.start(ctx, v, systemd)
}

// start starts the unit, and prints its state and the next steps.
func (o serviceOptions) start(ctx context.Context, v serviceFolder, systemd *service.Systemd) error {
	err := systemd.Start(ctx, v.unit())
	st, stateErr := systemd.State(ctx, v.unit())
	if err = cmp.Or(err, stateErr); err != nil {
		if st.Said != "" {
			err = errors.New(display.Text(st.Said))
		}
		return failure.New("start "+v.unit(), err, "see: resonate service logs -name "+v.config.Name+"; then try again, or resonate service uninstall")
	}
	fmt.Fprintf(o.Out, "%s is enabled and %s: %s\n", v.unit(), st.Active, display.Text(st.Said))
	fmt.Fprintf(o.Out, "    status:   resonate service status -name %s\n", v.config.Name)
	fmt.Fprintf(o.Out, "    log:      resonate service logs -name %s\n", v.config.Name)
	fmt.Fprintf(o.Out, "    settings: %s; after editing, run: systemctl --user restart %s\n", display.Name(v.config.Path), v.unit())
	if !service.Lingers() {
		fmt.Fprintf(o.Out, "The service starts when you log in, and stops when you log "+
			"out. To run it from boot, without a login:\nloginctl enable-linger\n")
	}
	return nil
}

// draft returns the configuration of the service. An existing one must be valid, belong to this folder, and agree with
// the flags.
func (o serviceOptions) draft(v serviceFolder) (d *config.Draft, isNew bool, err error) {
	home := o.Env("HOME")
	o.settings.NoteOrigins(o.Env)
	given := o.settings.Clone()
	given.Dir = v.folder
	if err := cmp.Or(v.config.CheckServiceName(), given.Resolve(), v.homes.FollowMove(v.folder, home)); err != nil {
		return nil, false, err
	}
	switch _, err := os.Lstat(v.config.Path); {
	case err == nil:
		if d, err = v.homes.DraftOf(v.config, home); err != nil {
			return nil, false, err
		}
		return d, false, d.Settings().SameAs(given)
	case !errors.Is(err, os.ErrNotExist):
		return nil, false, fmt.Errorf("look for the configuration: %w", err)
	}
	if d, err = v.homes.NewDraft(v.config, v.folder, home); err == nil {
		err = d.Take(o.settings)
	}
	if err != nil {
		return nil, false, err
	}
	return d, true, d.Check()
}

// otherDaemon returns the status of a daemon that runs on the folder, but not as its service; or nil.
func (v serviceFolder) otherDaemon(ctx context.Context, systemd *service.Systemd) (*control.Status, error) {
	running := locate.Daemon(ctx, v.folder)
	if running == nil {
		return nil, nil
	}
	if st, err := systemd.State(ctx, v.unit()); err != nil || st.PID == running.PID {
		return nil, err
	}
	return running, nil
}
