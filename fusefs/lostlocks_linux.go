//go:build !386 && !arm

package fusefs

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"resonate/pkg/sys/process"
)

// This file fences programs across a restart of the daemon. A program's lock ends with the mount, but the program is
// not told. It could continue to write by path in the next mount, while another machine has the lock. So each mount
// saves a list of the processes that hold locks. The next mount refuses their changes for as long as they have a file
// of the former mount open.

// A formerLocker is a process that had a lock in an earlier mount, which its device number identifies.
type formerLocker struct {
	pid    uint32
	device uint64
}

// formerLockers lists the lock holders of earlier mounts. saved is the current content of the file Options.Lockers.
type formerLockers struct {
	any atomic.Bool

	mu     sync.Mutex
	list   []formerLocker
	device uint64 // of this mount
	saved  []byte
}

// loadFormerLockers reads the saved list. It must run before mounting, because the new mount may reuse the device
// number of an old one.
func (m *Mount) loadFormerLockers() {
	f := &m.former
	f.saved, _ = os.ReadFile(m.o.Lockers) // without it, nobody had a lock
	for line := range strings.Lines(string(f.saved)) {
		var l formerLocker
		if _, err := fmt.Sscan(line, &l.pid, &l.device); err == nil && l.hasFileOpen() {
			f.list = append(f.list, l)
			m.o.Log.Warn("a program has lost its lock in a restart, and cannot change files until it unlocks", "program", process.Describe(fmt.Sprint(l.pid)))
		}
	}
	f.any.Store(len(f.list) > 0)
}

// saveLockers writes the list for the next mount. It is not flushed: no process outlives a crash of the machine.
func (m *Mount) saveLockers() {
	f := &m.former
	f.mu.Lock()
	defer f.mu.Unlock()
	var text []byte
	for _, l := range f.list {
		text = fmt.Appendln(text, l.pid, l.device)
	}
	for _, pid := range m.lockers.holders() {
		text = fmt.Appendln(text, pid, f.device)
	}
	if m.o.Lockers == "" || bytes.Equal(text, f.saved) {
		return
	}
	temp := m.o.Lockers + ".new"
	err := os.WriteFile(temp, text, 0o600)
	if err == nil {
		err = os.Rename(temp, m.o.Lockers)
	}
	if err != nil {
		m.o.Log.Warn("cannot record which programs hold locks", "cause", err)
		return
	}
	f.saved = text
}

// holders returns the processes that hold locks, sorted.
func (l *lockers) holders() []uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.byProcess))
}

// hasLostLock reports whether a thread's process, or an ancestor, still counts on a lock of an earlier mount.
func (m *Mount) hasLostLock(thread uint32) bool {
	f := &m.former
	if !f.any.Load() {
		return false
	}
	ancestors := m.lockers.ancestry.of(thread)
	related := func(l formerLocker) bool { return slices.Contains(ancestors, l.pid) }
	f.mu.Lock()
	defer f.mu.Unlock()
	f.list = slices.DeleteFunc(f.list, func(l formerLocker) bool { return related(l) && !l.hasFileOpen() })
	f.any.Store(len(f.list) > 0)
	return slices.ContainsFunc(f.list, related)
}

// hasFileOpen reports whether the process still has a descriptor in the earlier mount in which it had a lock.
func (l formerLocker) hasFileOpen() bool {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", l.pid))
	return slices.ContainsFunc(links, func(link string) bool {
		device, err := deviceOf(link)
		return err == nil && device == l.device || errors.Is(err, syscall.ENOTCONN) // see deviceWithoutStatx
	})
}
