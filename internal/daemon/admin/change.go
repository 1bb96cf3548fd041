package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/sys/process"
	"resonate/pkg/timers"
)

// Set changes keys in the configuration of the folder top, and applies them to its daemon if one runs. Each key has its
// values in the syntax of its flag. An empty value restores the default.
func (m *Manager) Set(ctx context.Context, top string, values url.Values) (saved Saved, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = m.act(top, func(steps *rollback) error {
		draft, err := m.homes.Draft(top, m.env("HOME"))
		if err != nil {
			return err
		}
		keys := slices.Sorted(maps.Keys(values))
		for _, key := range keys {
			if err := draft.Set(key, values[key]...); err != nil {
				return failure.Usage{Cause: err.Error(), Remedy: "see the keys and their values: resonate help daemon"}
			}
		}
		saved = Saved{draft.File.Path, draft.Taken}
		return m.change(ctx, top, draft, keys, steps)
	})
	return saved, err
}

// mountKeys are the settings that need a new process: a mount needs another unit, and its failure ends the daemon.
var mountKeys = []string{"mount", "mount-readonly", "allow-other"}

// change saves a draft in which keys were set, and applies it to the folder's daemon if one runs.
func (m *Manager) change(ctx context.Context, top string, draft *config.Draft, keys []string, steps *rollback) error {
	if err := draft.Check(); err != nil {
		return err
	}
	before := locate.Daemon(ctx, top)
	if before != nil {
		m.restartOnFailure(ctx, top, steps)
	}
	if err := save(draft, steps); err != nil {
		return err
	}
	if before == nil {
		return yield(ctx, top, keys)
	}
	if !slices.ContainsFunc(slices.Concat(keys, before.Restart), func(key string) bool { return slices.Contains(mountKeys, key) }) {
		return m.reload(ctx, top, keys, before)
	}
	if err := Stop(ctx, top); err != nil {
		return err
	}
	return m.start(ctx, top, steps)
}

// yield stops a temporary node if a rule has changed. Its pass or login starts another, which has the new rules.
func yield(ctx context.Context, top string, keys []string) error {
	if !slices.ContainsFunc(keys, config.IsRule) {
		return nil
	}
	before, _ := locate.Status(ctx, top)
	if before == nil || locate.WithDaemon(ctx, top, func(client *control.Client) error { return control.Yield(ctx, client) }) != nil {
		return nil // it has exited
	}
	for now := before; now != nil && now.Started.Equal(before.Started); now, _ = locate.Status(ctx, top) {
		if err := timers.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

// restartOnFailure has the folder started again if the action fails and leaves it stopped. Call it before save, so that
// the previous configuration is back by then.
func (m *Manager) restartOnFailure(ctx context.Context, top string, steps *rollback) {
	steps.add(func() error { return m.start(ctx, top, new(rollback)) })
}

// reload has a running daemon apply its configuration, and waits until it has.
func (m *Manager) reload(ctx context.Context, top string, keys []string, before *control.Status) error {
	var reopens bool
	err := locate.WithDaemon(ctx, top, func(client *control.Client) (err error) {
		reopens, err = control.Reload(ctx, client, keys)
		return err
	})
	if err != nil || !reopens {
		return err
	}
	what := "apply the settings to " + display.Name(top)
	for {
		switch now := locate.Daemon(ctx, top); {
		case now == nil && m.hasExited(ctx, before):
			return failure.New(what, errors.New("its daemon has exited"), "see its log")
		case now == nil || now.Started.Equal(before.Started):
		case now.ConfigError != "":
			return failure.New(what, errors.New(now.ConfigError), "the previous settings are kept")
		default:
			return nil
		}
		if err := timers.Sleep(ctx, pollInterval); err != nil {
			return fmt.Errorf("%s: its daemon does not answer: %w", what, err)
		}
	}
}

// hasExited reports whether the daemon that gave a status has stopped, and is not merely opening its node again.
func (m *Manager) hasExited(ctx context.Context, daemon *control.Status) bool {
	if !daemon.Hosted {
		return !process.Exists(daemon.PID)
	}
	st, _ := m.host().Status(ctx) // a host that has exited has no folders
	return st.At(daemon.Folder.Path).State != host.Running
}
