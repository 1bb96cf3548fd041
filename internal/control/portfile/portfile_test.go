package portfile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"resonate/pkg/sys/errkind"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func listening(t *testing.T) (net.Listener, string) {
	path := filepath.Join(t.TempDir(), "control.sock")
	ln := must(Listen(path))
	t.Cleanup(func() { ln.Close() })
	return ln, path
}

// echo serves one connection, and returns the error that ended it.
func echo(ln net.Listener) <-chan error {
	ended := make(chan error, 1)
	go func() {
		conn, err := ln.Accept()
		if err == nil {
			_, err = io.Copy(conn, conn)
			conn.Close()
		}
		ended <- err
	}()
	return ended
}

func TestASilentClientHoldsUpNobody(t *testing.T) {
	ln, path := listening(t)
	defer must(net.Dial("tcp", ln.Addr().String())).Close()
	defer must(ln.Accept()).Close()
	ended := echo(ln)
	conn := must(Dial(t.Context(), path))
	defer conn.Close()
	io.WriteString(conn, "hello")
	conn.(*net.TCPConn).CloseWrite()
	if got, err := io.ReadAll(conn); string(got) != "hello" || err != nil || <-ended != nil {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestAClientWithoutTheTokenIsRefused(t *testing.T) {
	ln, _ := listening(t)
	ended := echo(ln)
	conn := must(net.Dial("tcp", ln.Addr().String()))
	defer conn.Close()
	conn.Write(make([]byte, nonceSize))
	var answer [nonceSize + sha256.Size]byte
	must(io.ReadFull(conn, answer[:]))
	conn.Write(answer[nonceSize:]) // the server's own proof
	if err := <-ended; !errors.Is(err, errNoProof) {
		t.Errorf("the server's read: %v", err)
	}
}

func TestAServerWithoutTheTokenGetsNoProof(t *testing.T) {
	ln, path := listening(t)
	ln.(*listener).token = bytes.Repeat([]byte{1}, tokenSize)
	ended := echo(ln)
	if _, err := Dial(t.Context(), path); !errors.Is(err, errNoProof) {
		t.Errorf("Dial: %v", err)
	}
	if err := <-ended; errors.Is(err, errNoProof) {
		t.Error("the client sent its proof")
	}
}

func TestThePortOfADeadListenerIsNotDialled(t *testing.T) {
	ln, path := listening(t)
	ln.(*listener).file.Close() // as if it had died, and a program that never answers had its port
	if _, err := Dial(t.Context(), path); !errkind.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("Dial: %v", err)
	}
	os.Remove(path)
	if _, err := Dial(t.Context(), path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Dial without a file: %v", err)
	}
}

func TestDialEndsWithItsContextOrTheListener(t *testing.T) {
	ln, path := listening(t)
	ctx, cancel := context.WithCancel(t.Context())
	dialled := make(chan error)
	dial := func(ctx context.Context) net.Conn {
		go func() {
			_, err := Dial(ctx, path)
			dialled <- err
		}()
		return must(ln.Accept())
	}
	defer dial(ctx).Close()
	cancel()
	if err := <-dialled; !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled Dial: %v", err)
	}
	conn := dial(t.Context())
	ln.Close()
	conn.Close()
	if err := <-dialled; !errkind.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("Dial while the listener closes: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(address{7373, make([]byte, tokenSize)}.encode())
	f.Add("resonate-socket 1 70000 00\n")
	f.Fuzz(func(t *testing.T, text string) {
		if a, err := parse(text); err == nil && (a.encode() != text || len(a.token) != tokenSize) {
			t.Errorf("parse(%q) = %v", text, a)
		}
	})
}
