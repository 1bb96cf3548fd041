package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

// declineOnTerminal runs a command on a terminal, and answers no. It must fail with the warning.
func declineOnTerminal(t *testing.T, d *daemon, warning string, args ...string) {
	t.Helper()
	keyboard, name := newTerminal(t)
	tty, err := os.OpenFile(name, os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	if _, err := keyboard.WriteString("n\n"); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	cmd := d.command(append(args, "-dir", d.dir)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, &out
	err = cmd.Run()
	if err == nil || !strings.Contains(out.String(), warning) || !strings.Contains(out.String(), "nothing was changed") {
		t.Fatalf("%s: got %v and %q, want %q and no change", args, err, &out, warning)
	}
}

func TestLastCopiesAreNamed(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c := newCluster(t)
	desktop := c.add("desktop")
	laptop := c.add("laptop", desktop)
	script := func(d *daemon, want string, args ...string) {
		t.Helper()
		out, err := d.command(append(args, "-dir", d.dir)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%s: got %v and %q, want success and %q", args, err, out, want)
		}
	}
	for _, path := range []string{"work/todo", "photos/wedding/1", "photos/wedding/party/2"} {
		desktop.write(path, "x")
	}
	desktop.start()
	laptop.start()
	c.mustAgree()
	script(laptop, "", "select", "work")
	c.until(time.Minute, func() error {
		if _, err := os.Stat(filepath.Join(laptop.dir, "photos")); err == nil {
			return errors.New("the photos are not freed")
		}
		return nil
	})
	st, err := desktop.status()
	if err != nil {
		t.Fatal(err)
	}
	declineOnTerminal(t, desktop, "2 files (2 B) is on this machine: 2 in photos/wedding.", "leave")
	declineOnTerminal(t, laptop, "is on that machine: 2 in photos/wedding.", "peers", "forget", st.NodeID)

	desktop.stop()
	declineOnTerminal(t, desktop, "not known which files only this machine stores", "forget-folder")
	declineOnTerminal(t, laptop, "may be on this machine: work/todo. These could not be asked", "leave")
	declineOnTerminal(t, laptop, "may have changes that it has not sent", "peers", "forget", st.NodeID)
	script(laptop, "may be on that machine: 2 in photos/wedding.", "peers", "forget", st.NodeID)
	script(laptop, `"path": "work/todo"`, "leave", "-json")
	script(laptop, "this node has left the folder", "status")
	script(desktop, "resonate leave names them", "forget-folder")
	laptop.stop()
	script(laptop, "are stored elsewhere.\n", "forget-folder")
}
