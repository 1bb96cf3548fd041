package transfer

import (
	"testing"
	"time"

	"resonate/merkle"
)

func TestUploadLastsUntilTheLastPeerHasIt(t *testing.T) {
	var s Uploads
	s.begin(upload{"film", merkle.NodeID{1}}, merkle.Hash{1}, 100).Reached = 30
	s.begin(upload{"film", merkle.NodeID{2}}, merkle.Hash{1}, 100).Reached = 100
	if got := s.Underway(time.Now(), func(string) bool { return true }); len(got) != 1 || got[0].Reached != 30 {
		t.Errorf("got %+v, want one file at 30 bytes", got)
	}
}
