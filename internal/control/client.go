package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"

	"resonate/pkg/sys/errkind"
)

// maxIdle is how many idle connections are kept. With fewer, a client with many concurrent calls would keep dialling.
const maxIdle = 64

// errNoCall means that the daemon does not know the call, usually because it has not been restarted since an upgrade.
var errNoCall = errors.New("the daemon does not support this request: restart it")

// Client calls a daemon through its socket. It is safe for concurrent use.
type Client struct {
	socket string
	http   http.Client
}

// Dial returns a client of the daemon that answers at the socket, or ErrNoDaemon. Close it after use.
func Dial(ctx context.Context, socket string) (*Client, error) {
	conn, err := DialSocket(ctx, socket)
	if err != nil {
		return nil, err
	}
	conn.Close()
	c := &Client{socket: socket}
	c.http.Transport = &http.Transport{
		DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return DialSocket(ctx, socket) },
		MaxIdleConnsPerHost: maxIdle,
	}
	return c, nil
}

// Close closes the client's connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// RoundTrip sends a request to the daemon, whatever host it names.
func (c *Client) RoundTrip(r *http.Request) (*http.Response, error) {
	return c.http.Transport.RoundTrip(r)
}

// copyFrom makes a call, and copies the response body to w.
func (c *Client) copyFrom(ctx context.Context, route string, f *form, w io.Writer) error {
	resp, err := c.send(ctx, route, f)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(w, resp.Body); err != nil {
		return c.transportError(err)
	}
	return nil
}

// decode reads a response into out, and closes it.
func (c *Client) decode(resp *http.Response, out any) error {
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		return c.transportError(err)
	}
	_, _ = io.Copy(io.Discard, resp.Body) // otherwise the connection is not reused
	return nil
}

// send sends one request with a form, which may be nil, and returns a successful response. The caller closes its body.
func (c *Client) send(ctx context.Context, route string, f *form) (*http.Response, error) {
	encoded := ""
	if f != nil {
		encoded = f.Encode()
	}
	if strings.HasPrefix(route, http.MethodGet) {
		route, encoded = route+"?"+encoded, ""
	}
	return c.do(ctx, route, "application/x-www-form-urlencoded", strings.NewReader(encoded))
}

// do is send with a body of the given content type.
func (c *Client) do(ctx context.Context, route, contentType string, body io.Reader) (*http.Response, error) {
	method, target, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(ctx, method, "http://resonate"+target, body)
	if err != nil {
		return nil, fmt.Errorf("create request: %w", err)
	}
	req.Header.Set("Content-Type", contentType)
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.transportError(err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	var f failure
	if err := json.NewDecoder(resp.Body).Decode(&f); err != nil {
		if resp.StatusCode == http.StatusNotFound {
			return nil, fmt.Errorf("%s: %w", req.URL.Path, errNoCall)
		}
		return nil, fmt.Errorf("ask the daemon: unexpected answer %s to %s", resp.Status, req.URL.Path)
	}
	return nil, decodeError(f)
}

// transportError describes an error of the connection to the daemon.
func (c *Client) transportError(err error) error {
	if ue, ok := errors.AsType[*url.Error](err); ok { // its text repeats the made-up URL
		err = ue.Err
	}
	switch {
	case errors.Is(err, ErrNoDaemon):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("ask the daemon: %w", ErrTimeout)
	}
	return fmt.Errorf("ask the daemon at %s: %w", c.socket, err)
}

// DialSocket opens one connection to a control socket, for HTTP. The error is ErrNoDaemon if nobody listens.
func DialSocket(ctx context.Context, socket string) (net.Conn, error) {
	conn, err := connectSocket(ctx, socket)
	if err != nil {
		return nil, absent(socket, err)
	}
	return conn, nil
}

// absent converts the errors that mean that no daemon listens to ErrNoDaemon.
func absent(socket string, err error) error {
	if errors.Is(err, fs.ErrNotExist) || errkind.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("%w at %s", ErrNoDaemon, socket)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		err = ErrTimeout
	}
	return fmt.Errorf("reach the daemon at %s: %w", socket, err)
}
