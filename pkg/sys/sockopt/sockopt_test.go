package sockopt

import (
	"net"
	"syscall"
	"testing"

	"resonate/pkg/sys/errkind"
)

func listening(t *testing.T, address string) net.Listener {
	t.Helper()
	ln, err := Listen(net.ListenConfig{}, "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln
}

func TestAListenersPortCannotBeTaken(t *testing.T) {
	address := listening(t, "127.0.0.1:0").Addr().String()
	for _, config := range []net.ListenConfig{{}, {Control: SharePort}} {
		second, err := config.Listen(t.Context(), "tcp", address)
		if err == nil {
			second.Close()
		}
		if !errkind.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a second listener: %v", err)
		}
	}
	if _, err := Listen(net.ListenConfig{}, "tcp", address); !errkind.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a second Listen: %v", err)
	}
}

func TestTwoConnectionsShareAPort(t *testing.T) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, Control: SharePort}
	for range 2 {
		conn, err := dialer.Dial("tcp", listening(t, "127.0.0.1:0").Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if Failed(conn.(syscall.Conn)) {
			t.Error("a new connection has failed")
		}
		dialer.LocalAddr = conn.LocalAddr()
	}
}
