package errkind

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// errorsOfAConnection returns the errors of a dial that is refused, and of a write after a reset.
func errorsOfAConnection(t *testing.T, ln net.Listener) (refused, reset error) {
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	remote, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_, refused = net.Dial("tcp", conn.LocalAddr().String()) // the port is ours, and does not listen
	remote.(*net.TCPConn).SetLinger(0)
	remote.Close()
	// Wine may report a reset that arrives during a read as the end of the stream. A write has no such result.
	conn.SetWriteDeadline(time.Now().Add(time.Minute))
	for reset == nil {
		_, reset = conn.Write([]byte{0})
	}
	return refused, reset
}

func TestErrorsOfTheSystemMatchTheirUnixNames(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, inUse := net.Listen("tcp", ln.Addr().String())

	refused, reset := errorsOfAConnection(t, ln)

	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "sub"), 0o700); err != nil {
		t.Fatal(err)
	}
	for kind, err := range map[syscall.Errno]error{
		syscall.EADDRINUSE:   inUse,
		syscall.ECONNREFUSED: refused,
		syscall.ECONNRESET:   reset,
		syscall.ENOTEMPTY:    os.Remove(dir),
		syscall.EEXIST:       os.Mkdir(dir, 0o700),
		syscall.ENOSPC:       fmt.Errorf("write: %w", syscall.ENOSPC),
	} {
		if !Is(err, syscall.EXDEV, kind) || !Mentions(fmt.Sprint(err), kind) {
			t.Errorf("%v is not of the kind %q", err, kind)
		}
		if Is(err, syscall.EXDEV) || Is(nil, kind) {
			t.Errorf("%v matches too much", err)
		}
	}
}
