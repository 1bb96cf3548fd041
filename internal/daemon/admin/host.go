package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/network/machine"
	"resonate/internal/network/portmap"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

func (m *Manager) host() host.Client { return host.Of(m.homes) }

// ifRunning drops the error of a call that has found no host.
func ifRunning(err error) error {
	if errors.Is(err, host.ErrNoHost) {
		return nil
	}
	return err
}

// startHosted has the host run the folder top from now on, and waits until the folder answers.
func (m *Manager) startHosted(ctx context.Context, top string, file config.File, steps *rollback) error {
	if !locate.HasMarker(top) { // the host never makes a node
		if err := m.makeNode(top, nil, steps); err != nil {
			return err
		}
	}
	added, err := m.homes.SetHosted(file.Name, true)
	if err != nil {
		return err
	}
	if added {
		steps.add(func() error { return m.release(ctx, file) })
	}
	if err := m.startHost(ctx, steps); err != nil {
		return err
	}
	for { // a folder that was asked to stop a moment ago still counts as running
		if err := m.host().Start(ctx, file.Name); err != nil || locate.HasDaemon(ctx, top) {
			return err
		}
		if err := timers.Sleep(ctx, pollInterval); err != nil {
			return errors.New("the folder does not answer")
		}
	}
}

// startHost starts the host unless it is running: as a service if the system has them, and otherwise detached.
func (m *Manager) startHost(ctx context.Context, steps *rollback) error {
	starter, _ := m.Starter()
	st, err := m.host().Status(ctx)
	running := err == nil
	if !errors.Is(err, host.ErrNoHost) && (!running || !st.Managed || starter.Enabled()) {
		return err
	}
	switch program, unusable := programFor(ctx, starter); {
	case unusable == nil:
		err = m.startHostService(ctx, starter, program)
	case !running:
		err = m.startDetached(ctx, m.HostLogPath(), func() bool { return m.HostAnswers(ctx) }, "host")
	}
	if err != nil {
		return fmt.Errorf("start the host: %w", err)
	}
	if stored, _ := m.homes.Store().Settings(); !running && len(stored.Folders) == 1 { // it was started for this folder alone
		steps.add(func() error { return m.RemoveHost(context.WithoutCancel(ctx)) })
	}
	return nil
}

// release stops a folder if the host has it, and takes it out of the host for good.
func (m *Manager) release(ctx context.Context, file config.File) error {
	if !m.homes.IsHosted(file.Name) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	stopErr := m.host().Stop(ctx, file.Name)
	if _, err := m.homes.SetHosted(file.Name, false); err != nil {
		return err
	}
	return cmp.Or(ifRunning(stopErr), ifRunning(m.host().Reload(ctx)))
}

// Release takes a folder out of the host for good. With its last folder the host itself is removed, and last is true.
func (m *Manager) Release(ctx context.Context, file config.File) (last bool, err error) {
	if !m.homes.IsHosted(file.Name) {
		return false, nil
	}
	if err := m.release(ctx, file); err != nil {
		return false, err
	}
	if stored, err := m.homes.Store().Settings(); err != nil || len(stored.Folders) > 0 {
		return false, err
	}
	return true, m.RemoveHost(ctx)
}

// RemoveHost stops the host, and uninstalls its service. The list of its folders stays.
func (m *Manager) RemoveHost(ctx context.Context) error {
	if s, _ := m.Starter(); s.Enabled() {
		if err := s.Remove(ctx); err != nil {
			return fmt.Errorf("remove the service %s: %w", s.Name(), err)
		}
	}
	return ifRunning(m.host().Exit(ctx))
}

// SetMachine changes the machine's settings, and applies them to the host if that is running. It returns their file. Of
// several values of a key the last counts, and an empty one restores the default.
func (m *Manager) SetMachine(ctx context.Context, values url.Values) (file string, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout) // the page may be served again meanwhile
	defer cancel()
	store := m.homes.Store()
	var before machine.Settings
	err = store.UpdateSettings(func(s *machine.Settings) error {
		before = *s
		for _, key := range slices.Sorted(maps.Keys(values)) {
			for _, value := range values[key] {
				if err := config.SetMachine(s, key, value); err != nil {
					return failure.Usage{Cause: err.Error(), Remedy: "see the keys and their values: resonate help config"}
				}
			}
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	// The router is recorded now, and not by the host, which may first run in another network.
	if now, _ := m.homes.Machine(); values.Has(config.PublicKey) && now.Public.Auto {
		err = portmap.Allow(ctx, store.Dir())
	}
	if err == nil {
		err = ifRunning(m.host().Reload(ctx))
	}
	if err != nil {
		restoreErr := store.UpdateSettings(func(s *machine.Settings) error {
			before.Folders = s.Folders
			*s = before
			return nil
		})
		_ = m.host().Reload(ctx) // takes back what it has applied; err is the one that matters
		return "", errors.Join(failure.New("", err, "the previous settings are kept"), restoreErr)
	}
	if values.Has(config.PublicKey) {
		host.ClosePublic(ctx, m.homes)
	}
	return store.SettingsPath(), nil
}

// MachineSettings returns the machine's settings by key. One that is not set is "".
func (m *Manager) MachineSettings() (map[string]string, error) {
	stored, err := m.homes.Store().Settings()
	return config.MachineValues(stored), err
}
