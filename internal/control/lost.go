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

// A LossKeeper is a daemon that lists the versions whose content it cannot get, and can give them up.
type LossKeeper interface {
	// Lost lists those versions, sorted by path.
	Lost(ctx context.Context) ([]LostFile, error)
	// AcceptLost replaces the lost versions at and below the paths, or all, by the last good ones, and returns their
	// number. With force it includes those that are only unavailable.
	AcceptLost(ctx context.Context, paths []string, force bool) (int, error)
}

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

func (s *server) lostRoutes(d LossKeeper) {
	s.get(routeLost, without(d.Lost))
	s.post(routeAcceptLost, func(r *http.Request) (any, error) {
		n, err := d.AcceptLost(r.Context(), r.Form["path"], r.Form.Get("force") == "true")
		return counted{n}, err
	})
}

// Lost implements [LossKeeper].
func (c *Client) Lost(ctx context.Context) ([]LostFile, error) {
	return get[[]LostFile](ctx, c, routeLost, nil)
}

// AcceptLost implements [LossKeeper].
func (c *Client) AcceptLost(ctx context.Context, paths []string, force bool) (int, error) {
	return c.count(ctx, routeAcceptLost, url.Values{"path": paths, "force": {strconv.FormatBool(force)}})
}
