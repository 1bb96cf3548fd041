//go:build unix

package desktop

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"
)

func TestNews(t *testing.T) {
	for _, test := range []struct {
		name        string
		before, now state
		want        []string
	}{
		{"nothing", state{}, state{}, nil},
		{"a conflict", state{}, state{conflicts: 1}, []string{"a file was changed on two machines at once"}},
		{"two more", state{conflicts: 1}, state{conflicts: 3}, []string{"2 files were changed on two machines at once"}},
		{"one is solved", state{conflicts: 3}, state{conflicts: 2}, nil},
		{"a burst", state{}, state{held: 200}, []string{"changes need approval"}},
		{"it grows", state{held: 200}, state{held: 300}, nil},
		{"a full disk", state{}, state{full: true}, []string{"the disk is full"}},
		{"still", state{full: true}, state{full: true}, nil},
		{"all at once", state{}, state{1, 1, true}, []string{"a file was changed on two machines at once", "changes need approval", "the disk is full"}},
	} {
		var got []string
		for _, n := range news(test.before, test.now) {
			got = append(got, n.title)
		}
		if !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: told %q, want %q", test.name, got, test.want)
		}
	}
}

// A notification arrives at the desktop, over a bus that serves one connection.
func TestTell(t *testing.T) {
	ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "bus"))
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	notified := make(chan []any, 1)
	go func() {
		defer close(notified)
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		serveBus(conn, notified)
	}()
	if err := notify(context.Background(), "unix:path="+ln.Addr().String(), "shared: changes need approval", "Look."); err != nil {
		t.Fatal(err)
	}
	body := <-notified
	if len(body) != 8 || body[0] != "resonate" || body[3] != "shared: changes need approval" || body[4] != "Look." {
		t.Errorf("the desktop got %q", body)
	}
}

// serveBus lets one client in, as the D-Bus Specification has it, and is the desktop, too.
func serveBus(conn net.Conn, notified chan<- []any) {
	in := bufio.NewReader(conn)
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		switch line = strings.Trim(line, "\x00\r\n"); {
		case line == "BEGIN":
			serveCalls(conn, in, notified)
			return
		case line == "AUTH":
			_, _ = conn.Write([]byte("REJECTED EXTERNAL\r\n"))
		case strings.HasPrefix(line, "AUTH "), strings.HasPrefix(line, "DATA"):
			_, _ = conn.Write([]byte("OK 0123456789abcdef0123456789abcdef\r\n"))
		default:
			_, _ = conn.Write([]byte("ERROR\r\n"))
		}
	}
}

func serveCalls(conn net.Conn, in *bufio.Reader, notified chan<- []any) {
	for {
		call, err := dbus.DecodeMessage(in)
		if err != nil {
			return
		}
		reply := dbus.Message{Type: dbus.TypeMethodReply, Headers: map[dbus.HeaderField]dbus.Variant{
			dbus.FieldReplySerial: dbus.MakeVariant(call.Serial()), dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf("")),
		}, Body: []any{":1.1"}}
		if call.Headers[dbus.FieldMember].Value() == "Notify" {
			notified <- call.Body
			reply.Headers[dbus.FieldSignature], reply.Body = dbus.MakeVariant(dbus.SignatureOf(uint32(0))), []any{uint32(1)}
		}
		if reply.EncodeTo(conn, binary.LittleEndian) != nil {
			return
		}
	}
}
