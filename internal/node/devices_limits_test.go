package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
	"resonate/syncproto/sshconn"
)

func TestDeviceLogins(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	h := newHost(t, t.TempDir(), PortOptions{})
	m := newMachine(t, "alone", map[string]string{"f": "alone"}, func(m *testNode) { m.home = h.home })
	m.serveControl()
	plainKey := func() (kind string) {
		ssh.Dial("tcp", h.Addr().String(), &ssh.ClientConfig{HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			kind = key.Type()
			return nil
		}})
		return kind
	}
	before := plainKey()
	p := m.addPhone("phone", false)
	if key, _ := answerAt(t, sshconn.TCP(m.address()), sshconn.Tag{}); key != m.replica.Members().Key() || key == (members.Key{}) {
		t.Error("a node does not see the node's key")
	}
	p.must(p.connectAt(h.Addr().String()), p.put("g", "through the host"))
	m.wantListed("f=alone g=through the host")
	_, wrongName := p.dial(m.address(), "tablet", p.login.Password)
	_, wrongPassword := p.dial(m.address(), "phone", "")
	if wrongName == nil || wrongPassword == nil || wrongName.Error() != wrongPassword.Error() {
		t.Errorf("a wrong name: %v; a wrong password: %v", wrongName, wrongPassword)
	}
	if _, err := (Devices{m.Node}).Take("phone", netip.MustParseAddrPort("192.0.2.1:7373")); err == nil {
		t.Error("the folder serves at an address on which it does not listen")
	}
	if _, err := (Devices{newMachine(t, "hosted", nil, h.hosted).Node}).Add(t.Context(), control.DeviceRequest{Name: "phone"}); err == nil {
		t.Error("two folders have a device of one name")
	}

	p.must(Devices{m.Node}.Remove(t.Context(), "phone"))
	eventually(t, "the connection ends", func() string {
		_, err := p.Stat("f")
		return unless(err != nil, "it is open")
	})
	if got := plainKey(); got != before || got != ssh.KeyAlgoED25519 {
		t.Errorf("without a device the port has a key of type %s, and had %s", got, before)
	}
}

// TestDeviceLimits uses all sessions and files that a device may have, and asks for downloads that it never reads.
func TestDeviceLimits(t *testing.T) {
	level.Slow(t)
	if level.RanAlone(t) {
		return
	}
	const sessions, files, maxHeap = 32, 64, 96 << 20
	m := newMachine(t, "desktop", map[string]string{"f": strings.Repeat("x", 1<<20)})
	heap := func() int64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return int64(s.HeapAlloc)
	}
	p := m.addPhone("phone", false)
	before := heap()
	for i := 1; i < sessions; i++ {
		c, err := sftp.NewClient(p.conn)
		p.must(err)
		for j := range files {
			f, err := c.Create(fmt.Sprint(i, "-", j))
			p.must(err)
			_, err = f.Write([]byte("x"))
			p.must(err)
		}
		if _, err := c.Open("f"); err == nil || !strings.Contains(err.Error(), "64 open files") {
			t.Fatalf("one file too many: got %v", err)
		}
	}
	if _, err := sftp.NewClient(p.conn); err == nil || !strings.Contains(err.Error(), "32 sessions") {
		t.Errorf("one session too many: got %v", err)
	}
	m.addPhone("tablet", false).get("f")

	requests := slices.Concat(openForReading("f"), bytes.Repeat(packet(5, uint32(2), "1", uint64(0), uint32(1<<20)), 5000))
	stream, client := net.Pipe()
	go m.replica.Devices.Serve(t.Context(), replica.DeviceLogin{Name: "deaf", State: t.TempDir()}, stream)
	go io.CopyN(io.Discard, client, 1<<20)
	client.SetWriteDeadline(time.Now().Add(time.Second))
	if _, err := client.Write(requests); err == nil {
		t.Error("a session takes requests without end, although its answers are not read")
	}
	if used := heap() - before; used > maxHeap {
		t.Errorf("the sessions and their clients take %d MiB, want at most %d", used>>20, maxHeap>>20)
	} else {
		t.Logf("the sessions and their clients take %d MiB", used>>20)
	}
}

func TestDeviceBandwidth(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const rate, size = 1 << 20, 1 << 19
	m := newMachine(t, "desktop", nil, tuned(func(o *Options) { o.MaxSend, o.MaxRecv = rate, rate }))
	p := m.addPhone("phone", false)
	for _, transfer := range []func(){func() { p.must(p.put("f", strings.Repeat("x", size))) }, func() { p.get("f") }} {
		began := time.Now()
		if transfer(); time.Since(began) < 400*time.Millisecond {
			t.Errorf("%d bytes took %v at %d bytes a second", size, time.Since(began), rate)
		}
	}
}

// packet returns an SFTP packet with fields that are strings or numbers.
func packet(kind byte, fields ...any) []byte {
	b := []byte{0, 0, 0, 0, kind}
	for _, f := range fields {
		if text, ok := f.(string); ok {
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(text))), text...)
		} else {
			b, _ = binary.Append(b, binary.BigEndian, f)
		}
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

func openForReading(path string) []byte { return packet(3, uint32(1), path, uint32(1), uint32(0)) }

type recordedStream struct {
	io.Reader
	io.Writer
}

func (recordedStream) Close() error { return nil }

func FuzzDeviceSession(f *testing.F) {
	const id, handle = uint32(1), "1"
	read, shut := packet(5, id, handle, uint64(0), uint32(100)), packet(4, id, handle)
	f.Add(slices.Concat(packet(1, uint32(3)), openForReading("a.key"), read, shut))
	f.Add(slices.Concat(packet(3, id, "f.tmp", uint32(0x1b), uint32(0)), packet(6, id, handle, uint64(1<<63), "x"), read, shut, packet(18, id, "f.tmp", "g")))
	f.Add(slices.Concat(packet(11, id, "/"), packet(12, id, handle), read, packet(9, id, "f", uint32(9), uint64(1<<63)), packet(13, id, "a.key")))
	f.Add(slices.Concat(packet(14, id, "d", uint32(0)), packet(200, id, "posix-rename@openssh.com", "d", "d/e"), packet(15, id, "d\x00")))
	m := newMachine(f, "desktop", map[string]string{".resonateignore": "*.key\n", "a.key": "top secret", "f": "shared"})
	login := replica.DeviceLogin{Name: "phone", State: f.TempDir()}
	f.Fuzz(func(t *testing.T, requests []byte) {
		var answers logBuffer
		m.replica.Devices.Serve(context.Background(), login, recordedStream{bytes.NewReader(requests), &answers})
		secret, _ := os.ReadFile(filepath.Join(m.dir, "a.key"))
		if string(secret) != "top secret" || strings.Contains(answers.String(), "top secret") && !bytes.Contains(requests, secret) {
			t.Errorf("the ignored file has %q, and the answers are %q", secret, answers.String())
		}
	})
}
