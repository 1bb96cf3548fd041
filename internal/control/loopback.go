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

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
	"resonate/pkg/sys/sockopt"
)

// maxConnections limits the connections of scripts, including idle ones.
const maxConnections = 512

// CheckLoopback returns an error unless the host in HOST:PORT is a loopback address or localhost, which means
// 127.0.0.1. It does not resolve names.
func CheckLoopback(address string) error {
	_, err := loopback(address)
	return err
}

// loopback returns the address to listen on.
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

// ListenLoopback listens at an address that CheckLoopback accepts. It closes connections beyond maxConnections.
func ListenLoopback(address string) (net.Listener, error) {
	at, err := loopback(address)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP clients at %s: %w", address, err)
	}
	ln, err := sockopt.Listen(net.ListenConfig{}, "tcp", at)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP clients: %w", err)
	}
	return &bounded{Listener: ln, most: maxConnections}, nil
}

// OwnHost reports whether a Host header names a loopback address. It ignores the port, which a tunnel may change.
func OwnHost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return host == "localhost" || err == nil && ip.IsLoopback()
}

const tokenBytes = 32 // enough to be unguessable

// RESTToken returns the token for scripts, and creates its file if necessary. It refuses a file that others can read.
func RESTToken(file string) (string, error) {
	st, err := os.Stat(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return makeToken(file)
	case err != nil:
		return "", fmt.Errorf("read the token for scripts: %w", err)
	case !st.Mode().IsRegular() || private.Ensure(file, st.Mode(), private.NoAccess) != nil:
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

// makeToken writes a new token atomically.
func makeToken(file string) (string, error) {
	secret := make([]byte, tokenBytes)
	rand.Read(secret) // never fails (crypto/rand)
	token := base64.RawURLEncoding.EncodeToString(secret)
	if err := durable.ReplaceFile(file, []byte(token+"\n")); err != nil {
		return "", fmt.Errorf("create the token for scripts: %w", err)
	}
	return token, nil
}

// bounded is a listener that closes connections beyond a limit.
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

// A boundedConn counts towards the limit until it is closed.
type boundedConn struct {
	net.Conn
	open   *atomic.Int32
	closed atomic.Bool
}

// NetConn returns the wrapped connection.
func (c *boundedConn) NetConn() net.Conn { return c.Conn }

func (c *boundedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}
