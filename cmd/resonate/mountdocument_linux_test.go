package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// mustLock takes an explicit lock on a file.
func (d *daemon) mustLock(path string) control.Lock {
	d.c.t.Helper()
	lock, err := d.client.Lock(d.c.t.Context(), control.LockRequest{Resource: control.Resource{Path: path}, TTL: time.Hour, Wait: time.Minute})
	if err != nil {
		d.c.t.Fatal(err)
	}
	return lock
}

// awaitOutput runs a script in the mount until it prints what is wanted.
func (d *daemon) awaitOutput(want, script string) {
	d.c.t.Helper()
	d.c.until(time.Minute, func() error {
		if got, err := d.inMount(script); err != nil || got != want {
			return fmt.Errorf("%s in the mount of %s: got %q, %v; want %q", script, d.name, got, err, want)
		}
		return nil
	})
}

// TestMountShowsALockedFileReadOnly also wants the shown mode to reach no file, however a program copies it.
func TestMountShowsALockedFileReadOnly(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	c.expectIncidents("EBUSY")
	a, b := c.daemons[0], c.daemons[1]
	a.mustPrint("", "umask 002; mkdir d; echo old >d/doc; echo x >d/other")
	c.mustAgree()
	b.mustPrint("664\n664", "stat -c %a d/doc d/other") // the kernel caches them
	lock := a.mustLock("d/doc")
	b.awaitOutput("444\n664", "stat -c %a d/doc d/other")
	a.mustPrint("664", "stat -c %a d/doc")
	doc := filepath.Join(b.mount(), "d/doc")
	if err := unix.Access(doc, unix.W_OK); os.Geteuid() != 0 && !errors.Is(err, unix.EACCES) {
		t.Errorf("access(W_OK): got %v, want %v", err, unix.EACCES)
	}
	if err := os.Chmod(doc, 0o544); !errors.Is(err, unix.EBUSY) {
		t.Errorf("chmod: got %v, want %v", err, unix.EBUSY)
	}
	b.mustPrint("664\n664\n444", "umask 002; cp -p d/doc kept; cp d/doc copy; chmod 444 d/other; stat -c %a kept copy d/other")
	seen, err := os.Stat(doc)
	if err != nil {
		t.Fatal(err)
	}

	a.mustPrint("", "mv d e")
	b.awaitOutput("444", "stat -c %a e/doc")
	if err := a.client.Unlock(t.Context(), lock.ID); err != nil {
		t.Fatal(err)
	}
	b.awaitOutput("664", "stat -c %a e/doc")
	temp := filepath.Join(b.mount(), "e/temp") // an editor that has opened the file earlier saves it
	err = errors.Join(os.WriteFile(temp, nil, 0o600), os.Chmod(temp, seen.Mode()), os.Rename(temp, filepath.Join(b.mount(), "e/doc")))
	if err != nil {
		t.Fatal(err)
	}
	c.mustAgree()
	a.mustPrint("664", "stat -c %a e/doc")
}

// TestLockFollowsARenameInTheMount wants the new name to be locked when rename(2) returns.
func TestLockFollowsARenameInTheMount(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	c.expectIncidents("EBUSY")
	a, b := c.daemons[0], c.daemons[1]
	a.mustPrint("", "mkdir d; echo old >d/doc")
	c.mustAgree()
	if out, err := a.command("lock", filepath.Join(a.mount(), "d/doc")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := os.Rename(filepath.Join(b.mount(), "d"), filepath.Join(b.mount(), "g")); !errors.Is(err, unix.EBUSY) {
		t.Errorf("rename the directory on another machine: got %v, want %v", err, unix.EBUSY)
	}
	for _, move := range [][3]string{{"d/doc", "d/new", "d/new"}, {"d", "e", "e/new"}} {
		if err := os.Rename(filepath.Join(a.mount(), move[0]), filepath.Join(a.mount(), move[1])); err != nil {
			t.Fatal(err)
		}
		_, err := b.client.Lock(t.Context(), control.LockRequest{Resource: control.Resource{Path: move[2]}, TTL: time.Hour})
		if !errors.Is(err, control.ErrHeldElsewhere) {
			safety.Fatalf(t, "lock %s on another machine: got %v, want that it is held", move[2], err)
		}
	}
	if out, err := a.command("unlock", filepath.Join(a.mount(), "e/new")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	b.mustLock("e/new")
	b.mustLock("d/doc")
}
