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
	"time"

	"resonate/pkg/sys/errkind"
)

// waitGrace is how much longer the client waits than the daemon, so that it gets the daemon's report of what is
// missing.
const waitGrace = time.Second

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

// Status calls [Daemon.Status].
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, routeStatus, nil)
}

// Wait calls [Daemon.Wait].
func (c *Client) Wait(ctx context.Context, path string) error {
	return c.wait(ctx, url.Values{"path": {path}})
}

// WaitMajority calls [Daemon.WaitMajority].
func (c *Client) WaitMajority(ctx context.Context, path string) error {
	return c.wait(ctx, url.Values{"path": {path}, "majority": {"true"}})
}

func (c *Client) wait(ctx context.Context, form url.Values) error {
	ctx, cancel := passDeadline(ctx, form, waitGrace)
	defer cancel()
	return c.call(ctx, http.MethodPost, routeWait, form, nil)
}

// passDeadline leaves the deadline of ctx to the daemon, as "timeout" in the form. It returns a context that lasts for
// grace beyond it, unless ctx is cancelled.
func passDeadline(ctx context.Context, form url.Values, grace time.Duration) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	form.Set("timeout", time.Until(deadline).String())
	later, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline.Add(grace))
	stop := context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			cancel()
		}
	})
	return later, func() {
		stop()
		cancel()
	}
}

// History calls [Daemon.History].
func (c *Client) History(ctx context.Context, path string) ([]HistoryVersion, error) {
	return get[[]HistoryVersion](ctx, c, routeHistory, url.Values{"path": {path}})
}

// Held calls [Daemon.Held].
func (c *Client) Held(ctx context.Context) ([]Held, error) {
	return get[[]Held](ctx, c, routeHeld, nil)
}

// Approve calls [Daemon.Approve].
func (c *Client) Approve(ctx context.Context, paths []string) (int, error) {
	return c.count(ctx, routeApprove, url.Values{"path": paths})
}

// Revert calls [Daemon.Revert].
func (c *Client) Revert(ctx context.Context, paths []string) (int, error) {
	return c.count(ctx, routeRevert, url.Values{"path": paths})
}

// Pause calls [Daemon.Pause].
func (c *Client) Pause(ctx context.Context, length time.Duration) (Paused, error) {
	return post[Paused](ctx, c, routePause, url.Values{"for": {length.String()}})
}

// Resume calls [Daemon.Resume].
func (c *Client) Resume(ctx context.Context) (bool, error) {
	was, err := post[resumed](ctx, c, routeResume, nil)
	return was.Paused, err
}

// Ignored calls [Daemon.Ignored].
func (c *Client) Ignored(ctx context.Context) ([]Pattern, error) {
	return get[[]Pattern](ctx, c, routeIgnored, nil)
}

// Ignore calls [Daemon.Ignore].
func (c *Client) Ignore(ctx context.Context, patterns []string) (int, error) {
	return c.count(ctx, routeIgnore, url.Values{"pattern": patterns})
}

// Unignore calls [Daemon.Unignore].
func (c *Client) Unignore(ctx context.Context, patterns []string) (int, error) {
	return c.count(ctx, routeUnignore, url.Values{"pattern": patterns})
}

// OwnRules calls [Daemon.OwnRules].
func (c *Client) OwnRules(ctx context.Context) ([]string, error) {
	return get[[]string](ctx, c, routeOwnRules, nil)
}

// CommentOwnRules calls [Daemon.CommentOwnRules].
func (c *Client) CommentOwnRules(ctx context.Context, lines []string) error {
	return c.call(ctx, http.MethodPost, routeComments, url.Values{"line": lines}, nil)
}

// get and post make a call whose answer is a T.
func get[T any](ctx context.Context, c *Client, route string, form url.Values) (answer T, err error) {
	err = c.call(ctx, http.MethodGet, route, form, &answer)
	return answer, err
}

func post[T any](ctx context.Context, c *Client, route string, form url.Values) (answer T, err error) {
	err = c.call(ctx, http.MethodPost, route, form, &answer)
	return answer, err
}

// count makes a call whose answer is the number of paths or patterns that it changed.
func (c *Client) count(ctx context.Context, route string, form url.Values) (int, error) {
	n, err := post[counted](ctx, c, route, form)
	return n.Paths, err
}

// call sends one request and reads its answer into out, which may be nil.
func (c *Client) call(ctx context.Context, method, route string, form url.Values, out any) error {
	resp, err := c.send(ctx, method, route, form)
	if err != nil {
		return err
	}
	return c.decode(resp, out)
}

// decode reads a response into out, which may be nil, and closes it.
func (c *Client) decode(resp *http.Response, out any) error {
	defer resp.Body.Close()
	if out == nil {
		return nil
	}
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		return c.transportError(err)
	}
	_, _ = io.Copy(io.Discard, resp.Body) // otherwise the connection is not reused
	return nil
}

// send sends one request, and returns a successful response. The caller closes its body.
func (c *Client) send(ctx context.Context, method, route string, form url.Values) (*http.Response, error) {
	target, body := route, ""
	if method == http.MethodGet {
		target += "?" + form.Encode()
	} else {
		body = form.Encode()
	}
	return c.do(ctx, method, target, "application/x-www-form-urlencoded", strings.NewReader(body))
}

// do is send with a body of the given content type.
func (c *Client) do(ctx context.Context, method, target, contentType string, body io.Reader) (*http.Response, error) {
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
