package control

import (
	"slices"
	"time"
)

// A Hook is the state of a command that this machine runs when the folder changes. No call adds or changes one.
type Hook struct {
	Name  string    `json:"name"`
	State string    `json:"state"`           // "idle", "waiting" (for changes to be complete) or "running"
	Ended time.Time `json:"ended,omitzero"`  // of its last run since the daemon started
	Error string    `json:"error,omitempty"` // why that has failed
	// Output is the end of what the failed run has printed.
	Output string `json:"output,omitempty"`
}

// FailedHooks returns the hooks whose last run has failed.
func (s Status) FailedHooks() []Hook {
	return slices.DeleteFunc(slices.Clone(s.Hooks), func(h Hook) bool { return h.Error == "" })
}
