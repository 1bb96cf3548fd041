package history

import (
	"testing"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/network/members"
	"resonate/merkle"
)

func TestAskerGetsWhatLastedUntilItCame(t *testing.T) {
	came, asker, other := time.Unix(1_800_000_000, 0), merkle.NodeID{1}, merkle.NodeID{2}
	by := func(node merkle.NodeID, minutes time.Duration) merkle.Component {
		return merkle.Component{Node: node, Stamp: merkle.Stamp(came.Add(minutes * time.Minute).UnixMicro())}
	}
	a := Requester{Arrival: members.NewArrival(came, nil), IsOwn: func(n merkle.NodeID) bool { return n == asker }}
	for name, row := range map[string]struct {
		begin, end, missed merkle.Component
		displaced          time.Duration // in minutes, by the server's clock
		want               bool
	}{
		"deleted before":                    {begin: by(other, -9), end: by(other, -1), displaced: -1},
		"deleted before, and applied later": {begin: by(other, -9), end: by(other, -1), displaced: 60},
		"perhaps replaced before":           {begin: by(other, -9), end: by(other, 1), missed: by(other, -5), displaced: 60},
		"written later":                     {begin: by(other, 1), end: by(other, 2), missed: by(other, -5), displaced: 60, want: true},
		"deleted later, on a slow clock":    {begin: by(other, -9), end: by(other, 1), displaced: -4, want: true},
		"its own deletion, on a slow clock": {begin: by(other, -9), end: by(asker, -4), displaced: -4, want: true},
	} {
		p, at := &replayedLog{complete: true}, came.Add(row.displaced*time.Minute)
		p.replay(&audit.Record{Kind: audit.Applied, Time: at.Add(-time.Second), Path: "f", What: merkle.File, Peer: row.begin.Node, Stamp: row.begin.Stamp})
		p.replay(&audit.Record{Kind: audit.Applied, Time: at, Path: "f", What: merkle.Tombstone, Peer: row.end.Node, Stamp: row.end.Stamp, Missed: row.missed})
		if got := a.mayHave(p, version{Path: "f", Time: at}); got != row.want {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
		}
	}
}
