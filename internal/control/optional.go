package control

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"
)

// The calls that a daemon serves only if its Cluster implements the matching interface below.
const (
	routeRelay         = "/v1/relay"
	routeRefreshOffers = "/v1/offers/refresh"
	routeSettings      = "/v1/settings"
	routeStop          = "/v1/stop"
	routeSync          = "/v1/sync"
)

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

// UseRelay calls [RelayUser.UseRelay] of the daemon.
func (c *Client) UseRelay(ctx context.Context, address string) error {
	return c.call(ctx, http.MethodPost, routeRelay, url.Values{"address": {address}}, nil)
}

// An Offer is a folder that this machine has offered to a paired one, or that one has offered to it.
type Offer struct {
	ID        string `json:"id"`
	Received  bool   `json:"received"`          // the peer has made it
	Folder    string `json:"folder"`            // its name on the offering machine
	In        string `json:"in,omitempty"`      // the end of its parent's path there, if that offers another of this name
	Path      string `json:"path,omitempty"`    // of the folder, if this machine has made the offer
	Peer      string `json:"peer"`              // its name
	Machine   string `json:"machine,omitempty"` // the name of the peer's machine, if that is known
	MachineID string `json:"machine_id,omitempty"`
	ReadOnly  bool   `json:"read_only,omitempty"` // it admits a guest
	// State is "pending" (it awaits an answer), "queued" (not delivered yet), "unsupported" (the peer's resonate is too
	// old) or "declined". A received offer is always pending. An accepted offer is not listed.
	State string    `json:"state"`
	Until time.Time `json:"until"`
	// Files and Bytes are the size of the folder. They are 0 during a long scan, and from an earlier release.
	Files int   `json:"files,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
}

// An Offerer is a Cluster whose node takes part in offers.
type Offerer interface {
	// Offers returns the offers of the node's folder, and those that the node has received.
	Offers() []Offer
	// RefreshOffers has the node act on the user's stored offers now, rather than within a few seconds.
	RefreshOffers() error
}

// RefreshOffers calls [Offerer.RefreshOffers] of the daemon.
func (c *Client) RefreshOffers(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, routeRefreshOffers, nil, nil)
}

// A Configurer is a Cluster whose settings can be changed through the control socket.
type Configurer interface {
	// Configure applies settings, by configuration key, until the daemon stops or reloads its configuration. It returns
	// the keys that it did not apply because they need a restart.
	Configure(ctx context.Context, settings map[string]string) (restart []string, err error)
}

// configured is the answer to Configure.
type configured struct {
	Restart []string `json:"restart"`
}

func (s *server) settingsRoute(c Configurer) {
	s.post(routeSettings, func(r *http.Request) (any, error) {
		settings := map[string]string{}
		for key := range r.Form {
			settings[key] = r.Form.Get(key)
		}
		restart, err := c.Configure(r.Context(), settings)
		return configured{notNil(restart)}, err
	})
}

// Configure implements [Configurer].
func (c *Client) Configure(ctx context.Context, settings map[string]string) (restart []string, err error) {
	form := url.Values{}
	for key, value := range settings {
		form.Set(key, value)
	}
	a, err := post[configured](ctx, c, routeSettings, form)
	return a.Restart, err
}

// A Stopper is a Cluster whose daemon can be stopped through the control socket.
type Stopper interface {
	// Stop begins a clean shutdown. The channel is closed when the daemon has released the folder.
	Stop() (stopped <-chan struct{})
}

// stopRoute adds the call that stops the daemon. Its answer has no body, and ends when the daemon has stopped. The
// handler takes over the connection, because the server itself closes earlier.
func (s *server) stopRoute(stopper Stopper) {
	s.mux.HandleFunc("POST "+routeStop, func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		defer conn.Close()
		if c := clientOf(r.Context()); c != nil {
			c.served.Done() // the server must not wait for this connection, which outlasts it
			c.served = nil
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n") // stop even if the client has gone
		<-stopper.Stop()
	})
}

// Stop stops the daemon as SIGTERM does, and waits until it has released the folder.
func (c *Client) Stop(ctx context.Context) error {
	return c.copyFrom(ctx, http.MethodPost, routeStop, nil, io.Discard)
}

// A Syncer is a Cluster that can make one pass: sync with its peers once, in both directions.
type Syncer interface {
	// Sync returns when each peer is in sync or was given up. With addresses, it connects to these and waits only for
	// them. At the deadline of ctx it gives up the rest, and returns the result without an error.
	Sync(ctx context.Context, addresses []string) ([]PeerSync, error)
}

// A PeerSync is the result of a pass for one peer.
type PeerSync struct {
	Name    string `json:"name"` // "" if it was never reached
	Address string `json:"address"`
	InSync  bool   `json:"in_sync"`
	Cause   string `json:"cause,omitempty"` // why it is not in sync
	// Optional is set for a peer that is not connected and that this node cannot dial.
	Optional bool `json:"optional,omitempty"`
	// Details is nil if the peer was never reached, or the daemon is of an earlier release. Files can differ although
	// InSync is set: what the modes, the rules and the disks leave out is no failure.
	Details *PassDetails `json:"details,omitempty"`
}

// syncRoute adds the call of a Syncer. It takes "peer", any number of times, and "timeout" (a Go duration).
func (s *server) syncRoute(y Syncer) {
	s.post(routeSync, func(r *http.Request) (any, error) {
		ctx := r.Context()
		if d, err := time.ParseDuration(r.Form.Get("timeout")); err == nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, d)
			defer cancel()
		}
		return y.Sync(ctx, r.Form["peer"])
	})
}

// syncGrace is how long after the deadline a client waits for the result of a pass.
const syncGrace = 5 * time.Second

// Sync implements [Syncer]. The error is errors.ErrUnsupported if the daemon is of an earlier release.
func (c *Client) Sync(ctx context.Context, addresses []string) (list []PeerSync, err error) {
	form := url.Values{"peer": addresses}
	ctx, cancel := passDeadline(ctx, form, syncGrace)
	defer cancel()
	err = c.call(ctx, http.MethodPost, routeSync, form, &list)
	return list, unsupportedIfUnknown(err)
}
