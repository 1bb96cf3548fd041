package main

import (
	"context"
	"io"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/ui/terminal"
)

// TestCtrlCIsAnAnswer interrupts a question before anything is typed, which means no.
func TestCtrlCIsAnAnswer(t *testing.T) {
	watcher, name := newTerminal(t)
	tty, err := os.OpenFile(name, os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	defer watcher.Close() // which ends the reading
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(10*time.Millisecond, cancel)
	yes, err := terminal.Confirm(ctx, console{In: tty, Out: io.Discard}, "Join? ")
	if yes || err != nil {
		t.Errorf("got %v, %v, want a no", yes, err)
	}
}
