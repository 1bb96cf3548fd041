package control

import (
	"context"
	"net/http"
	"time"
)

const routeRefreshOffers = "/v1/offers/refresh"

// An Offer is a folder that this machine has offered to a paired one, or that one has offered to it.
type Offer struct {
	ID       string `json:"id"`
	Received bool   `json:"received"`       // the peer has made it
	Folder   string `json:"folder"`         // its name on the offering machine
	Path     string `json:"path,omitempty"` // of the folder, if this machine has made the offer
	Peer     string `json:"peer"`           // its name
	// State is "pending" (it awaits an answer), "queued" (not delivered yet), "unsupported" (the peer's resonate is too
	// old) or "declined". A received offer is always pending. An accepted offer is not listed.
	State string    `json:"state"`
	Until time.Time `json:"until"`
}

// An Offerer is a Cluster whose node takes part in offers.
type Offerer interface {
	// Offers returns the offers of the node's folder, and those that the node has received.
	Offers() []Offer
	// RefreshOffers has the node act on the user's stored offers now, rather than within a few seconds.
	RefreshOffers() error
}

func offersRoute(s *server, mux *http.ServeMux, o Offerer) {
	mux.HandleFunc("POST "+routeRefreshOffers, s.answer(func(*http.Request) (any, error) {
		return struct{}{}, o.RefreshOffers()
	}))
}

// RefreshOffers calls [Offerer.RefreshOffers] of the daemon.
func (c *Client) RefreshOffers(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, routeRefreshOffers, nil, nil)
}
