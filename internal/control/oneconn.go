package control

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"time"
)

// oneConnection sends a client's calls in order over a single connection. The node relies on that, and http.Transport
// may open another one on a busy machine.
type oneConnection struct {
	socket string

	conn    net.Conn // nil until the first call
	answers *bufio.Reader
}

// RoundTrip implements [http.RoundTripper].
func (c *oneConnection) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	if c.conn == nil {
		conn, err := DialSocket(ctx, c.socket)
		if err != nil {
			return nil, err
		}
		c.conn, c.answers = conn, bufio.NewReader(conn)
	}
	cut := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(cut)
		_ = c.conn.SetDeadline(time.Unix(1, 0))
	})
	resp, err := c.exchange(req)
	if !stop() {
		<-cut
		_ = c.conn.SetDeadline(time.Time{}) // for the next call
		if err != nil {
			err = ctx.Err()
		}
	}
	return resp, err
}

// exchange sends a request, and reads all of its answer.
func (c *oneConnection) exchange(req *http.Request) (*http.Response, error) {
	if err := req.Write(c.conn); err != nil {
		return nil, err
	}
	resp, err := http.ReadResponse(c.answers, req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// CloseIdleConnections closes the connection, for [http.Client].
func (c *oneConnection) CloseIdleConnections() {
	if c.conn != nil {
		c.conn.Close()
	}
}
