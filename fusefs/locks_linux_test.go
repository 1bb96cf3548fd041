//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestLocksOfProcessEndAtClose locks a file by fcntl, and closes a descriptor of it that is open for reading alone: the
// one of the lock, and another one. An open file locks it as somebody else would.
func TestLocksOfProcessEndAtClose(t *testing.T) {
	level.E2E(t)
	_, store, dir := mounted(t, fakeFolder{})
	must(t, os.WriteFile(filepath.Join(store, "f"), nil, 0o644))
	open := func(flags int) *os.File {
		f, err := os.OpenFile(filepath.Join(dir, "f"), flags, 0)
		must(t, err)
		return f
	}
	other, writer := open(os.O_RDWR), open(os.O_RDWR)
	defer other.Close()
	defer writer.Close()
	others := func(kind int16) error {
		return unix.FcntlFlock(other.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind})
	}
	for name, lock := range map[string]func() (closes *os.File){
		"the lock's own": func() *os.File {
			f := open(os.O_RDONLY)
			must(t, unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}))
			return f
		},
		"another": func() *os.File {
			must(t, unix.FcntlFlock(writer.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
			return open(os.O_RDONLY)
		},
	} {
		f := lock()
		if err := others(unix.F_WRLCK); !errors.Is(err, unix.EAGAIN) {
			safety.Fatalf(t, "%s: while it is locked: got %v, want %v", name, err, unix.EAGAIN)
		}
		must(t, f.Close())
		until(t, func() error { return others(unix.F_WRLCK) }) // who has closed it does not wait for that
		must(t, others(unix.F_UNLCK))
	}
}

// A countingSection is a hold that counts the waits for peers.
type countingSection struct {
	Section
	syncs atomic.Int32
}

func (*countingSection) Valid() bool                      { return true }
func (*countingSection) Guaranteed() bool                 { return true }
func (*countingSection) Release()                         {}
func (*countingSection) Declare(string, time.Time)        {}
func (*countingSection) Share(string, time.Time) PathLock { return nil }
func (*countingSection) Shared() bool                     { return false }
func (*countingSection) Locked()                          {}
func (*countingSection) Add([]string) error               { return nil }

func (s *countingSection) Sync(context.Context, []string) error {
	s.syncs.Add(1)
	return nil
}

type oneSection struct {
	fakeFolder
	section *countingSection
}

func (f oneSection) Acquire(context.Context, Claim) (PathLock, error) { return f.section, nil }

// TestHolderWaitsForItsRemovals has a reader try to lock a database while its last connection removes the journal.
func TestHolderWaitsForItsRemovals(t *testing.T) {
	level.E2E(t)
	section := new(countingSection)
	_, store, dir := mounted(t, oneSection{section: section})
	must(t, os.WriteFile(filepath.Join(store, "db-wal"), nil, 0o644))
	db, err := os.Create(filepath.Join(dir, "db"))
	must(t, err)
	defer db.Close()
	must(t, unix.FcntlFlock(db.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	must(t, os.Remove(filepath.Join(dir, "db-wal")))
	err = unix.FcntlFlock(db.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK})
	if got := section.syncs.Load(); err != unix.EAGAIN || got != 0 {
		t.Fatalf("the reader: got %v after %d waits, want %v after none", err, got, unix.EAGAIN)
	}
	must(t, unix.FcntlFlock(db.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}))
	if got := section.syncs.Load(); got != 1 {
		t.Errorf("the unlock: got %d waits, want 1", got)
	}
}
