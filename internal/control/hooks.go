package control

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"
)

const (
	routeHooks = "/v1/hooks/reload"
	routeWhole = "/v1/whole"
)

// A Hook is the state of a command that this machine runs when the folder changes. No call adds or changes one.
type Hook struct {
	Name  string    `json:"name"`
	State string    `json:"state"`           // "idle", "waiting" (for changes to be complete) or "running"
	Ended time.Time `json:"ended,omitzero"`  // of its last run since the daemon started
	Error string    `json:"error,omitempty"` // why that has failed
	// Output is the end of what the failed run has printed.
	Output string `json:"output,omitempty"`
}

// FailedHooks returns the hooks whose last run has failed.
func (s Status) FailedHooks() []Hook {
	return slices.DeleteFunc(slices.Clone(s.Hooks), func(h Hook) bool { return h.Error == "" })
}

// ReloadHooks calls [Process.ReloadHooks].
func (c *Client) ReloadHooks(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, routeHooks, nil, nil)
}

// AwaitWhole calls [Daemon.AwaitWhole].
func (c *Client) AwaitWhole(ctx context.Context, path string) (state string, err error) {
	return post[string](ctx, c, routeWhole, url.Values{"path": {path}})
}
