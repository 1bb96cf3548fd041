package sockopt

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// Options of winsock2.h that package windows lacks.
const (
	soExclusiveAddrUse = ^windows.SO_REUSEADDR
	soError            = 0x1007
)

// listen sets SO_EXCLUSIVEADDRUSE. Without it, Windows lets another program bind the port, and receive its connections.
//
// Windows refuses that option while connections of an earlier listener are still open or closing. A daemon must be able
// to restart at once, so it then listens without the option. A port that has a listener is refused either way.
func listen(ctx context.Context, config net.ListenConfig, network, address string) (net.Listener, error) {
	exclusive := config
	exclusive.Control = func(_, _ string, raw syscall.RawConn) (err error) {
		closed := raw.Control(func(fd uintptr) {
			err = windows.SetsockoptInt(windows.Handle(fd), windows.SOL_SOCKET, soExclusiveAddrUse, 1)
		})
		return cmp.Or(closed, os.NewSyscallError("setsockopt", err))
	}
	ln, err := exclusive.Listen(ctx, network, address)
	if errors.Is(err, windows.WSAEADDRINUSE) {
		return config.Listen(ctx, network, address)
	}
	return ln, err
}

func sharePort(fd uintptr) {
	windows.SetsockoptInt(windows.Handle(fd), windows.SOL_SOCKET, windows.SO_REUSEADDR, 1)
}

func pendingError(fd uintptr) int {
	code, _ := windows.GetsockoptInt(windows.Handle(fd), windows.SOL_SOCKET, soError)
	return code
}
