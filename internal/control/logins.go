package control

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
)

const (
	routeLogIn     = "/v1/logins/dial"
	routeMeetLogin = "/v1/logins/meet"
)

// Logins is a node's API for the peers that it reaches, or that reach it, by a login.
type Logins interface {
	// DialNow dials all peers that are not connected, without waiting for their back-off. It does not wait.
	DialNow()
	// Meet prepares the node for one that has logged in. Call it before that is admitted.
	Meet(ctx context.Context, l Login) error
}

// A Login is what a node says of itself when it logs in.
type Login struct {
	Key         string   // as a line of authorized_keys(5)
	Established bool     // it has shared its folder, so a newcomer's files take no name from it
	Disposable  bool     // the node that it meets may be thrown away
	Patterns    []string // with Disposable: its own ignore patterns
}

// DialNow calls [Logins.DialNow].
func (c *Client) DialNow(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, routeLogIn, nil, nil)
}

// Meet calls [Logins.Meet].
func (c *Client) Meet(ctx context.Context, l Login) error {
	form := url.Values{
		"key": {l.Key}, "established": {strconv.FormatBool(l.Established)}, "disposable": {strconv.FormatBool(l.Disposable)}, "pattern": l.Patterns,
	}
	return c.call(ctx, http.MethodPost, routeMeetLogin, form, nil)
}

func (s *server) loginRoutes(l Logins) {
	s.post(routeLogIn, func(*http.Request) (any, error) {
		l.DialNow()
		return struct{}{}, nil
	})
	s.post(routeMeetLogin, func(r *http.Request) (any, error) {
		f := r.Form
		return struct{}{}, l.Meet(r.Context(), Login{f.Get("key"), f.Get("established") == "true", f.Get("disposable") == "true", f["pattern"]})
	})
}
