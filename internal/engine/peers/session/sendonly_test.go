package session

import (
	"fmt"
	"slices"
	"testing"

	"resonate/internal/control"
	"resonate/merkle"
)

// Two peers have another version of the same file, and one of them has more differences than are listed.
func TestUnappliedPathOfSeveralPeersIsListedOnce(t *testing.T) {
	s := &Manager{tree: new(merkle.Tree)}
	s.peers = make(map[merkle.NodeID]*Peer)
	for id, of := range map[byte]untaken{1: {[]string{"a", "b"}, 2}, 2: {[]string{"b", "c"}, 7}} {
		p := &Peer{Name: fmt.Sprint("peer ", id), Root: merkle.Hash{id}}
		p.untaken = of
		s.peers[merkle.NodeID{id}] = p
	}
	want := []control.UnappliedChange{{Path: "a", Peer: "peer 1"}, {Path: "b", Peer: "peer 1"}, {Path: "c", Peer: "peer 2"}}
	if got, more := s.Untaken(); !slices.Equal(got, want) || more != 4 {
		t.Errorf("got %v and %d more, want %v and 4", got, more, want)
	}
}
