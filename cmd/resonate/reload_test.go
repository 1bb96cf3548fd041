//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// configure writes the daemon's configuration, and has it started with that, on a free port, from now on.
func (d *daemon) configure(text string) {
	d.c.t.Helper()
	file := filepath.Join(d.c.root, d.name+".toml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "dir = %q\n%s", d.dir, text), 0o600); err != nil {
		d.c.t.Fatal(err)
	}
	if !d.bare {
		d.bare, d.args = true, []string{"-config", file, "-port", "0"}
	}
}

func (d *daemon) signal(s syscall.Signal) {
	d.c.t.Helper()
	if err := d.cmd.Process.Signal(s); err != nil {
		d.c.t.Fatal(err)
	}
}

// logged counts the lines of the log that have a text.
func (d *daemon) logged(text string) int {
	log, err := os.ReadFile(d.log)
	if err != nil {
		d.c.t.Fatal(err)
	}
	return strings.Count(string(log), text)
}

func TestReload(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.add("a")
	a.configure("log-level = \"warn\"\nhistory-age = \"7d\"\n")
	a.args = append(a.args, "-history-age", "8d")
	s := supervise(a, maxWait)
	s.tells("READY=1")
	first := a.cmd.Process.Pid

	// Reloadable settings change at once, but the file does not override a flag.
	if n := a.logged("level=INFO"); n > 0 {
		t.Errorf("at log level warn, %d lines are informational", n)
	}
	a.configure("log-level = \"debug\"\nmax-send = \"100MB\"\nmax-recv = \"100MB\"\nhistory-age = \"9d\"\n")
	a.signal(syscall.SIGHUP)
	a.logs("level=INFO", "configuration reloaded", "file="+c.root+"/a.toml", `changed="log-level max-recv max-send"`)
	s.tells("RELOADING=1\nMONOTONIC_USEC=")
	s.until(func() error {
		if last := s.all[len(s.all)-1]; last != "READY=1" && !strings.HasPrefix(last, "STATUS=alone") {
			return fmt.Errorf("after the reload it tells %q", last)
		}
		return nil
	})
	a.write("f", "f")
	a.logs("level=DEBUG", "msg=published", "path=f")

	// The others are logged, once.
	a.configure("log-level = \"debug\"\nmax-send = \"100MB\"\nmax-recv = \"100MB\"\nlisten = \"127.0.0.2\"\nhold = \"1/1%\"\nhistory-age = \"9d\"\n")
	a.signal(syscall.SIGHUP)
	a.logs("level=WARN", "need a restart", `settings="hold listen"`)
	if n := a.logged("need a restart"); n != 1 {
		t.Errorf("a restart was asked for %d times, want once", n)
	}

	// An invalid file changes nothing, and is reported.
	a.configure("log-level = \"warn\"\nhold = \"half\"\n")
	a.signal(syscall.SIGHUP)
	a.logs("level=ERROR", "invalid configuration; keeping the previous settings", "a.toml:3: hold: invalid value")
	s.tells("; invalid configuration, keeping the previous settings: " + c.root + "/a.toml:3: hold: invalid value")
	if err := os.Remove(filepath.Join(c.root, "a.toml")); err != nil {
		t.Fatal(err)
	}
	a.signal(syscall.SIGHUP)
	a.logs("level=ERROR", "a.toml: it does not exist")
	a.write("g", "g")
	a.logs("level=DEBUG", "msg=published", "path=g")

	// Put right, it is taken again.
	a.configure("")
	s.all = nil
	a.signal(syscall.SIGHUP)
	a.logs("configuration reloaded", `changed="log-level max-recv max-send"`)
	s.until(func() error {
		if len(s.all) == 0 || s.all[len(s.all)-1] != "STATUS=alone, 2 files, 2 B" {
			return fmt.Errorf("it tells %q", s.all)
		}
		return nil
	})
	if s.starts != 1 || a.cmd.Process.Pid != first {
		t.Errorf("started %d times, want once", s.starts)
	}
	if err := a.connect(); err != nil {
		t.Fatal(err)
	}
	a.stop()
}

// A restart puts into effect what waited for it.
func TestFileIsReadAtTheStart(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.add("a")
	a.start()
	b := c.add("b")
	b.configure("")
	b.start()
	b.stop()
	b.configure(fmt.Sprintf("peer = [\"127.0.0.1:%d\"]\n", a.port))
	b.start()
	a.write("f", "f")
	b.holds("f", "f")
}

// Without a file there is nothing to be read again: the signal ends the daemon, as a terminal does that goes away.
func TestHangupEndsADaemonWithoutAFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.add("a")
	a.start()
	a.signal(syscall.SIGHUP)
	<-a.ended
	if code := a.cmd.ProcessState.ExitCode(); code != exitDone {
		t.Errorf("got exit code %d, want %d", code, exitDone)
	}
}
