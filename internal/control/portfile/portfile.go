// Package portfile takes the place of a Unix socket on Windows. A listener has a TCP port on loopback, and a private
// file with the port and a random token. It holds a lock on the file, which shows that it is alive.
//
// Every user of the machine can connect to the port, or take it after the listener has died. So both sides prove that
// they know the token before any data is sent, without revealing it. docs/formats.md has the details.
package portfile

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/private"
	"resonate/pkg/sys/errkind"
	"resonate/pkg/sys/sockopt"
)

const (
	fileFormat  = "resonate-socket 1 %d %x\n"
	maxFileSize = 256
	tokenSize   = 32
)

// errNotSocket means that Listen has not written the file.
var errNotSocket = errors.New("the file is not a control socket")

// An address is the content of the file.
type address struct {
	port  uint16
	token []byte
}

func (a address) encode() string { return fmt.Sprintf(fileFormat, a.port, a.token) }

func parse(text string) (a address, err error) {
	if _, err := fmt.Sscanf(text, fileFormat, &a.port, &a.token); err != nil || len(a.token) != tokenSize || a.encode() != text {
		return address{}, errNotSocket
	}
	return a, nil
}

func onLoopback(port uint16) string {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port).String()
}

// Listen creates the file at path, which must not exist. The file may be renamed or removed while the listener is
// open; Close leaves it. A connection authenticates its client in its first Read or Write, under their deadlines.
func Listen(path string) (net.Listener, error) {
	ln, err := sockopt.Listen(net.ListenConfig{}, "tcp4", onLoopback(0))
	if err != nil {
		return nil, err
	}
	a := address{uint16(ln.Addr().(*net.TCPAddr).Port), make([]byte, tokenSize)}
	rand.Read(a.token) // never fails
	f, err := private.Create(path)
	if err != nil {
		ln.Close()
		return nil, err
	}
	l := &listener{ln, f, a.token}
	if err = flock.Try(f); err == nil {
		_, err = f.WriteString(a.encode())
	}
	if err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

type listener struct {
	net.Listener
	file  *os.File // locked
	token []byte
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newServerConn(conn, l.token), nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.file.Close() // first, so that a client whose connection is reset finds out why
	return l.Listener.Close()
}

// open waits briefly after a denial, which Windows reports for a removed file until its last handle is closed.
func open(path string) (*os.File, error) {
	for tries := 20; ; tries-- {
		f, err := durable.OpenFile(path, os.O_RDONLY, 0)
		if tries == 0 || !errors.Is(err, os.ErrPermission) {
			return f, err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// find reads the file of a live listener. As for a Unix socket, the error is ECONNREFUSED if there is none.
func find(path string) (address, error) {
	f, err := open(path)
	if err != nil {
		return address{}, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileSize))
	if err != nil {
		return address{}, err
	}
	switch err := flock.Try(f); {
	case err == nil: // whatever the file has: after a power loss, it may be empty
		return address{}, syscall.ECONNREFUSED
	case !errors.Is(err, flock.ErrLocked):
		return address{}, err
	}
	return parse(string(text))
}

// Dial connects to the listener whose file is at path, and waits until that has accepted the connection and reads. The
// error is fs.ErrNotExist or of the kind ECONNREFUSED if nobody listens.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	a, err := find(path)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp4", onLoopback(a.port))
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	err = greetServer(conn, a.token)
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		conn.Close()
		if _, gone := find(path); errkind.Is(gone, syscall.ENOENT, syscall.ECONNREFUSED) {
			return nil, gone
		}
		return nil, err
	}
	return conn, nil
}
