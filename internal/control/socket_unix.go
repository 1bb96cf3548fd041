//go:build unix

package control

import (
	"context"
	"errors"
	"net"
	"os"
)

// maxSocketPath is the longest path that every unix takes for a socket: sun_path has 104 bytes on the BSDs
// and macOS, 108 on Linux, with the final NUL (unix(4), unix(7)).
const maxSocketPath = 103

// errTooLong means that the path does not fit into a socket address.
var errTooLong = errors.New("path is too long for a unix socket")

// socketType is the type of the file that listenSocket creates.
const socketType = os.ModeSocket

// listenSocket creates a socket that only this user can connect to. Closing the listener leaves its file.
func listenSocket(path string) (net.Listener, error) {
	near, release, err := reach(path)
	if err != nil {
		return nil, err
	}
	defer release()
	ln, err := net.ListenUnix("unix", &net.UnixAddr{Name: near, Net: "unix"})
	if err != nil {
		return nil, err
	}
	ln.SetUnlinkOnClose(false)
	if err := os.Chmod(path, 0o600); err != nil {
		ln.Close()
		return nil, err
	}
	return ln, nil
}

func connectSocket(ctx context.Context, path string) (net.Conn, error) {
	near, release, err := reach(path)
	if err != nil {
		return nil, err
	}
	defer release()
	return new(net.Dialer).DialContext(ctx, "unix", near)
}
