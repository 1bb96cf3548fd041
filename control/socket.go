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

	"resonate/chores"
	"resonate/internal/private"
)

// maxSocketPath is the longest path that every unix takes for a socket: sun_path has 104 bytes on the BSDs
// and macOS, 108 on Linux, with the final NUL (unix(4), unix(7)).
const maxSocketPath = 103

// errTooLong means that the path does not fit into a socket address.
var errTooLong = errors.New("path is too long for a unix socket")

// staging is the suffix of the socket's name until it is ready.
const staging = ".new"

// Listen creates the control socket at path with mode 0600, and a missing directory with mode 0700. It replaces a dead
// daemon's socket, and returns ErrInUse for a live one. The listener recreates the socket if it is removed, and removes
// it on Close. The caller ensures that only one process listens for a folder.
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
	if st, err := os.Lstat(path); err == nil && st.Mode().Type() != os.ModeSocket {
		return fmt.Errorf("create control socket %s: another file is in the way; move it away", path)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	conn, err := dial(ctx, path)
	switch {
	case err == nil:
		conn.Close()
	case errors.Is(err, ErrNoDaemon):
		return nil
	case !errors.Is(err, context.DeadlineExceeded): // after a timeout, the backlog is full, so the daemon is alive
		return err
	}
	return fmt.Errorf("create control socket %s: %w", path, ErrInUse)
}

// settle sets the new socket's mode, and renames it into place.
func settle(fresh, path string) (os.FileInfo, error) {
	if err := os.Chmod(fresh, 0o600); err != nil {
		return nil, err
	}
	st, err := os.Lstat(fresh)
	if err != nil {
		return nil, err
	}
	return st, os.Rename(fresh, path)
}

// socketListener removes its socket on Close, unless another has replaced it.
type socketListener struct {
	path     string
	ended    chan struct{} // closed by Close
	watching sync.WaitGroup

	mu     sync.Mutex
	bound  *net.UnixListener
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
	near, release, err := reach(fresh)
	if err != nil {
		return fmt.Errorf("create control socket %s: %w", l.path, err)
	}
	defer release()
	bound, err := net.ListenUnix("unix", &net.UnixAddr{Name: near, Net: "unix"})
	if err != nil {
		return fmt.Errorf("create control socket %s: %w", l.path, err)
	}
	bound.SetUnlinkOnClose(false) // it would unlink the temporary name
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
	for pause := checkInterval; ; pause = chores.Next(checkInterval) {
		select {
		case <-time.After(pause):
		case <-l.ended:
			return
		}
		l.mu.Lock()
		if _, err := os.Lstat(l.path); errors.Is(err, fs.ErrNotExist) && !l.closed {
			_ = l.bind() // may fail until the user logs in again
		}
		l.mu.Unlock()
	}
}

func (l *socketListener) current() *net.UnixListener {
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
