//go:build unix

package sessionbus

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"
)

// startDesktop returns the address of a bus for one client, and the calls that show or close a notification.
func startDesktop(t *testing.T, capability string) (address string, calls <-chan []any) {
	ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "bus"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	notified := make(chan []any, 8)
	go func() {
		defer close(notified)
		conn, err := ln.Accept()
		if ln.Close(); err != nil {
			return
		}
		defer conn.Close()
		serveBus(conn, capability, notified)
	}()
	return "unix:path=" + ln.Addr().String(), notified
}

// notify shows a notification, with a context that ends afterwards.
func notify(t *testing.T, l *Link, address string, n Notification) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	t.Cleanup(l.Close)
	bus, err := l.Bus(ctx, address)
	if err == nil {
		_, err = bus.Notify(ctx, n)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A notification arrives at the desktop as text, whether or not that interprets markup.
func TestNotify(t *testing.T) {
	for capability, want := range map[string]string{"body": "Close <b>R&D</b>.", "body-markup": "Close &lt;b&gt;R&amp;D&lt;/b&gt;."} {
		address, calls := startDesktop(t, capability)
		notify(t, new(Link), address, Notification{Title: "R&D", Text: "Close <b>R&D</b>."})
		if body := <-calls; len(body) != 8 || body[0] != "resonate" || body[3] != "R&D" || body[4] != want {
			t.Errorf("a desktop with %s got %q, want the text %q", capability, body, want)
		}
	}
}

// The second notification comes over the connection of the first, and is a new one for the desktop.
func TestReplacement(t *testing.T) {
	address, calls := startDesktop(t, "body")
	var l Link
	notify(t, &l, address, Notification{Title: "first"})
	<-calls
	notify(t, &l, address, Notification{Title: "second", Replaces: 1})
	if closed := <-calls; len(closed) != 1 || closed[0] != uint32(1) {
		t.Fatalf("got %v, want the first notification closed", closed)
	}
	if body := <-calls; body[1] != uint32(0) || body[6].(map[string]dbus.Variant)["desktop-entry"].Value() != "resonate" {
		t.Errorf("got %v, want a new notification that names its desktop entry", body)
	}
}

func TestLinkConnectsAgain(t *testing.T) {
	var l Link
	for range 2 {
		address, _ := startDesktop(t, "body")
		notify(t, &l, address, Notification{})
		l.bus.Close() // as at a logout
	}
}

func TestClickHasItsOwnToken(t *testing.T) {
	b := &Bus{signals: make(chan *dbus.Signal, 8)}
	signal := func(name string, id uint32, text string) {
		b.signals <- &dbus.Signal{Name: notifications + "." + name, Body: []any{id, text}}
	}
	signal("ActivationToken", 1, "one")
	signal("ActionInvoked", 1, "default")
	signal("ActionInvoked", 1, "default")
	signal("ActivationToken", 2, "two")
	signal("ActionInvoked", 3, "default")
	close(b.signals)
	var got []Ending
	b.Listen(func(e Ending) { got = append(got, e) })
	if want := []Ending{{1, true, "one"}, {1, true, ""}, {3, true, ""}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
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
		case "Notify", "CloseNotification":
			notified <- call.Body
			reply.Headers[dbus.FieldSignature], reply.Body = dbus.MakeVariant(dbus.SignatureOf(uint32(0))), []any{uint32(1)}
		}
		if reply.EncodeTo(conn, binary.LittleEndian) != nil {
			return
		}
	}
}
