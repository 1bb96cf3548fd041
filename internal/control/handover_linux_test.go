package control_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/control/locktest"
)

// A caller is a connection to a daemon on which one request was made, as a program of any kind makes it.
func caller(t *testing.T, socket, path, body, header string) *net.UnixConn {
	t.Helper()
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if _, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %d\r\n\r\n%s", path, header, len(body), body); err != nil {
		t.Fatal(err)
	}
	return conn
}

// answerIsThere returns when the kernel has an answer for conn, which nobody has read yet.
func answerIsThere(t *testing.T, conn syscall.Conn) {
	t.Helper()
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	err = raw.Read(func(fd uintptr) bool {
		_, _, failed = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		return !errors.Is(failed, syscall.EAGAIN)
	})
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
}

// TestLockOfNobody has clients end in the moment in which they are granted a lock.
func TestLockOfNobody(t *testing.T) {
	t.Parallel()
	const ask, form = `{"resource":"x","ttl":3600}`, "resource=name:x&permits=0&ttl=1h&wait=0s"
	const typed, last = "Content-Type: application/x-www-form-urlencoded\r\n", "Connection: close\r\n"
	for _, row := range []struct {
		name, path, body, header string
		reads                    bool // the answer, and ends then
		held                     bool
	}{
		{"a script that is killed", "/lock", ask, "", false, false},
		{"a script that is killed and wanted no further call", "/lock", ask, last, false, false},
		{"a script", "/lock", ask, "", true, true},
		{"a script that wants no further call", "/lock", ask, last, true, true},
		{"a script that can ask again", "/lock", `{"resource":"x","ttl":3600,"request_id":"0123456789abcdef"}`, "", false, true},
		{"a command of before", "/v1/locks/lock", form, typed, true, true},
		{"a command that did not confirm", "/v1/locks/lock", form + "&confirm=true", typed, true, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			table := locktest.New("nas")
			_, socket := socketClient(t, table)
			conn := caller(t, socket, row.path, row.body, row.header)
			answerIsThere(t, conn)
			if row.reads {
				b := make([]byte, 4096)
				if n, err := conn.Read(b); err != nil || !strings.HasPrefix(string(b[:n]), "HTTP/1.1 200") {
					t.Fatalf("got %s, %v", b[:n], err)
				}
			}
			conn.Close()
			wantHeld(t, table, row.held)
		})
	}
	t.Run("a command", func(t *testing.T) {
		t.Parallel()
		table := locktest.New("nas")
		c, _ := socketClient(t, table)
		q := control.LockRequest{Resource: control.Resource{Name: "x"}, TTL: time.Hour}
		full := errors.New("standard output is full")
		if _, err := c.LockFor(t.Context(), q, func(control.Lock) error { return full }); !errors.Is(err, full) {
			t.Errorf("a lock that could not be reported: got %v", err)
		}
		wantHeld(t, table, false)
		for n := range 400 { // answers of any length
			q := control.LockRequest{Resource: control.Resource{Name: fmt.Sprint(n)}, Why: strings.Repeat("w", n), TTL: time.Hour}
			if _, err := c.Lock(t.Context(), q); err != nil {
				t.Fatalf("lock with a reason of %d bytes: %v", n, err)
			}
		}
		wantHeld(t, table, true)
	})
}

// wantHeld waits until nothing is held; or else wants that something stays so.
func wantHeld(t *testing.T, l control.Locker, held bool) {
	t.Helper()
	if held {
		time.Sleep(50 * time.Millisecond) // a moment in which a fault would show
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		list, err := l.Locks(context.Background(), control.Resource{})
		if err != nil {
			t.Fatal(err)
		}
		if (len(list) > 0) == held {
			return
		}
		if held || time.Now().After(end) {
			t.Fatalf("held: %v, want %v: %+v", !held, held, list)
		}
	}
}
