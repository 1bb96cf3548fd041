package control

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
)

// The calls whose connection carries SSH once they are answered.
const (
	routeConnect        = "POST /v1/connect"
	routeConnectOffered = "POST /v1/offers/connect"
)

// A Connection is one that has arrived in another process, and is meant for the daemon's node.
type Connection struct {
	Node   string         // the ID of that node; "": whichever the daemon has
	Local  netip.AddrPort // where it arrived; zero if that was no port
	Remote netip.AddrPort // zero if unknown
}

func (s *server) connect(_ context.Context, query url.Values) (func(net.Conn), error) {
	c, f := Connection{Node: query.Get("node")}, form{Values: query, reading: true}
	f.field("local", &c.Local)
	f.field("remote", &c.Remote)
	if f.err != nil {
		return nil, fmt.Errorf("read address: %w: %w", f.err, ErrBadArgument)
	}
	return s.TakeConnection(c)
}

func (s *server) connectOffered(ctx context.Context, query url.Values) (func(net.Conn), error) {
	return s.CarryConnection(ctx, query.Get("peer"))
}

// upgrade adds a call that takes over its connection, unless prepare fails.
func (s *server) upgrade(route string, prepare func(context.Context, url.Values) (func(net.Conn), error)) {
	s.mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
		serve, err := prepare(r.Context(), r.URL.Query())
		if err != nil {
			s.fail(w, r, err)
			return
		}
		conn, _, err := http.NewResponseController(w).Hijack() // the client sends nothing before the answer
		if err != nil {
			conn, _ = net.Pipe()
			conn.Close() // so that serve releases what it has prepared
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ssh\r\n\r\n") // serve meets the error too
		serve(conn)
	})
}

// Connect returns a connection to the node of the daemon at socket, which takes it for c. ctx limits only the call.
func Connect(ctx context.Context, socket string, c Connection) (net.Conn, error) {
	local, _ := c.Local.MarshalText() // never fails
	remote, _ := c.Remote.MarshalText()
	return upgraded(ctx, socket, routeConnect, url.Values{"node": {c.Node}, "local": {string(local)}, "remote": {string(remote)}})
}

// Connect is the function Connect for this client's daemon.
func (c *Client) Connect(ctx context.Context, conn Connection) (net.Conn, error) {
	return Connect(ctx, c.socket, conn)
}

// ConnectOffered returns a connection that leads, inside the daemon's session with peer, to the folders that this peer
// has offered. See [Cluster.CarryConnection].
func (c *Client) ConnectOffered(ctx context.Context, peer string) (net.Conn, error) {
	return upgraded(ctx, c.socket, routeConnectOffered, url.Values{"peer": {peer}})
}

// upgraded makes a call that takes over its connection, and returns that.
func upgraded(ctx context.Context, socket, route string, query url.Values) (net.Conn, error) {
	conn, err := DialSocket(ctx, socket)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	rest := bufio.NewReader(conn)
	_, err = fmt.Fprintf(conn, "%s?%s HTTP/1.1\r\nHost: resonate\r\nConnection: Upgrade\r\nUpgrade: ssh\r\n\r\n", route, query.Encode())
	if err == nil {
		err = readUpgrade(rest)
	}
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect through the daemon: %w", err)
	}
	return &upgradedConn{conn, rest}, nil
}

func readUpgrade(r *bufio.Reader) error {
	resp, err := http.ReadResponse(r, nil)
	if err != nil || resp.StatusCode == http.StatusSwitchingProtocols {
		return err
	}
	defer resp.Body.Close()
	var f failure
	if json.NewDecoder(resp.Body).Decode(&f) != nil {
		return errNoCall
	}
	return decodeError(f)
}

// An upgradedConn has the bytes that were read with the answer.
type upgradedConn struct {
	net.Conn
	rest *bufio.Reader
}

func (c *upgradedConn) Read(p []byte) (int, error) { return c.rest.Read(p) }

// CloseWrite lets the daemon read io.EOF.
func (c *upgradedConn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return errors.ErrUnsupported
}
