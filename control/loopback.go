package control

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"

	"resonate/durable"
)

// maxConnections is how many scripts are connected at a time over a loopback address, waiting ones included.
const maxConnections = 512

// CheckLoopback tells why scripts cannot be served at an address, HOST:PORT; nil if they can. Only this machine may reach it: HOST is
// localhost, which means 127.0.0.1, or an address of the loopback interface. No name is looked up.
func CheckLoopback(address string) error {
	_, err := loopback(address)
	return err
}

// loopback returns the address that the listener is made with.
func loopback(address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", errors.New("want HOST:PORT, such as localhost:7380, or https://ADDRESS:PORT")
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(host); err != nil || !ip.IsLoopback() {
		return "", errors.New("plain HTTP is limited to this machine: want localhost:PORT, 127.0.0.1:PORT or [::1]:PORT; for other machines, use TLS: https://0.0.0.0:PORT")
	}
	return net.JoinHostPort(host, port), nil
}

// ListenLoopback listens for scripts at an address that CheckLoopback accepts. More than some hundred connections at a time are closed.
func ListenLoopback(address string) (net.Listener, error) {
	at, err := loopback(address)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP clients at %s: %w", address, err)
	}
	ln, err := net.Listen("tcp", at)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP clients: %w", err)
	}
	return &bounded{Listener: ln, most: maxConnections}, nil
}

// OwnHost tells whether a Host header names a loopback address. The port does not matter: a tunnel may have another.
func OwnHost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return host == "localhost" || err == nil && ip.IsLoopback()
}

const (
	tokenBytes = 32 // of a secret that cannot be guessed
	tokenMode  = 0o600
)

// RESTToken returns the secret that scripts have to know, and makes the file that keeps it where there is none. A file that others can
// read is refused.
func RESTToken(file string) (string, error) {
	st, err := os.Stat(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return makeToken(file)
	case err != nil:
		return "", fmt.Errorf("read the token for scripts: %w", err)
	case !st.Mode().IsRegular() || st.Mode().Perm()&0o077 != 0:
		return "", fmt.Errorf("read the token for scripts: %s has mode %v, so other users can read it: remove it to get a new token", file, st.Mode())
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read the token for scripts: %w", err)
	}
	token := strings.TrimSpace(string(text))
	if b, err := base64.RawURLEncoding.DecodeString(token); err != nil || len(b) != tokenBytes {
		return "", fmt.Errorf("read the token for scripts: %s does not contain one: remove it to get a new token", file)
	}
	return token, nil
}

// makeToken writes a new secret. Whoever sees the file sees all of it.
func makeToken(file string) (string, error) {
	secret := make([]byte, tokenBytes)
	rand.Read(secret) // never fails (crypto/rand)
	token := base64.RawURLEncoding.EncodeToString(secret)
	if err := durable.ReplaceFile(file, []byte(token+"\n")); err != nil {
		return "", fmt.Errorf("create the token for scripts: %w", err)
	}
	return token, nil
}

// bounded closes connections beyond a number.
type bounded struct {
	net.Listener
	most int32
	open atomic.Int32
}

func (b *bounded) Accept() (net.Conn, error) {
	for {
		conn, err := b.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if b.open.Add(1) <= b.most {
			return &boundedConn{Conn: conn, open: &b.open}, nil
		}
		b.open.Add(-1)
		conn.Close()
	}
}

// boundedConn counts until it is closed.
type boundedConn struct {
	net.Conn
	open   *atomic.Int32
	closed atomic.Bool
}

// NetConn returns what is counted.
func (c *boundedConn) NetConn() net.Conn { return c.Conn }

func (c *boundedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}
