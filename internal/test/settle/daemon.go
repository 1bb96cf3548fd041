package settle

import (
	"context"
	"fmt"
	"time"

	"resonate/internal/control"
)

// API is the part of control.Daemon that shows whether a node has settled.
type API interface {
	Wait(ctx context.Context, path string) error
	Status(ctx context.Context) (control.Status, error)
}

// turn is how long to wait for one node before asking the others again, because one of them may have to be restarted.
const turn = time.Second

// Daemon returns the Node of a daemon that a test sees from outside, as its user does.
func Daemon(name string, d API) Node {
	return func(ctx context.Context) (State, error) {
		soon, cancel := context.WithTimeout(ctx, turn)
		defer cancel()
		if err := d.Wait(soon, ""); err != nil {
			return State{}, fmt.Errorf("wait for %s: %w", name, err)
		}
		status, err := d.Status(ctx)
		if err != nil {
			return State{}, fmt.Errorf("get the status of %s: %w", name, err)
		}
		s := State{Name: name, ID: status.NodeID, Root: status.Roots.State, Peers: make(map[string]bool)}
		if status.State != "in sync" && status.State != "alone" {
			s.Busy = status.State
		}
		for _, p := range status.Peers {
			if p.State == "connected" {
				s.Peers[p.ID] = p.InSync
			}
		}
		return s, nil
	}
}
