package control

import (
	"context"
	"net"
	"os"

	"resonate/internal/control/portfile"
)

// socketType is the type of the file that listenSocket creates: a regular file.
const socketType os.FileMode = 0

// listenSocket creates a socket that only this user can connect to. Closing the listener leaves its file.
func listenSocket(path string) (net.Listener, error) { return portfile.Listen(path) }

func connectSocket(ctx context.Context, path string) (net.Conn, error) {
	return portfile.Dial(ctx, path)
}
