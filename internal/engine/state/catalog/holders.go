package catalog

import (
	"slices"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
)

// holders are the members with which this node has ever had a session. Only they can have confirmed a copy of its
// files, so the absence of another member is no reason to take a file for delivered.
type holders struct {
	state   string
	ids     []byte // one after the other
	unknown bool   // copies were confirmed before the file was kept, so any member may be one
}

// load reads the file. confirmed says whether any copy has been confirmed so far.
func (h *holders) load(state string, confirmed bool) {
	ids, _ := statefile.Holders.Read(state) // without it they are unknown
	*h = holders{state: state, ids: ids, unknown: confirmed && len(ids) == 0 || len(ids)%merkle.NodeIDSize != 0}
}

// MayHold reports whether a member may have confirmed a copy of one of this node's files.
func (h *holders) MayHold(member merkle.NodeID) bool {
	for id := range slices.Chunk(h.ids, merkle.NodeIDSize) {
		if slices.Equal(id, member[:]) {
			return true
		}
	}
	return h.unknown
}

// NoteHolder notes a member before its word is taken.
func (h *holders) NoteHolder(member merkle.NodeID) {
	if !h.MayHold(member) {
		if h.ids = append(h.ids, member[:]...); h.state != "" {
			_ = statefile.Holders.Write(h.state, h.ids) // else its files may be counted as only here while it is away
		}
	}
}
