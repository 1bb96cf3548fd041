package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestWaitOnATerminal waits for an offline peer. A terminal shows a status line meanwhile.
func TestWaitOnATerminal(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.add("a")
	b := c.add("b", a)
	a.start()
	b.start()
	c.mustAgree()
	b.stop()
	watcher, name := newTerminal(t)
	tty, err := os.OpenFile(name, os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	cmd := a.command("wait", "-dir", a.dir, "-timeout", "0")
	cmd.Stderr = tty
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	if err := watcher.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	shown, buf := "", make([]byte, 1024)
	for !strings.Contains(shown, "no peer connected, 0 files") {
		n, err := watcher.Read(buf)
		if shown += string(buf[:n]); err != nil {
			t.Fatalf("got %q, %v, want the state", shown, err)
		}
	}
}
