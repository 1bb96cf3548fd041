package control

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/fs/private"
	"resonate/pkg/timers"
)

// staging is the suffix of the socket's name until it is ready.
const staging = ".new"

// Listen creates the control socket at path with mode 0600, and a missing directory with mode 0700. It replaces a dead
// daemon's socket, and returns errInUse for a live one. The listener recreates the socket if it is removed, and removes
// it on Close. The caller ensures that only one process listens for a folder.
//
// On Windows the socket is a TCP port on loopback, and path is a private file with the port and a token.
func Listen(path string) (net.Listener, error) {
	if err := refuseLive(path); err != nil {
		return nil, err
	}
	l := &socketListener{path: path, ended: make(chan struct{})}
	if err := l.bind(); err != nil {
		return nil, err
	}
	l.watching.Go(l.watch)
	return l, nil
}

// refuseLive fails if a daemon listens at path, or if path is not a socket.
func refuseLive(path string) error {
	if st, err := os.Lstat(path); err == nil && st.Mode().Type() != socketType {
		return fmt.Errorf("create control socket %s: another file is in the way; move it away", path)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	conn, err := DialSocket(ctx, path)
	switch {
	case err == nil:
		conn.Close()
	case errors.Is(err, ErrNoDaemon):
		return nil
	case !errors.Is(err, context.DeadlineExceeded): // after a timeout, the backlog is full, so the daemon is alive
		return err
	}
	return fmt.Errorf("create control socket %s: %w", path, errInUse)
}

// settle renames the new socket into place.
func settle(fresh, path string) (os.FileInfo, error) {
	st, err := os.Lstat(fresh)
	if err != nil {
		return nil, err
	}
	os.SameFile(st, st) // on Windows, the first comparison looks up the file's ID by its name
	return st, durable.Rename(fresh, path)
}

// socketListener removes its socket on Close, unless another has replaced it.
type socketListener struct {
	path     string
	ended    chan struct{} // closed by Close
	watching sync.WaitGroup

	mu     sync.Mutex
	bound  net.Listener
	made   os.FileInfo // of the socket
	closed bool
}

// bind creates the socket, and replaces the previous listener. The caller holds the mutex, unless l is not shared yet.
func (l *socketListener) bind() error {
	if err := private.MkdirAll(filepath.Dir(l.path)); err != nil {
		return fmt.Errorf("create the directory of the control socket: %w", err)
	}
	// The socket is created under a temporary name, so that it is never visible with the wrong mode.
	fresh := l.path + staging
	if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove an old control socket: %w", err)
	}
	bound, err := listenSocket(fresh)
	if err != nil {
		os.Remove(fresh)
		return fmt.Errorf("create control socket %s: %w", l.path, err)
	}
	made, err := settle(fresh, l.path)
	if err != nil {
		bound.Close()
		os.Remove(fresh)
		return fmt.Errorf("create control socket %s: %w", l.path, err)
	}
	before := l.bound
	l.bound, l.made = bound, made
	if before != nil {
		before.Close()
	}
	return nil
}

// checkInterval is the time between checks that the socket still exists.
const checkInterval = 4 * time.Second

// watch recreates the socket if it is removed. A logout removes the user's runtime directory, and commands could then
// no longer reach the daemon.
func (l *socketListener) watch() {
	for pause := checkInterval; ; pause = timers.UntilTick(checkInterval) {
		select {
		case <-time.After(pause):
		case <-l.ended:
			return
		}
		l.mu.Lock()
		if pathwatch.Missing(l.path) && !l.closed {
			_ = l.bind() // may fail until the user logs in again
		}
		l.mu.Unlock()
	}
}

func (l *socketListener) current() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bound
}

// Accept implements net.Listener.
func (l *socketListener) Accept() (net.Conn, error) {
	for {
		bound := l.current()
		conn, err := bound.Accept()
		if err == nil {
			return &client{Conn: conn}, nil
		}
		if !errors.Is(err, net.ErrClosed) || bound == l.current() {
			return nil, err
		}
	}
}

// Addr implements net.Listener.
func (l *socketListener) Addr() net.Addr { return l.current().Addr() }

// Close implements net.Listener.
func (l *socketListener) Close() error {
	l.mu.Lock()
	if !l.closed {
		l.closed = true
		close(l.ended)
		if st, err := os.Lstat(l.path); err == nil && os.SameFile(st, l.made) {
			os.Remove(l.path)
		}
	}
	err := l.bound.Close()
	l.mu.Unlock()
	l.watching.Wait()
	return err
}
