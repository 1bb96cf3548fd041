package runner

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"resonate/internal/daemon/config"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/terminal"
)

// reloader applies a changed configuration to a running daemon. It lives as long as one node.
type reloader struct {
	process  *process
	log      *slog.Logger
	notifier *notifier
	setters  map[string]func(*config.Settings) error // by flag
	remember func()                                  // records the daemon's flags
	reopen   func()                                  // stops the node, so that it is opened with next
	next     atomic.Pointer[change]

	mu      sync.Mutex        // also guards the source and the settings of the process
	current map[string]string // the value in effect, by flag
}

// A change is the settings with which a node is opened again.
type change struct {
	settings *config.Settings
	source   source
}

// newReloader defines which settings can change at run time, and how. All others need a new node. Setters receive
// validated settings.
func newReloader(p *process, n *node.Node, t *notifier, reopen func()) *reloader {
	r := &reloader{process: p, log: p.log, notifier: t, remember: func() { p.rememberOrWarn(n) }, reopen: reopen, current: map[string]string{}}
	p.Settings.Flags.VisitAll(func(f *flag.Flag) { r.current[f.Name] = p.Settings.Value(f.Name) })
	r.setters = map[string]func(*config.Settings) error{
		"log-level": func(s *config.Settings) error { p.level.Set(s.LogLevel); return nil },
		"peer":      func(s *config.Settings) error { return n.SetPeers(s.Peers) },
		"relay":     func(s *config.Settings) error { return p.configureRelay(n, s) },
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
		if s.Gone() {
			return nil
		}
		done := r.notifier.reloading()
		done(r.reload())
	}
}

// reload reads the file and applies what it can. An invalid file changes nothing.
func (r *reloader) reload() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	path := r.process.Settings.File.Path
	next, _, err := r.process.resolve(r.process.source)
	if err != nil {
		r.log.Error("invalid configuration; keeping the previous settings", "file", path, "err", err)
		return err
	}
	applied, later, err := r.apply(next)
	if err != nil {
		r.log.Error("some settings could not be applied", "file", path, "err", err)
	}
	r.log.Info("configuration reloaded", "file", path, "changed", strings.Join(applied, " "))
	if len(later) > 0 {
		r.log.Warn("some changed settings need a restart of the daemon", "file", path, "settings", strings.Join(later, " "),
			"remedy", "resonate start "+display.ShellPath(next.Dir))
	}
	return err
}

// reopenAsIs has the node opened again with the same settings.
func (r *reloader) reopenAsIs() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next.Store(&change{r.process.Settings, r.process.source})
	r.reopen()
}

// Reload implements control.Reloader.
func (r *reloader) Reload(_ context.Context, keys []string) (reopens bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.process
	from := source{flags: p.source.flags.Clone(), follow: slices.Concat(p.source.follow, keys)}
	for _, key := range keys {
		from.flags.Reset(key)
	}
	next, _, err := p.resolve(from)
	if err != nil {
		return false, err
	}
	for _, key := range keys {
		if next.File.Name == "" && next.InFile(key) {
			return false, fmt.Errorf("the daemon reads %s from %s: change it there", key, display.Name(next.File.Path))
		}
	}
	if changed := r.differing(next); slices.ContainsFunc(changed, func(key string) bool { return r.setters[key] == nil }) {
		r.log.Info("settings changed; restarting the node", "changed", strings.Join(changed, " "))
		r.next.Store(&change{next, from})
		r.reopen()
		return true, nil
	}
	applied, _, err := r.apply(next)
	if len(applied) > 0 {
		r.log.Info("settings changed", "changed", strings.Join(applied, " "))
	}
	p.Settings, p.source = next, from
	r.remember()
	return false, err
}

// Pending implements control.Reloader.
func (r *reloader) Pending() (keys []string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next, _, err := r.process.resolve(r.process.source)
	if err != nil {
		return nil, err
	}
	if keys = r.differing(next); len(keys) == 0 {
		r.process.refused = nil // the configuration has been changed back
	}
	return keys, r.process.refused
}

// differing returns the keys whose values in next are not in effect. The caller holds the mutex.
func (r *reloader) differing(next *config.Settings) []string {
	return slices.DeleteFunc(config.Keys(), func(key string) bool { return next.Value(key) == r.current[key] })
}

// apply applies the settings that have changed and have a setter. It returns their names, and those that need a
// restart. The caller holds the mutex.
func (r *reloader) apply(next *config.Settings) (applied, later []string, err error) {
	var problems []error
	for _, key := range r.differing(next) {
		set := r.setters[key]
		if set == nil {
			later = append(later, key)
			continue
		}
		if err := set(next); err != nil {
			problems = append(problems, fmt.Errorf("set %s to %s: %w", key, display.Name(next.Value(key)), err))
			continue
		}
		r.current[key] = next.Value(key)
		applied = append(applied, key)
	}
	return applied, later, errors.Join(problems...)
}

// TakeHangups delivers SIGHUP to a channel, instead of stopping the program, until restore is called. If the signal is
// ignored, as under nohup(1), the channel is nil.
func TakeHangups() (hangups <-chan os.Signal, restore func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return nil, func() {}
	}
	signal.Ignore(syscall.SIGHUP) // removes the handler that stops the program
	ch := make(chan os.Signal, 1)
	signal.Notify(ch, syscall.SIGHUP)
	return ch, func() { signal.Stop(ch) }
}
