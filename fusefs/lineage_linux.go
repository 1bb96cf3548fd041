package fusefs

import (
	"bytes"
	"os"
	"strconv"
	"sync"
	"time"
)

// lineageTime is how long the ancestors of a thread are remembered. Its ID is not used again that soon.
const lineageTime = time.Second

// lineages finds the process of a thread, and its ancestors. The zero value is ready.
type lineages struct {
	mu    sync.Mutex
	since time.Time
	known map[uint32][]uint32
}

// of returns the process of a thread, its parent, and so on. It is empty for a thread that has ended, or cannot be
// seen.
func (l *lineages) of(thread uint32) []uint32 {
	if thread <= 1 {
		return nil
	}
	l.mu.Lock()
	if time.Since(l.since) > lineageTime {
		l.since, l.known = time.Now(), make(map[uint32][]uint32)
	}
	list, ok := l.known[thread]
	l.mu.Unlock()
	if ok {
		return list
	}
	if status, err := os.ReadFile("/proc/" + strconv.Itoa(int(thread)) + "/status"); err == nil {
		list = append([]uint32{statusField(status, "Tgid")}, l.of(statusField(status, "PPid"))...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known[thread] = list
	return list
}

// processOf returns the process of a thread; 0 if that is not known.
func (l *lineages) processOf(thread uint32) uint32 {
	if list := l.of(thread); len(list) > 0 {
		return list[0]
	}
	return 0
}

// statusField returns a number from /proc/PID/status; 0 if it is missing.
func statusField(status []byte, name string) uint32 {
	_, rest, _ := bytes.Cut(status, []byte("\n"+name+":"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	n, _ := strconv.ParseUint(string(bytes.TrimSpace(line)), 10, 32)
	return uint32(n)
}
