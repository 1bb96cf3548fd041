//go:build !386 && !arm

package fusefs

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"
)

// This file maps the thread ID in a FUSE request to its process and that process's ancestors. A program's lock also
// covers the changes of its child processes (fence_linux.go).

// ancestorCacheTime is how long the ancestors of a thread are cached. The kernel does not reuse a thread ID that soon.
const ancestorCacheTime = time.Second

// ancestorCache finds the process of a thread, and its ancestors. The zero value is ready.
type ancestorCache struct {
	mu    sync.Mutex
	since time.Time
	known map[uint32][]uint32
}

// of returns the process of a thread, its parent, and so on. It is empty for a thread that has ended, or cannot be
// seen.
func (l *ancestorCache) of(thread uint32) []uint32 {
	if thread <= 1 {
		return nil
	}
	l.mu.Lock()
	if time.Since(l.since) > ancestorCacheTime {
		l.since, l.known = time.Now(), make(map[uint32][]uint32)
	}
	list, ok := l.known[thread]
	l.mu.Unlock()
	if ok {
		return list
	}
	if status, err := readStatus(thread); err == nil {
		list = append([]uint32{uint32(statusField(status, "Tgid", 10))}, l.of(uint32(statusField(status, "PPid", 10)))...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known[thread] = list
	return list
}

// processOf returns the process of a thread; 0 if that is not known.
func (l *ancestorCache) processOf(thread uint32) uint32 {
	if list := l.of(thread); len(list) > 0 {
		return list[0]
	}
	return 0
}

// statusField returns a number from /proc/PID/status; 0 if it is missing.
func statusField(status []byte, name string, base int) uint64 {
	_, rest, _ := bytes.Cut(status, []byte("\n"+name+":"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	n, _ := strconv.ParseUint(string(bytes.TrimSpace(line)), base, 64)
	return n
}

func readStatus(pid uint32) ([]byte, error) { return os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) }
