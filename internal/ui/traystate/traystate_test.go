package traystate

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/health"
)

type change = func(*control.Status)

// status is that of a folder in sync with one machine, after the changes.
func status(changes ...change) *control.Status {
	st := &control.Status{
		State: "in sync", Machine: "desktop", Folder: control.Folder{Path: "/home/a b"},
		Peers: []control.Peer{{ID: "1", Machine: "laptop", State: "connected", InSync: true}},
	}
	for _, c := range changes {
		c(st)
	}
	return st
}

func away(st *control.Status) {
	st.State, st.Peers = "no peer connected", []control.Peer{{ID: "2", Machine: "nas", State: "away"}}
}
func unsent(st *control.Status)   { away(st); st.OnlyHere = 2 }
func paused(st *control.Status)   { st.State, st.Paused = "paused", new(control.Paused) }
func syncing(st *control.Status)  { st.State = "syncing" }
func alone(st *control.Status)    { st.State, st.Peers = "alone", nil }
func conflict(st *control.Status) { st.Conflicts = 1 }

func offer(st *control.Status) {
	st.Offers = []control.Offer{{ID: "1", Received: true, Folder: "Music", Machine: "laptop"}, {ID: "2", Folder: "Mine"}}
}

func problem(path, cause string) change {
	return func(st *control.Status) { st.Problems = append(st.Problems, control.Problem{Path: path, Cause: cause}) }
}

func TestState(t *testing.T) {
	for _, test := range []struct {
		name      string
		folders   []*control.Status
		want      State
		attention []Item
	}{
		{"no folder", nil, Idle, nil},
		{"in sync", []*control.Status{status()}, InSync, nil},
		{"a machine is off", []*control.Status{status(), status(away)}, Idle, nil},
		{"unsent", []*control.Status{status(), status(unsent)}, OnlyHere, nil},
		{"not shared", []*control.Status{status(alone)}, OnlyHere, nil},
		{"paused with unsent work", []*control.Status{status(unsent, paused)}, Paused, nil},
		{"a pause hides no other folder", []*control.Status{status(paused), status(unsent)}, OnlyHere, nil},
		{"syncing", []*control.Status{status(paused), status(unsent), status(syncing)}, Working, nil},
		{"a conflict", []*control.Status{status(syncing, conflict)}, NeedsYou, []Item{{"a b: 1 unresolved conflict", "/%2Fhome%2Fa%20b/conflicts/"}}},
		{"an offer in two folders", []*control.Status{status(offer), status(offer)}, NeedsYou, []Item{{"laptop offers the folder Music", "/"}}},
		{"stopped", []*control.Status{nil}, NeedsYou, []Item{{"a b: 1 folder is stopped", "/"}}},
	} {
		var all []health.Facts
		for _, st := range test.folders {
			all = append(all, health.Facts{Path: "/home/a b", Status: st})
		}
		if v := Of(all, time.Now()); v.State != test.want || !slices.Equal(v.Attention, test.attention) {
			t.Errorf("%s: got %q with %q, want %q with %q", test.name, v.State, v.Attention, test.want, test.attention)
		}
	}
}

func TestNews(t *testing.T) {
	third := func(st *control.Status) { st.Peers = append(st.Peers, control.Peer{Machine: "server"}) }
	for _, test := range []struct {
		name string
		st   *control.Status
		want string // in the only notice; "": there is none
	}{
		{"nothing", status(unsent), ""},
		{"a conflict", status(conflict), "a b: a file was changed on two machines at once"},
		{"held", status(func(st *control.Status) { st.Held = []control.Held{{Kind: "deleted"}} }), "a b: changes need approval"},
		{"held where nothing is sent", status(func(st *control.Status) {
			st.Mode, st.Held = "receive", []control.Held{{Kind: "local"}}
		}), "a b: changes stay on this machine"},
		{"refused by a lock", status(func(st *control.Status) { st.Held = []control.Held{{Kind: "locked"}} }), ""},
		{"a full disk", status(problem("x", syscall.ENOSPC.Error()), problem("y", syscall.ENOSPC.Error())), "a b: the disk is full"},
		{"removed", status(func(st *control.Status) { st.State = "forgotten" }), "a b: this machine was removed"},
		{"removed while it was away", status(func(st *control.Status) {
			st.Peers[0].Error = "refused: node x reports that this node was forgotten: to join again, run on another machine: resonate invite"
		}), "a b: this machine was removed"},
		{"an offer", status(offer), "laptop offers the folder Music"},
		{"an open file", status(problem("d/letter.odt", versionWaits)), "Close letter.odt to get laptop's version."},
		{"one of several machines", status(problem("x", versionWaits), third), "Close x to get the other machine's version."},
		{"a database", status(problem("db", versionWaits), problem("db-wal", "db is "+versionWaits)), "Close db to"},
		{"open elsewhere", status(problem("x", "in use by a program on laptop: a newer version waits there")), ""},
		{"a name with control characters", status(problem("a\nb\u202e\xff", versionWaits)), "Close a b \ufffd to"},
		{"a long name", status(problem(strings.Repeat("é", 200)+".odt", versionWaits)), "é…" + strings.Repeat("é", 11) + ".odt to"},
	} {
		var got []string
		for _, n := range AlertsOf(*test.st).Notices {
			got = append(got, n.Headline()+" | "+n.Text)
		}
		if len(got) != min(len(test.want), 1) || !strings.Contains(strings.Join(got, ""), test.want) {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestOutdatedPeerIsNotified(t *testing.T) {
	st := control.Status{Machine: "desktop", Peers: []control.Peer{{Machine: "laptop", Outdated: true}, {Machine: "server"}}}
	if got := AlertsOf(st).Notices; len(got) != 1 || got[0].Title != "Upgrade resonate on laptop" {
		t.Errorf("got %+v, want one notice, to upgrade the laptop", got)
	}
}

func TestSuspensionIsNotified(t *testing.T) {
	still := control.StillShared{Machine: "laptop", Operand: "laptop", Folders: []string{"/bank"}}
	if got := AlertsOf(control.Status{StillShared: []control.StillShared{still}}).Notices; got != nil {
		t.Errorf("got %+v for a machine that was forgotten in one folder", got)
	}
	still.Suspended, still.RemovedBy = true, "desktop"
	got := AlertsOf(control.Status{StillShared: []control.StillShared{still}}).Notices
	if len(got) != 1 || got[0].Title != "laptop is refused in bank" || !strings.Contains(got[0].Text, "resonate machines keep laptop") {
		t.Errorf("got %+v", got)
	}
}
