package control

// Public says where the internet reaches a machine. It is zero unless the machine has the setting "public".
type Public struct {
	Addresses []string `json:"addresses,omitempty"` // HOST:PORT; while the router is silent, the last ones
	Error     string   `json:"error,omitempty"`     // why no port is open, with the remedy
}

// IsZero reports whether the user has asked for no public address.
func (p Public) IsZero() bool { return len(p.Addresses) == 0 && p.Error == "" }
