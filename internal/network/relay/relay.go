// Package relay connects nodes that cannot dial each other, such as two machines behind NAT.
//
// A Server runs on a host that both can reach. Each node's Client waits there, on one SSH connection that is
// authenticated with the node's key and the relay's secret. When a node calls another, the server gives both a ticket.
// Each presents it on a new TCP connection, and the server joins the two into a pair. The nodes then try to punch a
// direct connection through their routers, and use the pair if that fails. Either way they run their own SSH over it,
// so the server sees only ciphertext.
//
// docs/dev/protocol.md describes the messages.
package relay

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/syncproto/sshconn"
)

// The waiting connection.
const (
	softwareVersion  = "SSH-2.0-resonate-relay"
	waitUser         = "wait"
	callRequest      = "call@resonate" // to the relay: a Prefix. The reply has a ticket, or the reason for a refusal
	ringRequest      = "ring@resonate" // to the called node: a ticket and the caller's ID
	keepaliveRequest = "keepalive@resonate"
)

// A connection of a pair begins with pairMagic and a ticket, instead of SSH's version line.
const pairMagic = "RLY1"

const (
	handshakeTime = 10 * time.Second // for authentication, or for presenting a ticket
	ticketTime    = 10 * time.Second // until an unclaimed ticket expires
	keepalive     = 15 * time.Second // interval on the waiting connection
)

// A Prefix is the start of a node's ID, as an invitation code has it. The caller checks the whole key afterwards.
type Prefix = [10]byte

func prefixOf(id sshconn.NodeID) Prefix { return Prefix(id[:]) }

// A ticket admits one connection to a pair. The two sides get different ones.
type ticket [16]byte

// callRequestMsg announces a call.
type callRequestMsg struct {
	ticket ticket
	caller sshconn.NodeID
}

func (r callRequestMsg) bytes() []byte { return append(r.ticket[:], r.caller[:]...) }

// parseRing ignores bytes that a later version may append.
func parseRing(data []byte) (r callRequestMsg, ok bool) {
	if len(data) < len(r.ticket)+len(r.caller) {
		return r, false
	}
	return callRequestMsg{ticket(data), sshconn.NodeID(data[len(r.ticket):])}, true
}

// opening is the start of a connection to the relay.
type opening struct {
	ssh    []byte // the bytes that were read of an SSH connection; nil if the connection has a ticket
	ticket ticket
}

var errNotRelayProtocol = errors.New("neither SSH nor a ticket")

// readOpening reads at most 20 bytes.
func readOpening(r io.Reader) (o opening, err error) {
	magic := make([]byte, len(pairMagic))
	if _, err := io.ReadFull(r, magic); err != nil {
		return o, err
	}
	switch string(magic) {
	case "SSH-":
		return opening{ssh: magic}, nil
	case pairMagic:
		_, err = io.ReadFull(r, o.ticket[:])
		return o, err
	}
	return o, errNotRelayProtocol
}

// addrSize is the size of an encoded address: 16 bytes of IPv6 or mapped IPv4, and the port.
const addrSize = 18

func appendAddr(b []byte, a netip.AddrPort) []byte {
	ip := a.Addr().As16()
	return append(append(b, ip[:]...), byte(a.Port()>>8), byte(a.Port()))
}

func parseAddr(b [addrSize]byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[:])).Unmap(), uint16(b[16])<<8|uint16(b[17]))
}

// remoteOf returns the address of a TCP connection's other end.
func remoteOf(conn net.Conn) netip.AddrPort {
	tcp, _ := conn.RemoteAddr().(*net.TCPAddr)
	return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
}

// algorithms returns the SSH algorithms of the waiting connection.
func algorithms() ssh.Config {
	return ssh.Config{
		KeyExchanges: []string{ssh.KeyExchangeMLKEM768X25519, ssh.KeyExchangeCurve25519},
		Ciphers:      []string{ssh.CipherAES128GCM, ssh.CipherChaCha20Poly1305},
		MACs:         []string{ssh.HMACSHA256ETM},
	}
}
