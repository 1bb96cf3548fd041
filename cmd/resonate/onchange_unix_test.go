//go:build unix

package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/cmd/resonate/internal/child"
	"resonate/internal/control"
	"resonate/internal/ui/failure"
)

// The command runs once for changes that arrive together, once more for those during a run, and never concurrently.
func TestOnChange(t *testing.T) {
	dir := scratch(t)
	log := filepath.Join(dir, "log")
	p, err := child.Find([]string{"sh", "-c", `echo begins >>"$0"; while ! [ -e "$0.go" ]; do sleep 0.01; done; echo ends >>"$0"; exit 3`, log})
	if err != nil {
		t.Fatal(err)
	}
	var reported bytes.Buffer
	o := onChange{Out: &reported, Err: &reported, program: p, path: "site", quiet: 50 * time.Millisecond}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	events := make(chan control.Event)
	ended := make(chan error)
	go func() {
		ended <- o.follow(ctx, func(ctx context.Context, report func(control.Event) error) error {
			for {
				select {
				case e := <-events:
					if err := report(e); err != nil {
						return err
					}
				case <-ctx.Done():
					return ctx.Err()
				}
			}
		})
	}()
	has := func(want string) {
		t.Helper()
		err := eventually(time.Minute, func() error {
			if text, _ := os.ReadFile(log); strings.Join(strings.Fields(string(text)), " ") != want {
				return failure.New("the command", os.ErrInvalid, string(text))
			}
			return nil
		})
		if err != nil {
			t.Fatalf("%v, want %q", err, want)
		}
	}
	for _, e := range []control.Event{
		{Kind: "published", Path: "site/a"}, {Kind: "applied", Path: "sites"}, {Kind: "peer-up"}, // these do not count
		{Kind: "applied", Path: "site/a"}, {Kind: "applied", Path: "site/b"},
	} {
		events <- e
	}
	has("begins")
	events <- control.Event{Kind: "applied", Path: "elsewhere", From: "site/b"} // while it runs
	events <- control.Event{Kind: control.EventLost, Count: 3}
	if err := os.WriteFile(log+".go", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	has("begins ends begins ends")
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if want := "resonate: sh exited with code 3\n"; !strings.HasPrefix(reported.String(), want) {
		t.Errorf("reported %q, want %q", reported.String(), want)
	}
}
