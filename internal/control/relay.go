package control

// Relay is the state of a node's connection to its relay.
type Relay struct {
	Address   string `json:"address"` // HOST:PORT, without the secret
	Connected bool   `json:"connected"`
	Error     string `json:"error,omitempty"` // why it is not connected
}
