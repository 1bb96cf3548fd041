// Package service runs the daemon from each login on: by systemd's units, by a launchd agent on macOS, and by a
// start-up entry with a supervisor on Windows. It also sends the notifications of sd_notify(3). The daemon must report
// itself ready and alive only while it answers commands.
package service

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// A Manager is the service manager that started this process and expects notifications, as in sd_notify(3). A nil
// Manager discards them. It is safe for concurrent use. Its methods return an error if the manager cannot be notified,
// which is no reason to exit.
type Manager struct {
	socket   string
	watchdog time.Duration
}

const (
	notifyTimeout = 2 * time.Second // for a manager that does not read
	maxStatusSize = 1000            // bytes; systemd reads 4096 of a message
	maxWatchdog   = 24 * time.Hour
)

// FromEnvironment returns the manager that the environment names, or nil. It unsets the variables, so that child
// processes send no notifications. It ignores a watchdog that is meant for another process, or has an invalid time.
func FromEnvironment() *Manager {
	socket := os.Getenv("NOTIFY_SOCKET")
	usec, pid := os.Getenv("WATCHDOG_USEC"), os.Getenv("WATCHDOG_PID")
	for _, name := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"} {
		os.Unsetenv(name)
	}
	if socket == "" {
		return nil
	}
	m := &Manager{socket: socket}
	n, err := strconv.ParseInt(usec, 10, 64)
	if mine := pid == "" || pid == strconv.Itoa(os.Getpid()); mine && err == nil && n > 0 && n <= maxWatchdog.Microseconds() {
		m.watchdog = time.Duration(n) * time.Microsecond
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
		return m.notify("READY=1")
	}
	return m.notify("READY=1", statusField(status))
}

// Status reports the daemon's state, as a line for users.
func (m *Manager) Status(status string) error { return m.notify(statusField(status)) }

// Alive pings the watchdog.
func (m *Manager) Alive() error { return m.notify("WATCHDOG=1") }

// Stopping reports that the daemon is about to exit.
func (m *Manager) Stopping() error { return m.notify("STOPPING=1") }

// Reloading reports that the daemon is reloading its configuration. Ready must follow, even after an error.
func (m *Manager) Reloading() error {
	now, err := monotonic()
	if err != nil { // this system has no systemd
		return m.notify("RELOADING=1")
	}
	return m.notify("RELOADING=1", "MONOTONIC_USEC="+strconv.FormatInt(now.Microseconds(), 10))
}

// statusField makes one line of a status.
func statusField(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxStatusSize {
		text = strings.ToValidUTF8(text[:maxStatusSize], "")
	}
	return "STATUS=" + text
}

// notify sends one message. Like sd_notify it dials each time, because the manager may have been restarted.
func (m *Manager) notify(fields ...string) error {
	if m == nil {
		return nil
	}
	if m.socket[0] != '/' && m.socket[0] != '@' {
		return fmt.Errorf("notify the service manager at NOTIFY_SOCKET=%q: want an absolute path, or an abstract name after @", m.socket)
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: m.socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify the service manager: %w", err)
	}
	err = conn.SetWriteDeadline(time.Now().Add(notifyTimeout))
	if err == nil {
		_, err = conn.Write([]byte(strings.Join(fields, "\n")))
	}
	if err = errors.Join(err, conn.Close()); err != nil {
		return fmt.Errorf("notify the service manager: %w", err)
	}
	return nil
}
