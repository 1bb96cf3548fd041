package control

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

const routeSync = "/v1/sync"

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
}

// syncRoute adds the call of a Syncer. It takes "peer", any number of times, and "timeout" (a Go duration).
func syncRoute(s *server, mux *http.ServeMux, y Syncer) {
	mux.HandleFunc("POST "+routeSync, s.answer(func(r *http.Request) (any, error) {
		ctx := r.Context()
		if d, err := time.ParseDuration(r.Form.Get("timeout")); err == nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, d)
			defer cancel()
		}
		list, err := y.Sync(ctx, r.Form["peer"])
		return notNil(list), err
	}))
}

// syncGrace is how long after the deadline a client waits for the result of a pass.
const syncGrace = 5 * time.Second

// Sync implements [Syncer]. The error is errors.ErrUnsupported if the daemon is of an earlier release.
func (c *Client) Sync(ctx context.Context, addresses []string) (list []PeerSync, err error) {
	form := url.Values{"peer": addresses}
	if deadline, ok := ctx.Deadline(); ok {
		form.Set("timeout", time.Until(deadline).String())
		asked := ctx
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(context.WithoutCancel(asked), deadline.Add(syncGrace))
		defer cancel()
		defer context.AfterFunc(asked, func() {
			if !errors.Is(asked.Err(), context.DeadlineExceeded) {
				cancel()
			}
		})()
	}
	if err = c.call(ctx, http.MethodPost, routeSync, form, &list); errors.Is(err, errNoCall) {
		return nil, errors.ErrUnsupported
	}
	return list, err
}
