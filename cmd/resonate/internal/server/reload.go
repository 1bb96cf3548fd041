package server

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/term"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/terminal"
	"resonate/control"
	"resonate/node"
)

// reloader applies a changed configuration file to a running daemon.
type reloader struct {
	settings *config.Settings
	env      func(string) string
	log      *slog.Logger
	notifier *notifier
	setters  map[string]func(*config.Settings) error // by flag

	mu      sync.Mutex
	current map[string]string // the value in effect, by flag
}

// newReloader defines which settings can change at run time, and how. All others need a restart. Setters receive
// validated settings.
func newReloader(s *config.Settings, env func(string) string, log *slog.Logger, level *slog.LevelVar, t *notifier, n *node.Node) *reloader {
	r := &reloader{settings: s, env: env, log: log, notifier: t, current: map[string]string{}}
	s.Flags.VisitAll(func(f *flag.Flag) { r.current[f.Name] = f.Value.String() })
	r.setters = map[string]func(*config.Settings) error{
		"log-level": func(s *config.Settings) error { level.Set(s.LogLevel); return nil },
		"peer":      func(s *config.Settings) error { return n.SetPeers(s.Peers) },
		"relay":     func(s *config.Settings) error { return n.ConfigureRelay(string(s.Relay)) },
		"max-send":  func(s *config.Settings) error { n.SetRates(int64(s.MaxSend), int64(s.MaxRecv)); return nil },
		"max-recv":  func(s *config.Settings) error { n.SetRates(int64(s.MaxSend), int64(s.MaxRecv)); return nil },
	}
	return r
}

// run reloads at each SIGHUP until ctx is done. It returns if the signal means that the daemon's terminal is gone.
func (r *reloader) run(ctx context.Context, hangups <-chan os.Signal, s *terminal.Screen) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-hangups:
		}
		if s != nil {
			if _, _, err := term.GetSize(s.FD); err != nil {
				return nil
			}
		}
		done := r.notifier.reloading()
		done(r.reload())
	}
}

// reload reads the file and applies what it can. An invalid file changes nothing.
func (r *reloader) reload() error {
	path := r.settings.File.Path
	next, err := r.settings.Reread(r.env)
	if err != nil {
		r.log.Error("invalid configuration; keeping the previous settings", "file", path, "err", err)
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	applied, later, err := r.apply(next, everyKey)
	if err != nil {
		r.log.Error("some settings could not be applied", "file", path, "err", err)
	}
	r.log.Info("configuration reloaded", "file", path, "changed", strings.Join(applied, " "))
	if len(later) > 0 {
		r.log.Warn("some changed settings need a restart of the daemon", "file", path, "settings", strings.Join(later, " "))
	}
	return err
}

func everyKey(string) bool { return true }

// Configure implements control.Configurer.
func (r *reloader) Configure(_ context.Context, changes map[string]string) (restart []string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The setter of either limit applies both.
	values := map[string]string{"max-send": r.current["max-send"], "max-recv": r.current["max-recv"]}
	maps.Copy(values, changes)
	next := config.New()
	for key, value := range values {
		if _, err := config.Value(key, value); err != nil {
			return nil, fmt.Errorf("%w: %w", err, control.ErrBadArgument)
		}
		if value != "" {
			_ = next.Flags.Set(key, value) // config.Value has accepted it
		}
	}
	applied, restart, err := r.apply(next, func(key string) bool { _, ok := changes[key]; return ok })
	if len(applied) > 0 {
		r.log.Info("settings changed", "changed", strings.Join(applied, " "))
	}
	return restart, err
}

// apply applies the wanted settings that have changed and have a setter. It returns their names, and those that need a
// restart. The caller holds the mutex.
func (r *reloader) apply(next *config.Settings, wanted func(key string) bool) (applied, later []string, err error) {
	var problems []error
	next.Flags.VisitAll(func(f *flag.Flag) {
		value := f.Value.String()
		if value == r.current[f.Name] || !wanted(f.Name) {
			return
		}
		way := r.setters[f.Name]
		if way == nil {
			later = append(later, f.Name)
			return
		}
		if err := way(next); err != nil {
			problems = append(problems, fmt.Errorf("set %s to %s: %w", f.Name, display.Name(value), err))
			return
		}
		r.current[f.Name] = value
		applied = append(applied, f.Name)
	})
	return applied, later, errors.Join(problems...)
}

// takeHangups delivers SIGHUP to a channel, instead of stopping the program, until restore is called. If the signal is
// ignored, as under nohup(1), the channel is nil.
func takeHangups() (hangups <-chan os.Signal, restore func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return nil, func() {}
	}
	signal.Ignore(syscall.SIGHUP) // removes the handler that stops the program
	ch := make(chan os.Signal, 1)
	signal.Notify(ch, syscall.SIGHUP)
	return ch, func() { signal.Stop(ch) }
}
