package control

import (
	"context"
	"net/http"
	"time"
)

// StillShared is a machine that was forgotten in one folder, but still has others.
type StillShared struct {
	Machine   string   `json:"machine"` // its name
	MachineID string   `json:"machine_id"`
	Operand   string   `json:"operand"` // names it in a command line
	Folders   []string `json:"folders"` // their paths here

	// Suspended is set if these folders refuse the machine, because another has removed it.
	Suspended bool      `json:"suspended,omitempty"`
	RemovedBy string    `json:"removed_by,omitempty"` // the name of that other machine
	RemovedAt time.Time `json:"removed_at,omitzero"`
}

const routeRefreshMachines = "/v1/machines/refresh"

// RefreshMachines calls [Cluster.RefreshMachines] of the daemon.
func (c *Client) RefreshMachines(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, routeRefreshMachines, nil, nil)
}
