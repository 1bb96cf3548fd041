package control

import (
	"fmt"
	"time"
)

// A Wait says why the changes of some paths are not sent or applied yet.
type Wait struct {
	Path     string `json:"path"`               // the first of them
	Count    int    `json:"count"`              // how many there are
	Incoming bool   `json:"incoming,omitempty"` // they wait to be applied, and not to be sent

	// NodeID and Machine name the peer at which they wait. They are empty for this machine.
	NodeID  string `json:"node_id,omitempty"`
	Machine string `json:"machine,omitempty"`

	Reason string `json:"reason"` // a keyword: see docs/dev/files.md
	Cause  string `json:"cause"`  // in a sentence, which includes the fields below

	// A peer does not report these.
	ForPath    string     `json:"for_path,omitempty"`
	ForMachine string     `json:"for_machine,omitempty"`
	Until      *time.Time `json:"until,omitempty"` // when the wait ends anyway; nil: it has no deadline

	// Summary is Cause without any path. A peer must not learn the name of a file that a rule may yet ignore.
	Summary string `json:"-"`
}

// Subject names the paths of a wait, and the peer at which they wait.
func (w Wait) Subject() string {
	text := w.Path
	if w.Count > 1 {
		text += fmt.Sprintf(" and %d more", w.Count-1)
	}
	if w.Machine != "" {
		text += " on " + w.Machine
	}
	return text
}

// String describes a wait in one line.
func (w Wait) String() string { return w.Subject() + ": " + w.Cause }
