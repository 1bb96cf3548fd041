package control

import (
	"context"
	"net/url"
)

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

func (s *server) pinRoutes(p Daemon) {
	s.get(routePinned, without(p.Pinned))
	s.post(routePin, counting("path", p.Pin))
	s.post(routeUnpin, counting("path", p.Unpin))
}

// Pinned calls [Daemon.Pinned].
func (c *Client) Pinned(ctx context.Context) ([]string, error) {
	return get[[]string](ctx, c, routePinned, nil)
}

// Pin calls [Daemon.Pin].
func (c *Client) Pin(ctx context.Context, paths []string) (int, error) {
	return c.count(ctx, routePin, url.Values{"path": paths})
}

// Unpin calls [Daemon.Unpin].
func (c *Client) Unpin(ctx context.Context, paths []string) (int, error) {
	return c.count(ctx, routeUnpin, url.Values{"path": paths})
}
