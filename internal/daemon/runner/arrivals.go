package runner

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"resonate/internal/control"
	"resonate/pkg/timers"
)

// At most arrivalLines changes are logged in each arrivalWindow, so that a large transfer does not bury other lines.
const (
	arrivalLines  = 20
	arrivalWindow = 10 * time.Second
)

// arrivals logs the changes that come from peers.
type arrivals struct {
	log   *slog.Logger
	since time.Time // the start of the current window
	count int       // the changes in it
}

// logsArrivals reports whether the daemon was started by hand. A service has the audit log instead.
func (f *Folder) logsArrivals() bool {
	return !f.role.temporary() && f.hosting == nil && f.Manager == nil && f.Settings.Config == ""
}

// errTooMany means that no more changes are logged in the current window.
var errTooMany = errors.New("too many changes to log")

// run logs until ctx ends. It does not listen for the rest of a full window, so that bulk work builds no events.
func (a *arrivals) run(ctx context.Context, listen func(context.Context, func(control.Event) error) error) {
	for errors.Is(listen(ctx, a.note), errTooMany) {
		_ = timers.Sleep(ctx, arrivalWindow-time.Since(a.since)) // if ctx ends, so does listen
	}
}

// note logs an event if it is such a change.
func (a *arrivals) note(e control.Event) error {
	if e.Kind != "applied" || e.Equal || e.Peer == nil {
		return nil
	}
	if e.Time.Sub(a.since) >= arrivalWindow {
		a.since, a.count = e.Time, 0
	}
	peer := cmp.Or(e.Peer.Name, e.Peer.ID)
	switch a.count++; {
	case a.count > arrivalLines:
		a.log.Info("more changes are arriving; resonate audit lists them all")
		return errTooMany
	case e.From != "":
		a.log.Info("received a rename", "path", e.Path, "old_path", e.From, "from", peer)
	case e.What == "deleted":
		a.log.Info("received a deletion", "path", e.Path, "from", peer)
	default:
		a.log.Info("received", "path", e.Path, "from", peer)
	}
	return nil
}
