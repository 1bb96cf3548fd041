// Package service runs the daemon from each login on: by systemd's units, by a launchd agent on macOS, and by a
// start-up entry with a supervisor on Windows. It also sends the notifications of sd_notify(3). The daemon must report
// itself ready and alive only while it answers commands.
package service

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// A Manager is the service manager that started this process and expects notifications, as in sd_notify(3). A nil
// Manager discards them. It is safe for concurrent use. Its methods return an error if the manager cannot be notified,
// which is no reason to exit.
type Manager struct {
	socket   string
	watchdog time.Duration
}

const (
	socketVariable = "NOTIFY_SOCKET"
	notifyTimeout  = 2 * time.Second // for a manager that does not read
	maxStatusSize  = 1000            // bytes; systemd reads 4096 of a message
	maxWatchdog    = 24 * time.Hour
)

// FromEnvironment returns the manager that the environment names, or nil. It unsets the variables, so that child
// processes send no notifications. It ignores a watchdog that is meant for another process, or has an invalid time.
func FromEnvironment() *Manager {
	m := &Manager{socket: os.Getenv(socketVariable)}
	os.Unsetenv(socketVariable)
	if d, _ := daemon.SdWatchdogEnabled(true); d > 0 && d <= maxWatchdog {
		m.watchdog = d
	}
	if m.socket == "" {
		return nil
	}
	return m
}

// Watchdog returns the longest allowed time between calls of Alive, or 0 if there is no watchdog.
func (m *Manager) Watchdog() time.Duration {
	if m == nil {
		return 0
	}
	return m.watchdog
}

// Ready reports that the daemon has started or reloaded, with an optional status.
func (m *Manager) Ready(status string) error {
	if status == "" {
		return m.notify(daemon.SdNotifyReady)
	}
	return m.notify(daemon.SdNotifyReady, statusField(status))
}

// Status reports the daemon's state, as a line for users.
func (m *Manager) Status(status string) error { return m.notify(statusField(status)) }

// Alive pings the watchdog.
func (m *Manager) Alive() error { return m.notify(daemon.SdNotifyWatchdog) }

// Stopping reports that the daemon is about to exit.
func (m *Manager) Stopping() error { return m.notify(daemon.SdNotifyStopping) }

// Reloading reports that the daemon is reloading its configuration. Ready must follow, even after an error.
func (m *Manager) Reloading() error {
	return m.notify(daemon.SdNotifyReloading, strings.TrimSpace(daemon.SdNotifyMonotonicUsec()))
}

// statusField makes one line of a status.
func statusField(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxStatusSize {
		text = strings.ToValidUTF8(text[:maxStatusSize], "")
	}
	return "STATUS=" + text
}

// sending holds a value while a message is being sent.
var sending = make(chan struct{}, 1)

// notify sends one message. The library has no time limit, so a manager that does not read blocks one goroutine.
func (m *Manager) notify(fields ...string) error {
	if m == nil {
		return nil
	}
	result, late := make(chan error, 1), time.After(notifyTimeout)
	err := os.ErrDeadlineExceeded
	select {
	case sending <- struct{}{}:
		go func() {
			message := strings.Join(fields, "\n")
			os.Setenv(socketVariable, m.socket) // the library reads it, and unsets it before it dials
			_, err := daemon.SdNotify(true, message)
			<-sending
			result <- err
		}()
		select {
		case err = <-result:
		case <-late:
		}
	case <-late:
	}
	if err != nil {
		return fmt.Errorf("notify the service manager at %s: %w", m.socket, err)
	}
	return nil
}
