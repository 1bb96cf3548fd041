// Package sockopt has the options of TCP sockets that differ between Unix and Windows.
package sockopt

import (
	"context"
	"net"
	"syscall"
)

// Listen is config.Listen, for a port that no other program can take over while the listener is open.
func Listen(config net.ListenConfig, network, address string) (net.Listener, error) {
	return listen(context.Background(), config, network, address)
}

// SharePort is a net.Dialer's Control. It lets the socket be bound to a port that another outgoing connection has. It
// is not for listeners: on Windows, another program could then take the port. If the system refuses, the bind fails.
func SharePort(_, _ string, raw syscall.RawConn) error { return raw.Control(sharePort) }

// Failed reports whether a connection has an error that no read or write has returned yet, such as a reset.
func Failed(conn syscall.Conn) (failed bool) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { failed = pendingError(fd) != 0 }) // fails if conn is closed
	}
	return failed
}
