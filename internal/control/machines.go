package control

import (
	"context"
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

func (s *server) refreshMachines(context.Context) error {
	s.RefreshMachines()
	return nil
}
