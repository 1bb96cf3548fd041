package portfile

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
)

// The client sends a nonce. The server answers with its own nonce and its proof, and the client with its proof.

const nonceSize = 16

// The roles are part of a proof, so that one side's proof is useless as the other's.
const (
	server = "server"
	client = "client"
)

var errNoProof = errors.New("the other side of the connection does not know the control socket's token")

// nonces are the client's nonce, followed by the server's.
type nonces [2 * nonceSize]byte

func (n *nonces) proof(token []byte, role string) []byte {
	mac := hmac.New(sha256.New, token)
	mac.Write([]byte(role))
	mac.Write(n[:])
	return mac.Sum(nil)
}

// verify reads the proof of a role.
func (n *nonces) verify(r io.Reader, token []byte, role string) error {
	var got [sha256.Size]byte
	if _, err := io.ReadFull(r, got[:]); err != nil {
		return err
	}
	if !hmac.Equal(got[:], n.proof(token, role)) {
		return errNoProof
	}
	return nil
}

func greetServer(conn io.ReadWriter, token []byte) error {
	var n nonces
	rand.Read(n[:nonceSize]) // never fails
	if _, err := conn.Write(n[:nonceSize]); err != nil {
		return err
	}
	if _, err := io.ReadFull(conn, n[nonceSize:]); err != nil {
		return err
	}
	if err := n.verify(conn, token, server); err != nil {
		return err
	}
	_, err := conn.Write(n.proof(token, client))
	return err
}

func greetClient(conn io.ReadWriter, token []byte) error {
	var n nonces
	if _, err := io.ReadFull(conn, n[:nonceSize]); err != nil {
		return err
	}
	rand.Read(n[nonceSize:])
	if _, err := conn.Write(slices.Concat(n[nonceSize:], n.proof(token, server))); err != nil {
		return err
	}
	return n.verify(conn, token, client)
}

// A serverConn passes no data until its client is authenticated. Accept does not wait for that, because a silent client
// would hold up all others.
type serverConn struct {
	net.Conn
	authenticate func() error
}

func newServerConn(conn net.Conn, token []byte) *serverConn {
	return &serverConn{conn, sync.OnceValue(func() error { return greetClient(conn, token) })}
}

// NetConn returns the wrapped connection.
func (c *serverConn) NetConn() net.Conn { return c.Conn }

func (c *serverConn) Read(p []byte) (int, error) {
	if err := c.authenticate(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c *serverConn) Write(p []byte) (int, error) {
	if err := c.authenticate(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}
