//go:build unix

package sessionbus

import (
	"bufio"
	"encoding/binary"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"
)

// A notification arrives at the desktop as text, whether or not that interprets markup.
func TestNotify(t *testing.T) {
	for capability, want := range map[string]string{"body": "Close <b>R&D</b>.", "body-markup": "Close &lt;b&gt;R&amp;D&lt;/b&gt;."} {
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
			serveBus(conn, capability, notified)
		}()
		bus, err := Dial(t.Context(), "unix:path="+ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer bus.Close()
		if _, err := bus.Notify(t.Context(), Notification{Title: "R&D", Text: "Close <b>R&D</b>."}); err != nil {
			t.Fatal(err)
		}
		if body := <-notified; len(body) != 8 || body[0] != "resonate" || body[3] != "R&D" || body[4] != want {
			t.Errorf("a desktop with %s got %q, want the text %q", capability, body, want)
		}
	}
}

// serveBus lets one client in, as the D-Bus Specification has it, and is the desktop, too.
func serveBus(conn net.Conn, capability string, notified chan<- []any) {
	in := bufio.NewReader(conn)
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		switch line = strings.Trim(line, "\x00\r\n"); {
		case line == "BEGIN":
			serveCalls(conn, in, capability, notified)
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

func serveCalls(conn net.Conn, in *bufio.Reader, capability string, notified chan<- []any) {
	for {
		call, err := dbus.DecodeMessage(in)
		if err != nil {
			return
		}
		reply := dbus.Message{Type: dbus.TypeMethodReply, Headers: map[dbus.HeaderField]dbus.Variant{
			dbus.FieldReplySerial: dbus.MakeVariant(call.Serial()), dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf("")),
		}, Body: []any{":1.1"}}
		switch call.Headers[dbus.FieldMember].Value() {
		case "GetCapabilities":
			reply.Headers[dbus.FieldSignature], reply.Body = dbus.MakeVariant(dbus.SignatureOf([]string{})), []any{[]string{capability}}
		case "Notify":
			notified <- call.Body
			reply.Headers[dbus.FieldSignature], reply.Body = dbus.MakeVariant(dbus.SignatureOf(uint32(0))), []any{uint32(1)}
		}
		if reply.EncodeTo(conn, binary.LittleEndian) != nil {
			return
		}
	}
}
