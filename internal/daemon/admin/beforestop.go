package admin

import (
	"context"

	"resonate/internal/control"
	"resonate/internal/ui/health"
	"resonate/pkg/sys/process"
)

// Leftovers are what a user should know of a folder that is stopped.
type Leftovers struct {
	Unsent   string   // how many changes are only on this machine, or ""
	Lacking  string   // what its store lacks, or ""
	Programs []string // those that use the mount
}

// PrepareStop has a daemon that is about to be stopped send and upload its last changes, and returns what is left.
// uploads is called if an upload begins. It reports no error, since the stop does.
func PrepareStop(ctx context.Context, client *control.Client, uploads func()) (left Leftovers) {
	_ = control.SendLast(ctx, client)
	status, err := client.Status(ctx)
	if err == nil && status.Store != nil && status.Store.Running {
		if !status.Store.Uploaded && status.Paused == nil {
			uploads()
		}
		if store, err := control.FlushStore(ctx, client); err == nil && !store.Uploaded { // the daemon also uploads while it stops
			left.Lacking = health.NotInStore(store)
		}
		status, err = client.Status(ctx)
	}
	if err != nil {
		return left
	}
	if left.Unsent = health.LeftByStop(status); status.Mount != "" {
		left.Programs = process.Using(status.Mount)
	}
	return left
}

// PrepareStopAll is PrepareStop for all folders.
func (m *Manager) PrepareStopAll(ctx context.Context) []Outcome {
	all, _ := m.withAll(ctx, func(ctx context.Context, client *control.Client, o *Outcome) error {
		o.Left = PrepareStop(ctx, client, func() {})
		return nil
	})
	return all
}
