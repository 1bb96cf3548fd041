// Package logind lets a process prepare for a sleep of the machine. systemd-logind announces a sleep on the system bus,
// and waits some seconds for the programs that hold a delay inhibitor: see org.freedesktop.login1(5).
package logind

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	service = "org.freedesktop.login1"
	object  = "/org/freedesktop/login1"
	manager = service + ".Manager"

	systemSocket = "/run/dbus/system_bus_socket"

	// prepareTime is a little less than the five seconds that logind waits by default.
	prepareTime = 4500 * time.Millisecond
	callTime    = 10 * time.Second
)

// SystemBus returns the address of the system bus, or "" if there is none. A test gets only a bus that it has named.
func SystemBus(env func(string) string) string {
	if address := env("DBUS_SYSTEM_BUS_ADDRESS"); address != "" || testing.Testing() {
		return address
	}
	if _, err := os.Stat(systemSocket); err != nil {
		return ""
	}
	return "unix:path=" + systemSocket
}

// A Prepare prepares for a sleep, and should return when ctx ends. woken is called after the sleep.
type Prepare func(ctx context.Context) (woken func())

// A Bus is a connection that all calls of Watch share, because the system bus allows each user only so many. The zero
// value is ready to use.
type Bus struct {
	mu    sync.Mutex
	conn  *dbus.Conn
	users int
}

// Watch calls prepare before each sleep, until ctx ends or the connection fails. All calls need the same address.
func (b *Bus) Watch(ctx context.Context, address string, prepare Prepare) error {
	conn, err := b.acquire(ctx, address)
	if err != nil {
		return fmt.Errorf("connect to the system bus at %s: %w", address, err)
	}
	defer b.release()
	signals := make(chan *dbus.Signal, 16)
	conn.Signal(signals)
	defer conn.RemoveSignal(signals)
	for {
		allow := inhibit(ctx, conn)
		if err := await(ctx, conn, signals, true); err != nil {
			allow()
			return err
		}
		limited, cancel := context.WithTimeout(ctx, prepareTime)
		woken := prepare(limited)
		cancel()
		allow()
		err := await(ctx, conn, signals, false)
		if woken(); err != nil {
			return err
		}
	}
}

func (b *Bus) acquire(ctx context.Context, address string) (_ *dbus.Conn, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.users == 0 {
		if b.conn, err = connect(ctx, address); err != nil {
			return nil, err
		}
	}
	b.users++
	return b.conn, nil
}

func (b *Bus) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.users--; b.users == 0 {
		b.conn.Close()
	}
}

// connect returns a connection that receives the announcements. It outlives ctx.
func connect(ctx context.Context, address string) (*dbus.Conn, error) {
	conn, err := dbus.Dial(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err = conn.Auth(nil); err == nil {
		err = conn.Hello()
	}
	if err == nil {
		err = conn.AddMatchSignal(dbus.WithMatchSender(service), dbus.WithMatchMember("PrepareForSleep"))
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// inhibit delays the next sleep until allow is called. If logind refuses, the preparation gets as far as it can.
func inhibit(ctx context.Context, conn *dbus.Conn) (allow func()) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	var fd dbus.UnixFD
	call := conn.Object(service, object).CallWithContext(ctx, manager+".Inhibit", 0,
		"sleep", "resonate", "Sending the last changes, and releasing locks", "delay")
	if call.Store(&fd) != nil {
		return func() {}
	}
	inhibitor := os.NewFile(uintptr(fd), "inhibitor")
	return func() { inhibitor.Close() }
}

// await returns when logind announces that a sleep begins, or that it is over.
func await(ctx context.Context, conn *dbus.Conn, signals <-chan *dbus.Signal, begins bool) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case s, open := <-signals:
			if !open {
				return errors.New("the system bus has closed the connection")
			}
			expected := s.Name == manager+".PrepareForSleep" && len(s.Body) == 1 && s.Body[0] == begins
			if expected && isLogind(ctx, conn, s.Sender) {
				return nil
			}
		}
	}
}

// isLogind reports whether a sender is logind. Any program can address a signal to this connection.
func isLogind(ctx context.Context, conn *dbus.Conn, sender string) bool {
	var owner string
	err := conn.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.GetNameOwner", 0, service).Store(&owner)
	return err == nil && owner == sender
}
