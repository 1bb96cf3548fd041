package main

import (
	"bufio"
	"crypto/rand"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// A fakeLogind plays logind on a bus of its own.
type fakeLogind struct {
	t          *testing.T
	env        string // makes a daemon use that bus
	conn       *dbus.Conn
	inhibitors chan [2]*os.File // pipes, whose writing ends were handed out
}

const (
	logindName   = "org.freedesktop.login1"
	logindObject = "/org/freedesktop/login1"
)

func newFakeLogind(t *testing.T) *fakeLogind {
	needsPrograms(t, "dbus-daemon")
	l := &fakeLogind{t: t, inhibitors: make(chan [2]*os.File, 16)}
	dir := scratch(t)
	config := filepath.Join(dir, "bus.conf")
	l.must(os.WriteFile(config, []byte(`<busconfig><listen>unix:path=`+dir+`/bus</listen><policy context="default">
		<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`), 0o600))
	bus := exec.CommandContext(t.Context(), "dbus-daemon", "--config-file", config, "--print-address", "--nosyslog")
	out, err := bus.StdoutPipe()
	l.must(err)
	l.must(bus.Start())
	t.Cleanup(func() { _ = bus.Wait() })
	address, err := bufio.NewReader(out).ReadString('\n')
	l.must(err)
	address = strings.TrimSpace(address)
	l.env = "DBUS_SYSTEM_BUS_ADDRESS=" + address
	l.conn, err = dbus.Connect(address)
	l.must(err)
	t.Cleanup(func() { l.conn.Close() })
	l.must(l.conn.Export(l, logindObject, logindName+".Manager"))
	_, err = l.conn.RequestName(logindName, 0)
	l.must(err)
	return l
}

func (l *fakeLogind) must(err error) {
	if l.t.Helper(); err != nil {
		l.t.Fatal(err)
	}
}

// Inhibit is called through the bus.
func (l *fakeLogind) Inhibit(what, _, _, mode string) (dbus.UnixFD, *dbus.Error) {
	r, w, err := os.Pipe()
	if err != nil || what != "sleep" || mode != "delay" {
		return 0, &dbus.ErrMsgInvalidArg
	}
	fd := dbus.UnixFD(w.Fd())
	l.inhibitors <- [2]*os.File{r, w}
	return fd, nil
}

// sleep calls last, announces a sleep, and freezes d as soon as it allows that.
func (l *fakeLogind) sleep(d *daemon, last func()) {
	l.t.Helper()
	var pipe [2]*os.File
	select {
	case pipe = <-l.inhibitors:
	case <-time.After(time.Minute):
		l.t.Fatal("the daemon does not delay the sleep")
	}
	defer pipe[0].Close()
	before := d.logged("about to sleep")
	last()
	l.must(l.conn.Emit(logindObject, logindName+".Manager.PrepareForSleep", true))
	for end := time.Now().Add(time.Minute); d.logged("about to sleep") == before && time.Now().Before(end); {
		pause(time.Millisecond)
	}
	pipe[1].Close() // the daemon has its copy by now
	l.must(pipe[0].SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := io.ReadAll(pipe[0])
	l.must(err)
	d.freeze()
}

func (l *fakeLogind) wake(d *daemon) {
	d.signal(syscall.SIGCONT)
	l.must(l.conn.Emit(logindObject, logindName+".Manager.PrepareForSleep", false))
}

// TestAnnouncedSleep has each of two machines save a file and fall asleep, as the voter and as its client.
func TestAnnouncedSleep(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c := newCluster(t)
	c.add("b", c.add("a"))
	loginds := []*fakeLogind{newFakeLogind(t), newFakeLogind(t)}
	for i, d := range c.daemons {
		d.args = append(d.args, "-session", "10m")
		d.start(envLocks+"="+clusterLocks, loginds[i].env)
		t.Cleanup(d.kill)
	}
	for _, i := range []int{0, 0, 1, 0} {
		other := c.daemons[1-i]
		c.until(time.Minute, c.together)
		c.mustAgree()
		loginds[i].afterLastSave(c.daemons[i], func(name string) error {
			if _, err := os.Stat(filepath.Join(other.dir, name)); err != nil {
				return err
			}
			q := control.LockRequest{Resource: control.Resource{Path: name}, TTL: time.Second}
			_, err := other.client.Lock(t.Context(), q)
			return err
		})
	}
}

// afterLastSave saves a new file right before a sleep, and calls check during that. logind allows only some seconds,
// so on a machine that stalls a sleep may come too early.
func (l *fakeLogind) afterLastSave(d *daemon, check func(name string) error) {
	l.t.Helper()
	d.c.until(time.Minute, func() error {
		name := rand.Text()
		l.sleep(d, func() { l.must(os.WriteFile(filepath.Join(d.dir, name), []byte(name), 0o644)) })
		defer l.wake(d)
		return check(name)
	})
}

// TestAnnouncedSleepWithAStore has the last save reach a machine that is met only in a store.
func TestAnnouncedSleepWithAStore(t *testing.T) {
	level.E2E(t)
	w, l := newStoreWorld(t, ""), newFakeLogind(t)
	laptop, desktop := w.machine("laptop"), w.machine("desktop")
	w.create(laptop)
	w.join(desktop)
	laptop.start(l.env)
	t.Cleanup(laptop.kill)
	l.afterLastSave(laptop, func(name string) error {
		w.sync(desktop)
		_, err := os.Stat(filepath.Join(desktop.dir, name))
		return err
	})
}
