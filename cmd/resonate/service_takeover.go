package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/internal/sleep"
	"resonate/service"
)

// takeFrom finds a daemon that runs on the folder in a terminal, and copies its flags to the service. It returns its
// pid, or 0 if there is none.
func (o serviceOptions) takeFrom(ctx context.Context, v served, systemd *service.Systemd) (int, error) {
	running, err := v.askDaemon(ctx)
	if err != nil || running == nil {
		return 0, err
	}
	st, err := systemd.State(ctx, v.unit())
	if err != nil || st.PID == running.PID {
		return 0, err
	}
	args := commandLine(running.PID)
	if len(args) == 0 {
		return 0, failure.New(display.Name(v.folder), fmt.Errorf("a daemon is already running on it, with pid %d", running.PID), "stop it, and try again")
	}
	dir, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", running.PID))
	if err != nil {
		return 0, fmt.Errorf("find the working directory of the daemon with pid %d: %w", running.PID, err)
	}
	return running.PID, adoptFlags(o.settings, args[1:], dir)
}

// adoptFlags takes over the settings of the command line of a daemon that runs in dir, except those given here.
func adoptFlags(s *config.Settings, args []string, dir string) error {
	table := commands()
	name, rest := splitCommand(args, table)
	cmd, ok := find(table, name)
	if !ok {
		cmd = daemonCommand()
	}
	given := map[string]bool{"dir": true, "config": true, "fresh": true, "exclude": true} // these name the folder, or apply to one start only
	s.Flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	takes := takesValue(cmd.flags())
	flags, _, _ := partition(rest, takes)
	for i := 0; i < len(flags); i++ {
		name, _ := flagName(flags[i])
		_, value, hasValue := strings.Cut(flags[i], "=")
		switch {
		case !hasValue && takes(name) && i+1 < len(flags):
			i++
			value = flags[i]
		case !hasValue:
			value = "true"
		}
		if given[name] || config.New().Flags.Lookup(name) == nil {
			continue // such as -yes of join
		}
		if (name == "mount" && value != config.MountAuto || name == "http-keys") && !filepath.IsAbs(value) {
			value = filepath.Join(dir, value)
		}
		if err := s.Flags.Set(name, value); err != nil {
			return fmt.Errorf("copy -%s from the running daemon: %w", name, err)
		}
	}
	return nil
}

// commandLine returns the command line of a process, or nil if it cannot be read.
func commandLine(pid int) []string {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil || len(text) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// stopDaemon stops a daemon as Ctrl-C does, and waits until it has exited.
func stopDaemon(ctx context.Context, pid int) error {
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("stop the daemon with pid %d: %w", pid, err)
	}
	for commandLine(pid) != nil {
		if sleep.For(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("wait for the daemon with pid %d to exit: %w", pid, ctx.Err())
		}
	}
	return nil
}
