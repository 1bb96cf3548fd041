package control

import (
	"context"
	"net/http"
	"net/url"
)

// A Pinner is a daemon that downloads files on demand. Pinned paths are always on its disk.
type Pinner interface {
	// Pinned lists the pinned paths. A pin covers everything below its path.
	Pinned(ctx context.Context) ([]string, error)
	// Pin adds pins, and Unpin removes them. Both return the number that changed.
	Pin(ctx context.Context, paths []string) (int, error)
	Unpin(ctx context.Context, paths []string) (int, error)
}

const (
	routePinned = "/v1/pins"
	routePin    = "/v1/pins/add"
	routeUnpin  = "/v1/pins/remove"
)

// OnDemand describes the cache of a node that downloads files on demand.
type OnDemand struct {
	Here      int   `json:"here"` // files on its disk
	HereBytes int64 `json:"here_bytes"`
	CacheSize int64 `json:"cache_size"` // 0: no limit
	Pinned    int   `json:"pinned"`     // paths

	PartialBytes int64 `json:"partial_bytes"` // of unfinished downloads
	HistoryBytes int64 `json:"history_bytes"` // of the versions in the history that count as cache
}

func pinRoutes(s *server, mux *http.ServeMux, p Pinner) {
	mux.HandleFunc("GET "+routePinned, s.answer(func(r *http.Request) (any, error) {
		paths, err := p.Pinned(r.Context())
		return notNil(paths), err
	}))
	mux.HandleFunc("POST "+routePin, s.answer(s.onPaths(p.Pin)))
	mux.HandleFunc("POST "+routeUnpin, s.answer(s.onPaths(p.Unpin)))
}

// Pinned implements [Pinner].
func (c *Client) Pinned(ctx context.Context) ([]string, error) {
	var paths []string
	err := c.call(ctx, http.MethodGet, routePinned, nil, &paths)
	return paths, err
}

// Pin implements [Pinner].
func (c *Client) Pin(ctx context.Context, paths []string) (int, error) {
	return c.countPins(ctx, routePin, paths)
}

// Unpin implements [Pinner].
func (c *Client) Unpin(ctx context.Context, paths []string) (int, error) {
	return c.countPins(ctx, routeUnpin, paths)
}

func (c *Client) countPins(ctx context.Context, route string, paths []string) (int, error) {
	var n counted
	err := c.call(ctx, http.MethodPost, route, url.Values{"path": paths}, &n)
	return n.Paths, err
}
