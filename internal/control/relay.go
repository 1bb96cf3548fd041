package control

import (
	"context"
	"net/http"
	"net/url"
)

const routeRelay = "/v1/relay"

// Relay is the state of a node's connection to its relay.
type Relay struct {
	Address   string `json:"address"` // HOST:PORT, without the secret
	Connected bool   `json:"connected"`
	Error     string `json:"error,omitempty"` // why it is not connected
}

// UseRelay calls [Cluster.UseRelay] of the daemon.
func (c *Client) UseRelay(ctx context.Context, address string) error {
	return c.call(ctx, http.MethodPost, routeRelay, url.Values{"address": {address}}, nil)
}
