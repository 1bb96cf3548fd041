package main

import (
	"slices"
	"testing"

	"resonate/internal/control"
)

func TestSiteLines(t *testing.T) {
	t.Parallel()
	s := control.Status{
		NodeID: "a", Peers: []control.Peer{{ID: "b", Name: "nas"}},
		Sites: []control.Site{{Name: "berlin", Nodes: 3, By: []string{"a"}}, {Name: "lyon", Nodes: 1, By: []string{"b", "c"}}, {Name: "x\x1b[2J", Nodes: 1}},
	}
	want := []string{"berlin (3 nodes), represented by this node", "lyon (1 node), represented by nas, c", "x [2J (1 node), represented by nobody yet"}
	if got := siteLines(s); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
