package sim

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"

	"resonate/watcher"
)

// A kernel stands in for fsnotify. It asks inotify at intervals and never waits in a system call, so simulated time
// can pass. The events are those of the real kernel.
type kernel struct {
	fd      int
	events  chan fsnotify.Event
	closed  chan struct{}
	polling sync.WaitGroup

	mu      sync.Mutex
	names   map[int]string
	watches map[string]int
}

// opOf says how fsnotify names the events of inotify(7).
var opOf = map[uint32]fsnotify.Op{
	unix.IN_CREATE: fsnotify.Create, unix.IN_MOVED_TO: fsnotify.Create,
	unix.IN_MODIFY: fsnotify.Write, unix.IN_ATTRIB: fsnotify.Chmod,
	unix.IN_DELETE: fsnotify.Remove, unix.IN_DELETE_SELF: fsnotify.Remove,
	unix.IN_MOVED_FROM: fsnotify.Rename, unix.IN_MOVE_SELF: fsnotify.Rename,
}

// openKernel is a watcher.StandIn.
func (c *cluster) openKernel() (watcher.Source, <-chan fsnotify.Event) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		c.t.Errorf("open inotify: %v", err)
	}
	k := &kernel{
		fd: fd, events: make(chan fsnotify.Event, 64), closed: make(chan struct{}),
		names: make(map[int]string), watches: make(map[string]int),
	}
	k.polling.Go(func() { k.poll(c.dice) })
	return k, k.events
}

func (k *kernel) Add(name string) error {
	var mask uint32
	for bit := range opOf {
		mask |= bit
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	wd, err := unix.InotifyAddWatch(k.fd, name, mask)
	if err == nil {
		delete(k.watches, k.names[wd])
		k.names[wd], k.watches[name] = name, wd
	}
	return err
}

func (k *kernel) Remove(name string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	wd := k.watches[name]
	delete(k.watches, name)
	delete(k.names, wd)
	_, err := unix.InotifyRmWatch(k.fd, uint32(wd))
	return err
}

func (k *kernel) Close() error {
	close(k.closed)
	k.polling.Wait()
	return unix.Close(k.fd)
}

// eventDelay is how late an event comes at most.
const eventDelay = 20 * time.Millisecond

func (k *kernel) poll(d *dice) {
	buf := make([]byte, 16<<10)
	for sleep(k.closed, d.upTo(eventDelay)) {
		n, _ := unix.Read(k.fd, buf) // EAGAIN: there are none
		for _, e := range k.parse(buf[:max(n, 0)]) {
			select {
			case k.events <- e:
			case <-k.closed:
				return
			}
		}
	}
}

func (k *kernel) parse(b []byte) (events []fsnotify.Event) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(b) > 0 {
		field := func(at int) uint32 { return binary.NativeEndian.Uint32(b[at:]) }
		end := unix.SizeofInotifyEvent + int(field(12))
		name, _, _ := bytes.Cut(b[unix.SizeofInotifyEvent:end], []byte{0})
		var op fsnotify.Op
		for bit, named := range opOf {
			if field(4)&bit != 0 {
				op |= named
			}
		}
		if dir := k.names[int(field(0))]; dir != "" && op != 0 {
			events = append(events, fsnotify.Event{Name: filepath.Join(dir, string(name)), Op: op})
		}
		b = b[end:]
	}
	return events
}
