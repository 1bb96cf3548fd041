package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// seen is a daemon's mount as its machine sees it, which has mounts of its own.
func (d *daemon) seen(name string) string {
	return filepath.Join(fmt.Sprintf("/proc/%d/root", d.cmd.Process.Pid), d.mount(), name)
}

// flocks locks a file in a mount for a moment.
func (d *daemon) flocks(name string) error {
	f, err := os.Open(d.seen(name))
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
}

// TestMountsOfThreeMachines cuts off one of three machines, and stops another. The majority works as before; the
// minority has no locks, but still writes. When all are back, nothing is lost.
func TestMountsOfThreeMachines(t *testing.T) {
	level.E2E(t)
	p := newParted(t, map[string]string{"f": "before", "g": "before"}, "-mount", "auto", "-lock-timeout", "2s")
	p.expectIncidents("ENOLCK", "EBUSY")
	write := func(d *daemon, name, text string) {
		t.Helper()
		p.until(time.Minute, func() error { return os.WriteFile(d.seen(name), []byte(text), 0o644) })
	}
	locks := func(d *daemon, want error) {
		t.Helper()
		p.until(time.Minute, func() error {
			if err := d.flocks("g"); !errors.Is(err, want) {
				return fmt.Errorf("flock on %s: got %v, want %v", d.name, err, want)
			}
			return nil
		})
	}
	reconnect := p.part("changes still sync, without locks")
	locks(p.off, unix.ENOLCK)
	write(p.off, "f", "by who is cut off")
	for _, d := range p.two {
		locks(d, nil)
	}
	write(p.two[0], "f", "by one of the two")
	p.until(time.Minute, func() error {
		if got, err := os.ReadFile(p.two[1].seen("f")); string(got) != "by one of the two" {
			return fmt.Errorf("the other reads %q, %v", got, err)
		}
		return nil
	})
	p.two[1].stop()
	locks(p.two[0], unix.ENOLCK)
	write(p.two[0], "g", "by who is left")
	p.two[1].start(envLocks + "=" + clusterLocks)
	reconnect()
	p.mustAgree()
	var texts []string
	for _, text := range p.contents(p.off) {
		texts = append(texts, text)
	}
	slices.Sort(texts)
	if want := []string{"by one of the two", "by who is cut off", "by who is left"}; !slices.Equal(texts, want) {
		safety.Errorf(t, "the folder has files with %q, want %q", texts, want)
	}
}
