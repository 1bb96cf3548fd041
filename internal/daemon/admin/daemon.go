package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/daemon/service"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/sys/process"
)

const (
	startTimeout = 11 * time.Minute // longer than the unit's TimeoutStartSec
	stopTimeout  = time.Minute
	pollInterval = 20 * time.Millisecond
)

// Start implements web.Manager.
func (m *Manager) Start(ctx context.Context, path string) error {
	return m.actOnKnown(path, func(top string, steps *rollback) error { return m.start(ctx, top, steps) })
}

// Stop implements web.Manager.
func (m *Manager) Stop(ctx context.Context, path string) error {
	return m.actOnKnown(path, func(top string, _ *rollback) error {
		_, err := m.StopWaiting(ctx, top)
		return cmp.Or(err, Stop(ctx, top))
	})
}

// StopWaiting keeps the host from trying again to open the folder top, and reports whether it would have.
func (m *Manager) StopWaiting(ctx context.Context, top string) (bool, error) {
	st, _ := m.host().Status(ctx) // without a host, nothing waits
	f := st.At(top)
	if f.State != host.Missing && f.State != host.Failed && f.State != host.Starting {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	return true, m.host().Stop(ctx, f.Name)
}

// start writes the configuration of the folder top, and starts it unless it has a daemon. It runs in the host, except
// with a mount, or with a unit of its own.
func (m *Manager) start(ctx context.Context, top string, steps *rollback) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout) // the page may be closed meanwhile
	defer cancel()
	if locate.HasDaemon(ctx, top) {
		return nil
	}
	if err := m.CheckPresent(top); err != nil {
		return err
	}
	draft, err := m.homes.Draft(top, m.env("HOME"))
	if err != nil {
		return err
	}
	if err := save(draft, steps); err != nil {
		return err
	}
	mounts := draft.Settings().Mount.Path != ""
	unit, installed := service.Installed(m.homes.Config, draft.File.Name)
	if installed && mounts != (templateOf(unit) == service.Mount) { // a mount was added or removed
		installed, err = false, m.removeUnit(ctx, draft.File, steps)
	}
	switch {
	case err != nil:
	case mounts || installed:
		err = m.startAlone(ctx, top, draft.File, mounts, steps)
	default:
		err = m.startHosted(ctx, top, draft.File, steps)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", display.Name(top), err)
	}
	return nil
}

// startAlone starts a folder in a process of its own: as a service if there is a systemd, and otherwise detached.
func (m *Manager) startAlone(ctx context.Context, top string, file config.File, mounts bool, steps *rollback) error {
	if m.homes.IsHosted(file.Name) {
		steps.add(func() error { _, err := m.homes.SetHosted(file.Name, true); return err })
	}
	if err := m.release(ctx, file); err != nil {
		return err
	}
	unit := m.unit(service.Folder, file.Name)
	if mounts {
		unit = m.unit(service.Mount, file.Name)
	}
	program, err := programFor(ctx, unit)
	if err != nil {
		return m.startDetached(ctx, m.homes.LogPath(file), func() bool { return locate.HasDaemon(ctx, top) }, "-config", file.Path)
	}
	if err := file.CheckServiceName(); err != nil {
		return err
	}
	return startService(ctx, unit, program, func() error { return nil }) // systemd has waited
}

// systemd returns the user's systemd and the path of this program, or nil if daemons cannot run as services.
func (m *Manager) systemd(ctx context.Context) (*service.Systemd, string) {
	systemd, err := m.homes.Systemd(ctx)
	program, programErr := config.Installable()
	if err != nil || programErr != nil {
		return nil, ""
	}
	return systemd, program
}

func save(draft *config.Draft, steps *rollback) error {
	undo, err := draft.Save()
	if err == nil {
		steps.add(undo)
	}
	return err
}

// removeUnit stops and uninstalls the unit of a configuration. It is installed again if the action fails.
func (m *Manager) removeUnit(ctx context.Context, file config.File, steps *rollback) error {
	unit, _ := service.Installed(m.homes.Config, file.Name)
	uninstall, err := m.uninstaller(ctx, file, true)
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	steps.add(func() error {
		systemd, program := m.systemd(ctx)
		if systemd == nil {
			return fmt.Errorf("install %s again: systemd does not respond", unit)
		}
		return systemd.Enable(ctx, templateOf(unit), file.Name, program)
	})
	return uninstall()
}

// uninstaller returns the function that removes the service of a configuration, if it has one. It fails if systemd
// cannot be reached: the service would sync the folder again at the next login.
func (m *Manager) uninstaller(ctx context.Context, file config.File, exists bool) (func() error, error) {
	unit, installed := service.Installed(m.homes.Config, file.Name)
	if !exists || !installed {
		return func() error { return nil }, nil
	}
	s := m.unit(templateOf(unit), file.Name)
	if err := s.Check(ctx); err != nil {
		return nil, fmt.Errorf("remove the service %s: %w", unit, err)
	}
	return func() error { return s.Remove(ctx) }, nil
}

func templateOf(unit string) service.Template {
	template, _, _ := strings.Cut(unit, "@")
	return service.Template(template)
}

// startDetached starts this program in a session of its own, and waits until it answers.
func (m *Manager) startDetached(ctx context.Context, logPath string, answers func() bool, args ...string) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the program: %w", err)
	}
	log, isNew, err := service.OpenLog(logPath)
	if err != nil {
		return err
	}
	cmd, err := process.Detach(func() *exec.Cmd {
		cmd := exec.Command(program, args...)
		cmd.Args[0], cmd.Dir, cmd.Env = "resonate", rootOf(logPath), slices.DeleteFunc(os.Environ(), notInherited)
		cmd.Stdout, cmd.Stderr = log, log
		return cmd
	})
	log.Close() // the child has its own
	if err == nil {
		err = awaitStart(ctx, answers, cmd, log.Name())
	}
	if err != nil && isNew {
		removeLogs(logPath)
	}
	return err
}

// rootOf returns the root directory above path. A daemon works there, so that it keeps no other directory in use.
func rootOf(path string) string { return filepath.VolumeName(path) + string(filepath.Separator) }

// notInherited reports whether a variable of this process would override a daemon's configuration, connect it to
// this process's service manager, or leave the keys of a store in its environment.
func notInherited(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return name == "NOTIFY_SOCKET" || config.IsVariable(name) || strings.HasPrefix(name, "RESONATE_S3_")
}

// awaitStart waits until the daemon that cmd has started answers. If it exits first, the error comes from its log.
func awaitStart(ctx context.Context, answers func() bool, cmd *exec.Cmd, log string) error {
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // reaps the daemon, so it lives as long as the daemon does
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if answers() {
			return nil
		}
		select {
		case <-tick.C:
		case err := <-exited:
			if answers() { // another command has started one at the same time
				return nil
			}
			return loggedFailure(log, fmt.Errorf("the daemon has exited: %v", err))
		case <-ctx.Done():
			_ = cmd.Process.Kill() // it may have exited already
			<-exited
			return errors.New("the daemon does not answer")
		}
	}
}

// loggedFailure returns the error and the remedy with which a log ends, or else the fallback.
func loggedFailure(log string, fallback error) error {
	lines, _ := Tail(log, 2)
	for i, line := range slices.Backward(lines) {
		if cause, ok := strings.CutPrefix(line, "resonate: "); ok {
			return failure.New("", errors.New(cause), strings.TrimSpace(strings.Join(lines[i+1:], "")))
		}
	}
	return fallback
}

// StopAdvice is the remedy for a daemon that does not stop.
const StopAdvice = "if the folder runs in the host, use resonate stop -all. Otherwise end the process whose pid resonate status shows"

// Stop stops the daemon of the folder top, if there is one, and waits until it has released the folder.
func Stop(ctx context.Context, top string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	client, err := locate.Dial(ctx, top)
	if errors.Is(err, control.ErrNoDaemon) {
		return nil
	}
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Stop(ctx); err != nil {
		return failure.New("stop "+display.Name(top), err, StopAdvice)
	}
	return nil
}
