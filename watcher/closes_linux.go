//go:build !portable

package watcher

import (
	"bytes"
	"encoding/binary"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// closes detects when a writer closes a file (IN_CLOSE_WRITE of inotify(7)). That is the only event for writes through
// a memory map or into a mounted image, and fsnotify does not pass it on.
//
// Its watches count against the same limit as fsnotify's, and are given up first when the limit is reached. Without
// them, such changes are found when somebody waits for them, or by a full rescan. The zero value reports nothing.
type closes struct {
	ready chan struct{} // holds a token when take has something to return
	file  *os.File      // the inotify instance
	stop  chan struct{}
	done  chan struct{}

	mu         sync.Mutex
	open       bool
	fd         int // of file, while that is open
	maxWatches int // limit of watches
	names      map[int]string
	watches    map[string]int // by name
	found      map[string]bool
	lost       bool
	buf        [4 << 10]byte
}

const (
	closesShare = 8 // one folder uses at most 1/closesShare of the user's watches for closes
	maxCloses   = 64 * 1024
	// gatherCloses is how long events accumulate before they are read. The kernel queues 16,384 of them.
	gatherCloses = 250 * time.Millisecond
)

func openCloses() *closes {
	c := &closes{ready: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{})}
	defer instances.add(c, readLimit(instancesLimit))
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return c
	}
	c.file = os.NewFile(uintptr(fd), "inotify")
	conn, err := c.file.SyscallConn()
	if err != nil {
		c.file.Close()
		return c
	}
	c.open, c.fd, c.maxWatches = true, fd, readLimit(watchesLimit)/closesShare
	c.names, c.watches, c.found = make(map[int]string), make(map[string]int), make(map[string]bool)
	go func() {
		defer close(c.done)
		_ = conn.Read(func(uintptr) bool { // until the file is closed
			select {
			case <-c.stop:
				return true
			case <-time.After(gatherCloses):
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.read()
			c.signal()
			return false
		})
	}()
	return c
}

// add watches a directory, if there is room.
func (c *closes) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.open || len(c.names) >= c.maxWatches {
		return
	}
	wd, err := unix.InotifyAddWatch(c.fd, name, unix.IN_CLOSE_WRITE|unix.IN_ONLYDIR|unix.IN_EXCL_UNLINK)
	if err != nil {
		return
	}
	if old, ok := c.names[wd]; ok {
		delete(c.watches, old) // it was moved
	}
	c.names[wd], c.watches[name] = name, wd
}

func (c *closes) remove(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wd, ok := c.watches[name]
	if !ok {
		return
	}
	c.read() // collect its remaining events first
	c.signal()
	delete(c.watches, name)
	delete(c.names, wd)
	_, _ = unix.InotifyRmWatch(c.fd, uint32(wd)) // it may have gone with its directory
}

// read reads all queued events. The kernel fills the buffer as far as it can, so a short read is the last.
func (c *closes) read() {
	for more := c.open; more; {
		n, err := unix.Read(c.fd, c.buf[:])
		if err == syscall.EINTR {
			continue
		}
		if err != nil || n <= 0 {
			return
		}
		more = len(c.buf)-n < unix.SizeofInotifyEvent+unix.NAME_MAX+1
		c.parse(c.buf[:n])
	}
}

// signal puts a token into ready if take has something to return.
func (c *closes) signal() {
	if len(c.found) > 0 || c.lost {
		signal(c.ready)
	}
}

// parse decodes events in the format of inotify(7).
func (c *closes) parse(b []byte) {
	for len(b) >= unix.SizeofInotifyEvent {
		wd, mask := int(int32(binary.NativeEndian.Uint32(b))), binary.NativeEndian.Uint32(b[4:])
		end := unix.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(b[12:]))
		name, _, _ := bytes.Cut(b[unix.SizeofInotifyEvent:end], []byte{0})
		b = b[end:]
		dir, ok := c.names[wd]
		switch {
		case mask&unix.IN_Q_OVERFLOW != 0 || len(c.found) >= maxCloses:
			c.lost = true
		case !ok || len(name) == 0:
		case mask&unix.IN_CLOSE_WRITE != 0:
			c.found[strings.TrimSuffix(dir, "/")+"/"+string(name)] = true
		}
	}
}

// take returns the set of files closed so far, and whether any events were lost.
func (c *closes) take() (names map[string]bool, lost bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read()
	if len(c.found) > 0 {
		names, c.found = c.found, make(map[string]bool)
	}
	lost, c.lost = c.lost, false
	return names, lost
}

// yield releases all watches, and reports whether there were any.
func (c *closes) yield() bool {
	c.mu.Lock()
	had := len(c.names) > 0
	c.mu.Unlock()
	c.release()
	return had
}

func (c *closes) close() {
	instances.remove(c)
	c.release()
}

func (c *closes) isOpen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}

// release closes the inotify instance. Any goroutine may call it.
func (c *closes) release() {
	c.mu.Lock()
	open := c.open
	c.open, c.names, c.watches = false, nil, nil
	c.mu.Unlock()
	if open {
		close(c.stop)
		c.file.Close()
		<-c.done
	}
}
