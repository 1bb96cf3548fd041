package service

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
)

// Systemd controls the user's instance of systemd through systemctl.
type Systemd struct {
	units string // the directory of the user's units
}

// wants is the subdirectory with the links to enabled units.
const wants = "default.target.wants"

// Find returns the user's systemd, if it responds. config is the user's $XDG_CONFIG_HOME. The error says whether
// systemd or its session is missing.
func Find(ctx context.Context, config string) (*Systemd, error) {
	if _, err := exec.LookPath("systemctl"); err != nil {
		return nil, errors.New("systemd is unavailable: systemctl is not in PATH: have your service manager run resonate host, " +
			"or resonate -config NAME for one folder")
	}
	runtime := os.Getenv("XDG_RUNTIME_DIR")
	again := "log in as this user (sudo and su are not enough)"
	if usual := fmt.Sprint("/run/user/", os.Getuid()); runtime != usual {
		again += ", or run: export XDG_RUNTIME_DIR=" + usual
	}
	if runtime == "" {
		return nil, fmt.Errorf("this shell is not in a systemd session: XDG_RUNTIME_DIR is not set: %s", again)
	}
	if st, err := os.Stat(runtime); err != nil || !st.IsDir() {
		return nil, fmt.Errorf("this shell is not in a systemd session: XDG_RUNTIME_DIR is %s, which is not a directory: %s", runtime, again)
	}
	s := &Systemd{units: filepath.Join(config, "systemd", "user")}
	if _, err := s.Environment(ctx); err != nil {
		return nil, fmt.Errorf("this user's systemd does not respond: %w: %s", err, again)
	}
	return s, nil
}

// run runs systemctl --user, and returns its output. An error includes its message.
func (s *Systemd) run(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "systemctl", append([]string{"--user", "--no-pager"}, args...)...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		said := cmp.Or(strings.Join(strings.Fields(stderr.String()), " "), err.Error())
		return stdout.String(), fmt.Errorf("systemctl --user %s: %s", args[0], said)
	}
	return stdout.String(), nil
}

// Environment returns the environment that services get.
func (s *Systemd) Environment(ctx context.Context) (map[string]string, error) {
	text, err := s.run(ctx, "show-environment")
	return values(text), err
}

// values parses the NAME=VALUE lines of systemctl.
func values(text string) map[string]string {
	all := make(map[string]string)
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		all[name] = value
	}
	return all
}

// Provide installs the template, and returns its path, or "" if nothing was written. A packaged unit is used as it is,
// unless a copy of ours in the user's directory hides it; that copy is updated.
func (s *Systemd) Provide(ctx context.Context, t Template, name, program string) (string, error) {
	text, err := t.Text(program)
	if err != nil {
		return "", err
	}
	state, err := s.State(ctx, t.Unit(name))
	if err != nil {
		return "", err
	}
	if state.File != "" && filepath.Dir(state.File) != s.units {
		return "", nil
	}
	path, changed, err := t.write(s.units, text)
	if err != nil || !changed {
		return "", err
	}
	_, err = s.run(ctx, "daemon-reload")
	return path, err
}

// Enable is Provide, and enables the unit without starting it.
func (s *Systemd) Enable(ctx context.Context, t Template, name, program string) error {
	_, err := s.Provide(ctx, t, name, program)
	if err == nil {
		_, err = s.run(ctx, "enable", t.Unit(name))
	}
	return err
}

// Start enables and starts a unit. It returns when the daemon is ready, or has failed.
func (s *Systemd) Start(ctx context.Context, unit string) error {
	_, _ = s.run(ctx, "reset-failed", unit) // only if it has failed before
	_, err := s.run(ctx, "enable", "--now", unit)
	return err
}

// Stop stops and disables a unit. It returns when the daemon has exited.
func (s *Systemd) Stop(ctx context.Context, unit string) error {
	_, err := s.run(ctx, "disable", "--now", unit)
	_, _ = s.run(ctx, "reset-failed", unit) // only if it has failed
	return err
}

// Withdraw removes the template from the user's folder of units, if it is ours and no other unit of it is enabled. The
// path returned is "" if nothing was removed.
func (s *Systemd) Withdraw(ctx context.Context, t Template) (string, error) {
	path := filepath.Join(s.units, t.File())
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) || err == nil && !t.ours(text) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read unit: %w", err)
	}
	links, err := os.ReadDir(filepath.Join(s.units, wants))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("list enabled units: %w", err)
	}
	for _, l := range links {
		if strings.HasPrefix(l.Name(), string(t)+"@") {
			return "", nil
		}
	}
	if err := os.Remove(path); err != nil {
		return "", fmt.Errorf("remove unit: %w", err)
	}
	_, err = s.run(ctx, "daemon-reload")
	return path, err
}

// State is the state of a unit.
type State struct {
	File     string `json:"file,omitempty"` // the path of the unit file; "" if there is none
	Enabled  bool   `json:"enabled"`        // it is started with the user's session
	Active   string `json:"active"`         // "active", "inactive", "failed", "activating", "reloading", ...
	Sub      string `json:"sub"`            // the substate, such as "running"
	PID      int    `json:"pid,omitempty"`  // of the daemon
	Restarts int    `json:"restarts"`       // by systemd, since it was started by hand
	Result   string `json:"result"`         // "success", or how it failed last: "exit-code", "watchdog", "signal", ...
	Said     string `json:"said"`           // the daemon's last status
}

// State returns the state of a unit. An unknown unit is no error.
func (s *Systemd) State(ctx context.Context, unit string) (State, error) {
	text, err := s.run(ctx, "show", unit,
		"--property=FragmentPath,UnitFileState,ActiveState,SubState,MainPID,NRestarts,Result,StatusText")
	if err != nil {
		return State{}, err
	}
	shown := values(text)
	st := State{
		File: shown["FragmentPath"], Enabled: strings.HasPrefix(shown["UnitFileState"], "enabled"), Active: shown["ActiveState"],
		Sub: shown["SubState"], Result: shown["Result"], Said: shown["StatusText"],
	}
	st.PID, _ = strconv.Atoi(shown["MainPID"]) // 0: none
	st.Restarts, _ = strconv.Atoi(shown["NRestarts"])
	return st, nil
}

// Customized reports whether the user has changed the unit of a folder: by a drop-in, or by a unit file of their own.
// Drop-ins for all services, as some distributions have, do not count.
func (s *Systemd) Customized(ctx context.Context, t Template, name string) (bool, error) {
	text, err := s.run(ctx, "show", t.Unit(name), "--property=FragmentPath,DropInPaths")
	if err != nil {
		return false, err
	}
	shown := values(text)
	if strings.Contains(shown["DropInPaths"], "/"+string(t)+"@") {
		return true, nil
	}
	unit, err := os.ReadFile(shown["FragmentPath"])
	return err == nil && (!t.ours(unit) || filepath.Base(shown["FragmentPath"]) != t.File()), nil
}

// Lingers reports whether this user's services continue after a logout.
func Lingers() bool {
	me, err := user.Current()
	if err != nil {
		return false
	}
	_, err = os.Stat(filepath.Join("/var/lib/systemd/linger", me.Username))
	return err == nil
}

// Journal is the command line that shows the log of a unit: as it grows, if follow is set. It looks for the messages of
// the user's unit in all journals that the user may read, because without a persistent journal there is none per user.
func Journal(unit string, follow bool) []string {
	args := []string{"journalctl", "--user-unit=" + unit}
	if follow {
		args = append(args, "--follow")
	}
	return args
}

// Installed returns the enabled unit of the configuration with that name. It looks at the files below config, the
// user's $XDG_CONFIG_HOME, and does not ask systemd.
func Installed(config, name string) (unit string, ok bool) {
	for _, t := range []Template{Folder, Mount} {
		if Enabled(config, t.Unit(name)) {
			return t.Unit(name), true
		}
	}
	return "", false
}

// Enabled reports whether a unit is started with the user's session. Like Installed, it does not ask systemd.
func Enabled(config, unit string) bool {
	_, err := os.Lstat(filepath.Join(config, "systemd", "user", wants, unit))
	return err == nil
}
