package control

import "slices"

// FolderActions are what a user may do with a folder on this machine. The page offers these, and no others.
type FolderActions struct {
	Share     bool `json:"share,omitempty"`     // invite other machines, offer it to them, and remove them
	Store     bool `json:"store,omitempty"`     // create, join and use an encrypted store
	Direction bool `json:"direction,omitempty"` // choose the mode
	// Change is set if what is changed here reaches the other machines: a restore, a device's upload, the choice in a
	// conflict, or the shared ignore rules.
	Change    bool `json:"change,omitempty"`
	AddDevice bool `json:"add_device,omitempty"`
	Release   bool `json:"release,omitempty"`   // end the lock of another holder
	TakeOver  bool `json:"take_over,omitempty"` // become the only voter
}

// HeldActions are the decisions that are open for a held change.
type HeldActions struct {
	Approve bool `json:"approve,omitempty"`
	Revert  bool `json:"revert,omitempty"`
}

// IsMember reports whether this node is a full member: no guest, and not removed.
func (s Status) IsMember() bool { return !s.ReadOnly && !s.IsDetached() }

// addActions derives the actions from the rest of a status.
func (s *Status) addActions() {
	member, hasFiles := s.IsMember(), s.Mode != "witness"
	outdated := slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.Outdated })
	s.Actions = FolderActions{
		Share: member, Store: member && hasFiles, Direction: member && hasFiles,
		Change:    member && hasFiles && s.Mode != "receive",
		AddDevice: hasFiles && s.OnDemand == nil && !s.Temporary,
		Release:   member && s.Locks == "",
		TakeOver:  member && s.Locks != "" && s.Paused == nil && !outdated,
	}
	s.limitHeld(s.Held)
}

// limitHeld takes the decisions from held changes that can be neither sent nor replaced, because the node is detached.
func (s Status) limitHeld(held []Held) {
	if !s.IsDetached() {
		return
	}
	for i := range held {
		h := &held[i]
		h.Cause, h.Remedy = "the folder is no longer shared with this machine", "keep the changes, or join it again"
		h.Approve, h.Revert, h.Actions = "", "", HeldActions{}
	}
}
