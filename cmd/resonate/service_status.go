package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/control"
	"resonate/service"
)

// uninstall stops the service, and removes the files that install created.
func (o serviceOptions) uninstall(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serviceDeadline)
	defer cancel()
	v, err := o.find()
	if err != nil {
		return err
	}
	systemd, err := v.homes.Systemd(ctx)
	if err != nil {
		return err
	}
	st, err := systemd.State(ctx, v.unit())
	if err != nil {
		return err
	}
	if st.File == "" && st.Active == "inactive" {
		return failure.New(v.unit(), errors.New("there is no such service"), "list the configurations with: resonate config")
	}
	if err := systemd.Stop(ctx, v.unit()); err != nil {
		return fmt.Errorf("stop the service: %w", err)
	}
	fmt.Fprintf(o.Out, "%s is stopped and disabled\n", v.unit())
	path, err := systemd.Withdraw(ctx, v.template())
	if err != nil {
		return err
	}
	if path != "" {
		fmt.Fprintf(o.Out, "removed %s\n", display.Name(path))
	}
	removed, err := v.config.RemoveUnchanged()
	switch _, missing := os.Lstat(v.config.Path); {
	case err != nil:
		return err
	case removed:
		fmt.Fprintf(o.Out, "removed %s\n", display.Name(v.config.Path))
	case missing == nil:
		fmt.Fprintf(o.Out, "kept %s: it was not written by install, or was edited\n", display.Name(v.config.Path))
	}
	_, err = fmt.Fprintf(o.Out, "kept %s, with its history and state\n", display.Name(v.folder))
	return err
}

// serviceStatus is what "resonate service status -json" prints.
type serviceStatus struct {
	Unit    string          `json:"unit"`
	Config  string          `json:"config"`
	Folder  string          `json:"folder"`
	System  service.State   `json:"systemd"`
	Lingers bool            `json:"lingers"`
	Daemon  *control.Status `json:"daemon,omitempty"` // nil: none answers
}

// status prints the state of the service and of its daemon.
func (o serviceOptions) status(ctx context.Context) error {
	v, err := o.find()
	if err != nil {
		return err
	}
	systemd, err := v.homes.Systemd(ctx)
	if err != nil {
		return err
	}
	st := serviceStatus{Unit: v.unit(), Config: v.config.Path, Folder: v.folder, Lingers: service.Lingers()}
	if st.System, err = systemd.State(ctx, v.unit()); err != nil {
		return err
	}
	if st.Daemon, err = v.askDaemon(ctx); err != nil {
		return err
	}
	if o.asJSON {
		err = printJSON(o.Out, st)
	} else {
		_, err = io.WriteString(o.Out, renderService(st))
	}
	if err == nil && st.Daemon == nil {
		err = failure.New(v.unit(), fmt.Errorf("%w on %s", control.ErrNoDaemon, display.Name(v.folder)), st.remedy(v))
	}
	return err
}

// askDaemon returns the status of the folder's daemon, or nil if none runs.
func (v served) askDaemon(ctx context.Context) (*control.Status, error) {
	client, err := locate.Dial(ctx, v.folder)
	if errors.Is(err, control.ErrNoDaemon) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer client.Close()
	st, err := client.Status(ctx)
	return &st, err
}

// remedy explains how to start the daemon.
func (s serviceStatus) remedy(v served) string {
	if s.System.File == "" {
		return "make it a service with: resonate service install -dir " + display.ShellWord(v.folder)
	}
	return fmt.Sprintf("see: resonate service logs -name %s; start it with: systemctl --user start %s", v.config.Name, v.unit())
}

// renderService formats a service's status.
func renderService(s serviceStatus) string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s %s\n", label, display.Text(fmt.Sprintf(format, args...)))
	}
	parts := []string{"not installed"}
	if y := s.System; y.File != "" {
		parts = []string{fmt.Sprintf("%s (%s)", y.Active, y.Sub), "not enabled"}
		if y.Enabled {
			parts[1] = "enabled"
		}
		if y.Result != "success" {
			parts = append(parts, "last failure: "+y.Result)
		}
		if y.Restarts > 0 {
			parts = append(parts, "restarted "+display.Count(y.Restarts, "time", "times"))
		}
	}
	line("service", "%s: %s", s.Unit, strings.Join(parts, ", "))
	line("config", "%s", display.Name(s.Config))
	line("folder", "%s", display.Name(s.Folder))
	switch d := s.Daemon; {
	case d == nil && s.System.Said != "":
		line("daemon", "not running; its last status: %s", s.System.Said)
	case d == nil:
		line("daemon", "none")
	case d.PID != s.System.PID:
		line("daemon", "%s; not started by the service: pid %d", display.Summary(*d), d.PID)
	default:
		line("daemon", "%s", display.Summary(*d))
	}
	if s.System.Enabled && !s.Lingers {
		line("logout", "stops the service; loginctl enable-linger keeps it running")
	}
	return b.String()
}
