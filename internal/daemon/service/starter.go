package service

import (
	"context"
	"sync"
)

// A Starter runs the host, or the daemon of one folder, from each login on, and restarts it after a failure.
type Starter interface {
	// Name is what the system calls the service.
	Name() string
	// Check returns why the service cannot be installed, or nil.
	Check(ctx context.Context) error
	// Enabled reports whether the service starts at the next login. It runs no program.
	Enabled() bool
	// Start installs the service for the program at a path, and starts it. It may return before the program is ready.
	Start(ctx context.Context, program string) error
	// Remove stops the service, and removes what Start has installed.
	Remove(ctx context.Context) error
	// State returns the state of the service. Active is "" if the system does not track the process.
	State(ctx context.Context) (State, error)
}

// Places describe the user's host to Native.
type Places struct {
	State, Config string                      // the base directories
	Programs      string                      // a private directory for copies of the program
	Log           string                      // the host's log
	Stop          func(context.Context) error // stops the host, if it is running
}

// UnitStarter returns the Starter for a unit of the user's systemd. config is the user's $XDG_CONFIG_HOME. find is
// called at most once, when systemd is first needed.
func UnitStarter(config string, t Template, name string, find func(context.Context) (*Systemd, error)) Starter {
	return &unitStarter{config: config, template: t, instance: name, find: find}
}

type unitStarter struct {
	config   string
	template Template
	instance string
	find     func(context.Context) (*Systemd, error)

	once    sync.Once
	systemd *Systemd
	err     error
}

func (u *unitStarter) Name() string { return u.template.Unit(u.instance) }

func (u *unitStarter) Check(ctx context.Context) error {
	u.once.Do(func() { u.systemd, u.err = u.find(ctx) })
	return u.err
}

func (u *unitStarter) Enabled() bool { return Enabled(u.config, u.Name()) }

func (u *unitStarter) Start(ctx context.Context, program string) error {
	if err := u.Check(ctx); err != nil {
		return err
	}
	if _, err := u.systemd.Provide(ctx, u.template, u.instance, program); err != nil {
		return err
	}
	return u.systemd.Start(ctx, u.Name())
}

func (u *unitStarter) Remove(ctx context.Context) error {
	if err := u.Check(ctx); err != nil {
		return err
	}
	if err := u.systemd.Stop(ctx, u.Name()); err != nil {
		return err
	}
	_, err := u.systemd.Withdraw(ctx, u.template)
	return err
}

func (u *unitStarter) State(ctx context.Context) (State, error) {
	if err := u.Check(ctx); err != nil {
		return State{}, err
	}
	return u.systemd.State(ctx, u.Name())
}

// entryState is the State of a service that is only an entry at a place.
func entryState(place string, enabled bool) State {
	if !enabled {
		return State{}
	}
	return State{File: place, Enabled: true, Result: "success"}
}
