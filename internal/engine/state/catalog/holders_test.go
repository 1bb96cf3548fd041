package catalog

import (
	"testing"

	"resonate/merkle"
)

func TestHoldersOutlastARestart(t *testing.T) {
	met, stranger := merkle.NodeID{1}, merkle.NodeID{2}
	state := t.TempDir()
	var h holders
	if h.load(state, true); !h.MayHold(stranger) {
		t.Error("in the state of an earlier release, a member is ruled out as a holder")
	}
	h.load(state, false)
	h.NoteHolder(met)
	if h.load(state, true); !h.MayHold(met) || h.MayHold(stranger) {
		t.Errorf("may hold: the member that was met %v, another %v; want true and false", h.MayHold(met), h.MayHold(stranger))
	}
}
