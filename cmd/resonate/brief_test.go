package main

import (
	"testing"
	"time"

	"resonate/control"
)

func TestAnswersOnATerminal(t *testing.T) {
	now := time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
	s := control.Status{
		Folder: control.Folder{Path: "/photos"}, NodeID: "own", State: "no peer connected", Files: 4, Bytes: 2048, OnlyHere: 3,
		Peers:  []control.Peer{{ID: "other", Name: "desktop:photos", State: "away", Since: now.Add(-50 * time.Hour)}},
		NoRoom: control.Work{Files: 2, Bytes: 23 << 20},
	}
	for _, path := range []string{"a", "film"} {
		s.Problems = append(s.Problems, control.Problem{Path: path, Cause: "no space", Remedy: "free some", NoRoom: true})
	}
	w := control.Why{
		Path: "letter", State: "agreed", Agreed: &control.Agreed{Author: control.StampOf{Node: "own", Time: now.Add(-time.Hour)}},
		Peers: []control.PeerHas{{ID: "other", Has: "not known"}},
	}
	got := briefStatus(s, now) + briefWhy(w, s, now)
	const want = `/photos: Not connected
  The disk is full: 23 MiB are missing for 2 files
      a
      film
    free some
  3 changes are only on this machine; desktop was last seen 2 days ago
  4 files, 2 KiB (details: resonate status -v)
letter: this version is only on this machine
  last changed on this machine, 60 minutes ago
  desktop: has not received this version; last seen 2 days ago
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
