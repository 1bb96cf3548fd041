package manage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/control"
	"resonate/service"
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
	return m.actOnKnown(path, func(top string, _ *rollback) error { return Stop(ctx, top) })
}

// start writes the configuration of the folder top, and starts its daemon unless one runs.
func (m *Manager) start(ctx context.Context, top string, steps *rollback) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout) // the page may be closed meanwhile
	defer cancel()
	if locate.HasDaemon(ctx, top) {
		return nil
	}
	draft, err := m.homes.Draft(top, m.env("HOME"))
	if err != nil {
		return err
	}
	if err := save(draft, steps); err != nil {
		return err
	}
	if systemd, program := m.systemd(ctx); systemd != nil {
		err = m.startService(ctx, systemd, draft, program)
	} else {
		err = m.startDetached(ctx, top, draft.File)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", display.Name(top), err)
	}
	return nil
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

// startService installs and starts the unit of a configuration. If that fails, a new unit is uninstalled again.
func (m *Manager) startService(ctx context.Context, systemd *service.Systemd, draft *config.Draft, program string) error {
	name, template := draft.File.Name, service.Folder
	if draft.Settings().Mount.Path != "" {
		template = service.Mount
	}
	if err := draft.File.CheckServiceName(); err != nil {
		return err
	}
	unit, installed := service.Installed(m.homes.Config, name)
	if installed && unit != template.Unit(name) { // a mount was added or removed
		if err := uninstall(ctx, systemd, templateOf(unit), name); err != nil {
			return err
		}
	}
	_, err := systemd.Provide(ctx, template, name, program)
	if err == nil {
		err = systemd.Start(ctx, template.Unit(name))
	}
	if err == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	if st, _ := systemd.State(ctx, template.Unit(name)); st.Said != "" {
		err = errors.New(strings.TrimPrefix(st.Said, "failed: "))
	}
	if !installed {
		_ = uninstall(ctx, systemd, template, name) // err is the one that matters
	}
	return err
}

func uninstall(ctx context.Context, systemd *service.Systemd, template service.Template, name string) error {
	if err := systemd.Stop(ctx, template.Unit(name)); err != nil {
		return err
	}
	_, err := systemd.Withdraw(ctx, template)
	return err
}

// uninstaller returns the function that removes the service of a configuration, if it has one. It fails if systemd
// cannot be reached: the service would sync the folder again at the next login.
func (m *Manager) uninstaller(ctx context.Context, file config.File, exists bool) (func() error, error) {
	unit, installed := service.Installed(m.homes.Config, file.Name)
	if !exists || !installed {
		return func() error { return nil }, nil
	}
	systemd, err := m.homes.Systemd(ctx)
	if err != nil {
		return nil, fmt.Errorf("remove the service %s: %w", unit, err)
	}
	return func() error { return uninstall(ctx, systemd, templateOf(unit), file.Name) }, nil
}

func templateOf(unit string) service.Template {
	template, _, _ := strings.Cut(unit, "@")
	return service.Template(template)
}

// startDetached starts a daemon in a session of its own, and waits until it accepts commands.
func (m *Manager) startDetached(ctx context.Context, top string, file config.File) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the program: %w", err)
	}
	log, isNew, err := m.openLog(file)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(program, "-config", file.Path)
	cmd.Args[0], cmd.Dir, cmd.Env = "resonate", "/", slices.DeleteFunc(os.Environ(), notInherited)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setsid: true}
	if err = cmd.Start(); err == nil {
		err = awaitStart(ctx, top, cmd, log.Name())
	}
	if err != nil && isNew {
		m.removeLogs(file)
	}
	return err
}

// notInherited reports whether a variable of this process would override a daemon's configuration, or connect it to
// this process's service manager.
func notInherited(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	key, ours := strings.CutPrefix(name, "RESONATE_")
	key = strings.ReplaceAll(strings.ToLower(key), "_", "-")
	return name == "NOTIFY_SOCKET" || ours && config.New().Flags.Lookup(key) != nil
}

// awaitStart waits until the daemon that cmd has started answers. If it exits first, the error comes from its log.
func awaitStart(ctx context.Context, top string, cmd *exec.Cmd, log string) error {
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // reaps the daemon, so it lives as long as the daemon does
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if locate.HasDaemon(ctx, top) {
			return nil
		}
		select {
		case <-tick.C:
		case err := <-exited:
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
	lines, _ := tail(log, 2)
	for i, line := range slices.Backward(lines) {
		if cause, ok := strings.CutPrefix(line, "resonate: "); ok {
			return failure.New("", errors.New(cause), strings.TrimSpace(strings.Join(lines[i+1:], "")))
		}
	}
	return fallback
}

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
		return failure.New("stop "+display.Name(top), err, "send the daemon SIGTERM instead; resonate status shows its pid")
	}
	return nil
}
