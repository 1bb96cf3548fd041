//go:build unix

package sockopt

import (
	"context"
	"net"

	"golang.org/x/sys/unix"
)

func listen(ctx context.Context, config net.ListenConfig, network, address string) (net.Listener, error) {
	return config.Listen(ctx, network, address)
}

func sharePort(fd uintptr) {
	unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
}

func pendingError(fd uintptr) int {
	code, _ := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR)
	return code
}
