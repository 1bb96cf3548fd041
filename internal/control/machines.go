package control

// StillShared is a machine that was forgotten in one folder, but still has others.
type StillShared struct {
	Machine   string   `json:"machine"` // its name
	MachineID string   `json:"machine_id"`
	Operand   string   `json:"operand"` // names it in a command line
	Folders   []string `json:"folders"` // their paths here
}
