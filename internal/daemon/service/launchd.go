package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"resonate/pkg/fs/durable"
	"resonate/pkg/timers"
)

// A launchAgent is the Starter for the host on macOS.
type launchAgent struct {
	Home string // the user's home directory
	Log  string // the host's log
}

const agentLabel = "local.resonate.host"

// agentText is the property list of launchd.plist(5), with places for the label, the program and the log. A host that
// was asked to stop exits with 0, and stays stopped.
const agentText = `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<!-- resonate start overwrites this file. -->
<plist version="1.0">
<dict>
	<key>Label</key><string>%s</string>
	<key>ProgramArguments</key><array><string>%s</string><string>host</string></array>
	<key>StandardErrorPath</key><string>%s</string>
	<key>RunAtLoad</key><true/>
	<key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
	<key>ThrottleInterval</key><integer>15</integer>
	<key>ExitTimeOut</key><integer>60</integer>
	<key>ProcessType</key><string>Interactive</string>
	<key>Umask</key><integer>63</integer>
</dict>
</plist>
`

// Name implements Starter.
func (launchAgent) Name() string { return agentLabel }

func (a launchAgent) path() string {
	return filepath.Join(a.Home, "Library", "LaunchAgents", agentLabel+".plist")
}

// domain is launchd's name for the user's desktop session, and target that for the agent in it.
func (launchAgent) domain() string   { return "gui/" + strconv.Itoa(os.Getuid()) }
func (a launchAgent) target() string { return a.domain() + "/" + agentLabel }

// Check implements Starter.
func (a launchAgent) Check(ctx context.Context) error {
	if err := launchctl(ctx, "print", a.domain()); err != nil {
		return fmt.Errorf("this user has no desktop session: %w: log in at the screen, and try again", err)
	}
	return nil
}

// Enabled implements Starter.
func (a launchAgent) Enabled() bool {
	_, err := os.Lstat(a.path())
	return err == nil
}

// Start implements Starter. launchd reads the file only when it loads the agent, so a loaded one is unloaded first.
func (a launchAgent) Start(ctx context.Context, program string) error {
	log, _, err := OpenLog(a.Log) // launchd neither creates its directory nor rotates it
	if err != nil {
		return err
	}
	log.Close()
	text := fmt.Sprintf(agentText, agentLabel, html.EscapeString(program), html.EscapeString(a.Log))
	if err = os.MkdirAll(filepath.Dir(a.path()), 0o755); err == nil {
		err = durable.ReplaceFile(a.path(), []byte(text))
	}
	if err != nil {
		return fmt.Errorf("write the launch agent: %w", err)
	}
	if err := a.unload(ctx); err != nil {
		return err
	}
	if err := launchctl(ctx, "enable", a.target()); err != nil {
		return err
	}
	return launchctl(ctx, "bootstrap", a.domain(), a.path())
}

// unload stops and unloads the agent, if it is loaded. bootout may return, even with an error, while the host is still
// stopping.
func (a launchAgent) unload(ctx context.Context) error {
	loaded := func() bool { return launchctl(ctx, "print", a.target()) == nil }
	if !loaded() {
		return ctx.Err()
	}
	failed := launchctl(ctx, "bootout", a.target())
	wait, cancel := context.WithTimeout(ctx, 90*time.Second) // longer than ExitTimeOut
	defer cancel()
	for loaded() {
		if err := timers.Sleep(wait, 100*time.Millisecond); err != nil {
			return fmt.Errorf("unload the launch agent: %w", cmp.Or(failed, err))
		}
	}
	return ctx.Err()
}

// Remove implements Starter.
func (a launchAgent) Remove(ctx context.Context) error {
	if err := os.Remove(a.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the launch agent: %w", err)
	}
	return a.unload(ctx)
}

// State implements Starter. It does not ask launchd, whose output has no fixed format.
func (a launchAgent) State(context.Context) (State, error) {
	return entryState(a.path(), a.Enabled()), nil
}

// launchctl runs launchctl(1). An error includes its message.
func launchctl(ctx context.Context, args ...string) error {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "launchctl", args...)
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("launchctl %s: %s", args[0], cmp.Or(strings.Join(strings.Fields(stderr.String()), " "), err.Error()))
	}
	return nil
}
