package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/health"
	"resonate/internal/ui/traystate"
	"resonate/internal/ui/web"
)

// callTrayState is answered with a line of JSON for each traystate.View, until the host stops.
const callTrayState = "/v1/glance"

// WatchTrayState calls show with the view of the page's folders, at first and after each change. It returns when ctx is
// done, or show fails. It asks the daemons itself, so it needs no host.
func WatchTrayState(ctx context.Context, page web.Options, show func(traystate.View) error) {
	var last traystate.View
	web.Follow(ctx, page, func(all []health.Facts) error {
		v := traystate.Of(all, time.Now())
		if reflect.DeepEqual(v, last) {
			return nil
		}
		last = v
		return show(v)
	})
}

func (h *host) serveTrayState(w http.ResponseWriter, r *http.Request) {
	lines := json.NewEncoder(w)
	WatchTrayState(r.Context(), h.Page, func(v traystate.View) error {
		return errors.Join(lines.Encode(v), http.NewResponseController(w).Flush())
	})
}

// WatchTrayState has the host do what the function WatchTrayState does. It returns why that has ended.
func (c Client) WatchTrayState(ctx context.Context, show func(traystate.View)) error {
	socket, err := control.Dial(ctx, socketPath(c.homes))
	if err != nil {
		return fmt.Errorf("reach the host: %w", err)
	}
	defer socket.Close()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://host"+callTrayState, nil)
	if err != nil {
		return err
	}
	resp, err := socket.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("the host does not answer: %w", err)
	}
	defer resp.Body.Close()
	for lines := json.NewDecoder(resp.Body); ; {
		var v traystate.View
		if err := lines.Decode(&v); err != nil {
			return fmt.Errorf("read the host's answer: %w", err)
		}
		show(v)
	}
}
