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

// A RelayUser is a Cluster whose node can use a relay.
type RelayUser interface {
	// Relay returns nil if the node has no relay.
	Relay() *Relay
	// UseRelay connects to the relay at an address, and remembers it. If that fails, nothing changes. The address
	// "off" stops the use of a relay.
	UseRelay(ctx context.Context, address string) error
}

func relayRoute(s *server, mux *http.ServeMux, u RelayUser) {
	mux.HandleFunc("POST "+routeRelay, s.answer(func(r *http.Request) (any, error) {
		return struct{}{}, u.UseRelay(r.Context(), r.Form.Get("address"))
	}))
}

// UseRelay calls [RelayUser.UseRelay] of the daemon.
func (c *Client) UseRelay(ctx context.Context, address string) error {
	return c.call(ctx, http.MethodPost, routeRelay, url.Values{"address": {address}}, nil)
}
