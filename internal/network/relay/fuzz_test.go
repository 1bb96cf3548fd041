package relay

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"resonate/syncproto/sshconn"
)

func FuzzParseAddress(f *testing.F) {
	for _, hostPort := range []string{"example.net:7300", "[::1]:1", "a b:1", "a:0", "a\n:1", ":1", "a"} {
		f.Add(Address{HostPort: hostPort}.Text())
	}
	f.Add("relay://@/")
	f.Fuzz(func(t *testing.T, text string) {
		a, err := ParseAddress(text)
		if err != nil {
			return
		}
		if again, err := ParseAddress(a.Text()); err != nil || again != a {
			t.Errorf("%q becomes %q: %v", text, a.Text(), err)
		}
		if name := a.String(); printable(name) != name[:min(len(name), maxReasonSize)] || strings.Contains(name, " ") || len(name) > 255 {
			t.Errorf("%q cannot be announced", name)
		}
	})
}

// scripted is a connection that reads given bytes, and discards what is written.
type scripted struct {
	net.Conn
	in io.Reader
}

func (c scripted) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c scripted) Write(p []byte) (int, error) { return len(p), nil }

// FuzzServer sends bytes as a stranger, and as the request of a waiting node. Nothing may remain of either.
func FuzzServer(f *testing.F) {
	keys := must(LoadKeys(f.TempDir()))
	f.Add([]byte(pairMagic + "0123456789abcdef"))
	f.Add([]byte("SSH-2.0-x\r\n\x00\x00\x00\x0c\x0a\x14\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add(make([]byte, len(Prefix{})))
	f.Add([]byte("SS"))
	f.Fuzz(func(t *testing.T, data []byte) {
		s := NewServer(keys, DefaultLimits, quiet)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		pipe, _ := net.Pipe()
		s.serve(ctx, scripted{pipe, bytes.NewReader(data)})
		if !s.hasMetric("refused_connections_total 1") || len(s.waiting) > 0 {
			t.Error("the stranger was not refused")
		}
		w := &waiter{}
		s.register(w)
		s.answer(ctx, w, &ssh.Request{Type: callRequest, Payload: data})
		cancel()
		if s.wg.Wait(); s.pairs+len(s.tickets)+len(s.usage) > 0 {
			t.Error("a call has left state behind")
		}
	})
}

// FuzzMessages reads what a node gets from the relay and from a caller.
func FuzzMessages(f *testing.F) {
	f.Add(callRequestMsg{ticket{1}, sshconn.NodeID{2}}.bytes())
	f.Add(offer{addr: netip.MustParseAddrPort("192.0.2.1:7")}.bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, ok := parseRing(data); ok && !bytes.HasPrefix(data, r.bytes()) {
			t.Errorf("ring %x becomes %x", data, r.bytes())
		}
		if o, err := readOffer(bytes.NewReader(data)); err == nil && !bytes.HasPrefix(data, o.bytes()) {
			t.Errorf("offer %x becomes %x", data, o.bytes())
		}
	})
}
