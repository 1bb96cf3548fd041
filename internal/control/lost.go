package control

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
)

// ErrContentLost means that waiting cannot help, because no member has the content of a file.
var ErrContentLost = errors.New("its content is lost: no member has it")

// A LostFile is a version whose content a node cannot get.
type LostFile struct {
	Path    string   `json:"path"`
	Size    int64    `json:"size"`
	State   string   `json:"state"`              // "lost", "unavailable" or "accepted"
	MayHave []string `json:"may_have,omitempty"` // the members that have not answered that they lack it

	NoEarlier bool `json:"no_earlier,omitempty"` // no earlier version is known, so giving it up deletes the file
}

const (
	routeLost       = "/v1/lost"
	routeAcceptLost = "/v1/lost/accept"
)

func (s *server) lostRoutes(d Daemon) {
	s.get(routeLost, without(d.Lost))
	s.post(routeAcceptLost, func(r *http.Request) (any, error) {
		n, err := d.AcceptLost(r.Context(), r.Form["path"], r.Form.Get("force") == "true")
		return counted{n}, err
	})
}

// Lost calls [Daemon.Lost].
func (c *Client) Lost(ctx context.Context) ([]LostFile, error) {
	return get[[]LostFile](ctx, c, routeLost, nil)
}

// AcceptLost calls [Daemon.AcceptLost].
func (c *Client) AcceptLost(ctx context.Context, paths []string, force bool) (int, error) {
	return c.count(ctx, routeAcceptLost, url.Values{"path": paths, "force": {strconv.FormatBool(force)}})
}
