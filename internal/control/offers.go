package control

import (
	"context"
	"time"
)

// An Offer is a folder that this machine has offered to a paired one, or that one has offered to it.
type Offer struct {
	ID        string `json:"id"`
	Received  bool   `json:"received"`          // the peer has made it
	Folder    string `json:"folder"`            // its name on the offering machine
	In        string `json:"in,omitempty"`      // the end of its parent's path there, if that offers another of this name
	Path      string `json:"path,omitempty"`    // of the folder, if this machine has made the offer
	Peer      string `json:"peer"`              // its name
	Machine   string `json:"machine,omitempty"` // the name of the peer's machine, if that is known
	MachineID string `json:"machine_id,omitempty"`
	ReadOnly  bool   `json:"read_only,omitempty"` // it admits a guest
	// State is "pending" (it awaits an answer), "queued" (not delivered yet) or "declined". A received offer is always
	// pending. An accepted offer is not listed.
	State string    `json:"state"`
	Until time.Time `json:"until"`
	Hint  string    `json:"hint,omitempty"` // what the user can do so that a queued offer arrives
	// Files and Bytes are the size of the folder. They are 0 during a long scan.
	Files int   `json:"files,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
}

// Grants reports whether this machine has made the offer, and the other can still accept it.
func (o Offer) Grants() bool { return !o.Received && o.State != "declined" }

func (s *server) refreshOffers(context.Context) error { return s.RefreshOffers() }
