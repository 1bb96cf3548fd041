package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/service"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// Saved describes the configuration file that an action has written.
type Saved struct {
	File  string
	Taken []string // the settings of the folder's last daemon that a new file has, as KEY = VALUE
}

// Started is the result of StartWith.
type Started struct {
	Saved
	Hosted     bool   // it runs in the host
	Unit       string // its own, or the host's; "": it runs in no service
	AtLogin    bool   // the host runs by a start-up entry or a launchd agent
	Replaced   string // the unit that was removed, because the host has taken over; or ""
	Apart      string // why it has a process of its own, or ""
	WasRunning bool
	Warnings   []string
}

// StartWith writes flags to the configuration of the folder top, and has the folder run with it: in the host if it can.
func (m *Manager) StartWith(ctx context.Context, top string, flags *config.Settings) (started Started, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = m.act(top, func(steps *rollback) error {
		draft, err := m.homes.Draft(top, m.env("HOME"))
		if err == nil {
			err = draft.Take(flags)
		}
		if err != nil {
			return err
		}
		started.Saved = Saved{draft.File.Path, draft.Taken}
		for _, flag := range m.homes.Dropped(draft.Settings()) {
			started.Warnings = append(started.Warnings, "the folder's last daemon had "+flag+", and this one does not")
		}
		running := locate.Daemon(ctx, top)
		systemd, _ := m.systemd(ctx)
		if started.Apart, err = m.whyApart(ctx, systemd, draft); err != nil {
			return err
		}
		if started.WasRunning = running != nil; started.Apart == "" {
			started.Replaced, _ = service.Installed(m.homes.Config, draft.File.Name)
		}
		if m.isInPlace(ctx, systemd, draft.File, running, started) {
			err = m.change(ctx, top, draft, flags.GivenKeys(), steps)
		} else {
			err = m.takeOver(ctx, top, draft, running, flags, started.Replaced != "", steps)
		}
		if err == nil {
			m.describe(ctx, systemd, draft, &started)
		}
		return err
	})
	return started, err
}

// whyApart returns why a folder cannot run in the host, or "". systemd may be nil.
func (m *Manager) whyApart(ctx context.Context, systemd *service.Systemd, draft *config.Draft) (string, error) {
	unit, installed := service.Installed(m.homes.Config, draft.File.Name)
	switch {
	case draft.Settings().Mount.Path != "":
		return "it has a mount", nil
	case !installed:
		return "", nil
	case systemd == nil:
		return "it has the unit " + unit + ", and systemd does not respond", nil
	}
	customized, err := systemd.Customized(ctx, templateOf(unit), draft.File.Name)
	if customized && templateOf(unit) == service.Folder {
		return "you have changed its unit", nil
	}
	return "", err
}

// isInPlace reports whether a daemon, which may be nil, runs where start would put it.
func (m *Manager) isInPlace(ctx context.Context, systemd *service.Systemd, file config.File, running *control.Status, plan Started) bool {
	switch {
	case running == nil:
		return false
	case plan.Apart == "":
		return running.Hosted && plan.Replaced == ""
	}
	return !running.Hosted && (systemd == nil || m.isService(ctx, systemd, file, running.PID))
}

// describe adds where a folder runs now.
func (m *Manager) describe(ctx context.Context, systemd *service.Systemd, draft *config.Draft, started *Started) {
	started.Hosted = started.Apart == ""
	if s, native := m.Starter(); native {
		started.AtLogin = started.Hosted && s.Enabled()
	}
	if systemd == nil {
		return
	}
	started.Unit, _ = service.Installed(m.homes.Config, draft.File.Name)
	if st, err := m.host().Status(ctx); started.Hosted && err == nil && st.Managed {
		started.Unit = service.Host.File()
	}
}

// takeOver saves a draft, and starts the folder with it in place of the running daemon, which may be nil. With move,
// the host replaces the folder's unit.
func (m *Manager) takeOver(ctx context.Context, top string, draft *config.Draft, running *control.Status, flags *config.Settings, move bool, steps *rollback) error {
	if err := cmp.Or(draft.Check(), CheckTakeOver(running, draft.Settings(), flags)); err != nil {
		return err
	}
	if running != nil {
		m.restartOnFailure(ctx, top, steps)
	}
	if err := save(draft, steps); err != nil {
		return err
	}
	if move {
		if err := m.removeUnit(ctx, draft.File, steps); err != nil {
			return err
		}
	}
	if running != nil {
		if err := Stop(ctx, top); err != nil {
			return err
		}
	}
	return m.start(ctx, top, steps)
}

// CheckTakeOver refuses to replace a running daemon, which may be nil, by one of another direction, unless flags asks
// for that.
func CheckTakeOver(running *control.Status, next, flags *config.Settings) error {
	if running == nil || running.Mode == next.Mode.String() || flags.Given("mode") || slices.Contains(running.Restart, "mode") {
		return nil
	}
	cause := fmt.Errorf("its daemon (pid %d) runs with -mode %s, but its settings say %s", running.PID, display.Text(running.Mode), next.Mode)
	return failure.New(display.Name(next.Dir), cause, "choose the direction with -mode")
}

// isService reports whether the unit of a configuration runs the process with that ID.
func (m *Manager) isService(ctx context.Context, systemd *service.Systemd, file config.File, pid int) bool {
	unit, installed := service.Installed(m.homes.Config, file.Name)
	if !installed {
		return false
	}
	st, err := systemd.State(ctx, unit)
	return err == nil && st.PID == pid
}
