package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/service"
	"resonate/pkg/timers"
)

// hostTimeout is how long a service may take to bring the host up. That may wait for a host that is stopping.
const hostTimeout = 3 * time.Minute

// Starter returns what runs the host from each login on. native is false if that is systemd.
func (m *Manager) Starter() (s service.Starter, native bool) {
	places := Places(m.homes)
	places.Log, places.Stop = m.HostLogPath(), func(ctx context.Context) error { return ifRunning(m.host().Exit(ctx)) }
	if s = service.Native(places); s != nil {
		return s, true
	}
	return m.unit(service.Host, ""), false
}

// Places returns the user's directories, as package service needs them.
func Places(h config.Homes) service.Places {
	return service.Places{State: h.State, Config: h.Config, Programs: filepath.Join(h.Store().Dir(), "program")}
}

func (m *Manager) unit(t service.Template, name string) service.Starter {
	return service.UnitStarter(m.homes.Config, t, name, m.homes.Systemd)
}

// programFor returns the path of this program, if it can run as that service.
func programFor(ctx context.Context, s service.Starter) (string, error) {
	if err := s.Check(ctx); err != nil {
		return "", err
	}
	return config.Installable()
}

// WhyNoService returns why a service cannot be installed, or nil if it can or is.
func WhyNoService(ctx context.Context, s service.Starter) error {
	if s.Enabled() {
		return nil
	}
	_, err := programFor(ctx, s)
	return err
}

// startService installs and starts a service, and calls await. If either fails, a new service is removed again.
func startService(ctx context.Context, s service.Starter, program string, await func() error) error {
	installed := s.Enabled()
	err := s.Start(ctx, program)
	if err == nil {
		err = await()
	}
	if err == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	if st, _ := s.State(ctx); st.Said != "" {
		err = errors.New(strings.TrimPrefix(st.Said, "failed: "))
	}
	if !installed {
		_ = s.Remove(ctx) // err is the one that matters
	}
	return err
}

// startHostService is startService for the host. It waits until that answers, or has logged why it exits.
func (m *Manager) startHostService(ctx context.Context, s service.Starter, program string) error {
	log := m.HostLogPath()
	before := sizeOf(log)
	return startService(ctx, s, program, func() error {
		ctx, cancel := context.WithTimeout(ctx, hostTimeout)
		defer cancel()
		for !m.HostAnswers(ctx) {
			if sizeOf(log) != before {
				if err := loggedFailure(log, nil); err != nil && !m.HostAnswers(ctx) { // else two were started at once
					return err
				}
			}
			if timers.Sleep(ctx, pollInterval) != nil {
				return errors.New("it does not answer; see: resonate service logs -all")
			}
		}
		return nil
	})
}

func sizeOf(path string) int64 {
	if st, err := os.Stat(path); err == nil {
		return st.Size()
	}
	return 0
}

// HostAnswers reports whether the host is running.
func (m *Manager) HostAnswers(ctx context.Context) bool {
	_, err := m.host().Status(ctx)
	return err == nil
}

// InstallHost installs this program as the host's service, and restarts the host with it.
func (m *Manager) InstallHost(ctx context.Context) error {
	s, _ := m.Starter()
	program, err := programFor(ctx, s)
	if err == nil {
		err = ifRunning(m.host().Exit(ctx))
	}
	if err == nil {
		err = m.startHostService(ctx, s, program)
	}
	if err != nil {
		return fmt.Errorf("install the service %s: %w", s.Name(), err)
	}
	return nil
}

// Supervise runs the host, and restarts it after a failure. It gives up when another host has started, or when the
// service that it belongs to is removed.
func (m *Manager) Supervise(ctx context.Context) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the program: %w", err)
	}
	s, _ := m.Starter()
	wasEnabled := s.Enabled()
	wanted := func() bool { return s.Enabled() == wasEnabled && !m.HostAnswers(ctx) }
	service.Supervisor{Program: program, Log: m.HostLogPath(), Wanted: wanted}.Run(ctx)
	return nil
}
