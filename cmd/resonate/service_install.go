package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/service"
)

// serviceDeadline limits each request to systemd, including the start of a daemon.
const serviceDeadline = 11 * time.Minute

// install makes a folder's daemon a service. It validates everything before it writes anything.
func (o serviceOptions) install(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serviceDeadline)
	defer cancel()
	if o.settings.Fresh {
		return o.usage("-fresh would reset the node at every start: run resonate -dir DIR -fresh once by hand, then install the service")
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
	other, err := o.takeFrom(ctx, v, systemd)
	if err != nil {
		return err
	}
	v.mounts = v.mounts || o.settings.Mount.Path != ""
	text, err := o.configText(v)
	if err != nil {
		return err
	}
	if text != "" {
		if err := v.config.Create(text); err != nil {
			return err
		}
		fmt.Fprintf(o.Out, "wrote %s\n", display.Name(v.config.Path))
	}
	path, err := systemd.Provide(ctx, v.template(), v.config.Name, program)
	if err != nil {
		return err
	}
	if path != "" {
		fmt.Fprintf(o.Out, "wrote %s\n", display.Name(path))
	}
	if other != 0 {
		if err := stopDaemon(ctx, other); err != nil {
			return err
		}
		fmt.Fprintf(o.Out, "stopped the daemon with pid %d: the service takes over\n", other)
	}
	return o.start(ctx, v, systemd)
}

// start starts the unit, and prints its state and the next steps.
func (o serviceOptions) start(ctx context.Context, v served, systemd *service.Systemd) error {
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
	fmt.Fprintf(o.Out, "    settings: %s; after editing, run: systemctl --user reload %s\n", display.Name(v.config.Path), v.unit())
	if !service.Lingers() {
		fmt.Fprintf(o.Out, "The service starts when you log in, and stops when you log "+
			"out. To run it from boot, without a login:\nloginctl enable-linger\n")
	}
	return nil
}

// configText returns the configuration to write, or "" if one exists. An existing one must be valid, belong to this
// folder, and agree with the flags.
func (o serviceOptions) configText(v served) (string, error) {
	given := o.settings
	given.Dir = v.folder
	given.NoteOrigins(o.Env)
	if err := given.ResolveExclude(); err != nil {
		return "", err
	}
	there := config.New()
	switch _, err := os.Lstat(v.config.Path); {
	case err == nil:
		if err := config.ProblemsError(there.Fill(v.config, o.Env("HOME"))); err != nil {
			return "", err
		}
		return "", there.SameAs(given)
	case !errors.Is(err, os.ErrNotExist):
		return "", fmt.Errorf("look for the configuration: %w", err)
	}
	text, err := given.Text()
	if err != nil {
		return "", err
	}
	if err := config.ProblemsError(there.Parse(v.config.Path, text, o.Env("HOME"))); err != nil {
		return "", err
	}
	there.File = v.config
	if err := there.Check(); err != nil {
		return "", err
	}
	return text, v.clash(there, o.Env("HOME"))
}

// clash checks whether another configuration has the same port.
func (v served) clash(mine *config.Settings, home string) error {
	files, err := v.homes.Files()
	if err != nil {
		return err
	}
	for _, f := range files {
		s := config.New()
		if len(s.Fill(f, home)) > 0 {
			continue // its daemon does not start
		}
		for _, p := range mine.Clashes([]*config.Settings{s}) {
			remedy := "choose another with -port"
			if p.Key == "dir" {
				remedy = "its service is installed with: resonate service install -name " + f.Name
			}
			return failure.New("install a service for "+display.Name(v.folder), errors.New(p.Key+": "+p.Cause), remedy)
		}
	}
	return nil
}
