package main

import (
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

func TestWhyOnATerminal(t *testing.T) {
	now := time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
	s := control.Status{NodeID: "own", Store: &control.Store{ID: "store"}}
	w := control.Why{
		Path: "letter", State: "held", Cause: "many files were deleted", Synced: &control.SyncedEntry{Author: control.StampOf{Node: "own", Time: now.Add(-time.Hour)}},
		Peers: []control.PeerHas{{ID: "other", Name: "desktop", Has: "yes"}, {ID: "store", Name: "store", Has: "not known", Seen: true}},
	}
	const want = `letter: many files were deleted
  this change is only on this machine
  the previous version was made on this machine, 60 minutes ago
  desktop: has the previous version
  store: has the previous version
`
	if got := briefWhy(w, s, now); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestHistoryOnATerminalHidesSwapFiles(t *testing.T) {
	const swap = "notes/.letter.swp"
	for named, want := range map[string]bool{"": false, "notes": false, swap: true} {
		got := historyTable([]control.Version{{Path: "notes/letter"}, {Path: swap}}, named, time.UTC)
		if strings.Contains(got, swap) != want || strings.Contains(got, "add -v") == want || !strings.Contains(got, "notes/letter") {
			t.Errorf("for %q: got\n%s\nwant the swap file listed: %v", named, got, want)
		}
	}
}

func TestAnswersOnATerminal(t *testing.T) {
	now := time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
	s := control.Status{
		Folder: control.Folder{Path: "/photos"}, NodeID: "own", State: "no peer connected", Files: 4, Bytes: 2048, OnlyHere: 3,
		Peers:  []control.Peer{{ID: "other", Name: "desktop:photos", State: "away", Since: now.Add(-50 * time.Hour)}},
		NoRoom: control.Work{Files: 2, Bytes: 23 << 20},

		OnlyHerePaths: []control.Unsent{{Path: "draft", Deleted: true}, {Path: "letter"}},
	}
	for _, path := range []string{"a", "film"} {
		s.Problems = append(s.Problems, control.Problem{Path: path, Cause: "no space", Remedy: "free some", NoRoom: true})
	}
	w := control.Why{
		Path: "letter", State: "agreed", Synced: &control.SyncedEntry{Author: control.StampOf{Node: "own", Time: now.Add(-time.Hour)}},
		Peers: []control.PeerHas{{ID: "other", Has: "not known"}},
	}
	got := briefStatus(s, now) + briefWhy(w, s, now)
	const want = `/photos: Not connected
  The disk is full: 23 MiB are missing for 2 files, with the reserve that resonate keeps free (1% of the disk, at most 1 GiB)
      a
      film
    free some
  3 changes are only on this machine; desktop was last seen 2 days ago
      draft (deleted)
      letter
      and 1 more
  4 files, 2 KiB (details: resonate status -v)
letter: this version is only on this machine
  last changed on this machine, 60 minutes ago
  desktop: has not received this version; last seen 2 days ago
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestGrantsOnATerminal(t *testing.T) {
	until := time.Date(2026, 1, 5, 12, 0, 0, 0, time.Local)
	s := control.Status{
		Folder: control.Folder{Path: "/photos"}, State: "alone", Invitations: []control.OpenInvitation{{ID: "1a2b3c4d", Until: until}},
		Offers: []control.Offer{
			{ID: "made", Folder: "photos", Machine: "anna", ReadOnly: true, State: "pending", Until: until},
			{ID: "declined", State: "declined"},
		},
	}
	const want = `/photos: Not shared; no other machine has this folder yet
  0 files, 0 B (details: resonate status -v)
  open invitation (full access, until 2026-01-05 12:00:00); to cancel it: resonate invite -cancel -only 1a2b3c4d -dir /photos
  open offer of photos to anna (read-only, until 2026-01-05 12:00:00); to withdraw it: resonate offers withdraw made
  1 offer (see: resonate offers)
`
	if got := briefStatus(s, until); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
