package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

var (
	laptop = control.Peer{ID: "l", Name: "laptop:docs", State: "connected", InSync: true}
	server = control.Peer{ID: "s", Name: "server:docs", State: "connected", InSync: true}
)

// synced returns the facts of a folder that is in sync with a laptop and a server, after a change.
func synced(path string, change func(*Facts, *control.Status)) Facts {
	st := &control.Status{State: "in sync", Folder: control.Folder{Path: path}, Peers: []control.Peer{laptop, server}}
	f := Facts{Path: path, Status: st}
	if change != nil {
		change(&f, st)
	}
	return f
}

func cut(_ *Facts, s *control.Status) { s.Peers[1].State, s.Peers[1].InSync = "connecting", false }

func TestOneFolderSpoilsEverything(t *testing.T) {
	type s = control.Status
	for _, row := range []struct {
		name     string
		change   func(*Facts, *s)
		level    Level
		state    string
		headline string
	}{
		{"in sync", nil, Good, "in sync", "Everything is in sync"},
		{"its own address", func(_ *Facts, s *s) { s.Peers = append(s.Peers, control.Peer{State: "self"}) }, Good, "in sync", "Everything is in sync"},
		{"missing", func(f *Facts, _ *s) { f.Missing = true }, Bad, "missing", "1 thing needs your attention"},
		{"renamed", func(f *Facts, _ *s) { f.Missing, f.MovedTo = true, "/c" }, Bad, "moved", "1 thing needs your attention"},
		{"hung", func(f *Facts, _ *s) { f.Failure = "no answer" }, Bad, "failed", "1 thing needs your attention"},
		{"stopped", func(f *Facts, _ *s) { f.Status = nil }, Warn, "no daemon", "1 thing needs your attention"},
		{"not heard of yet", func(f *Facts, _ *s) { f.Status, f.Asking = nil, true }, Busy, "loading", "Loading…"},
		{"failed", func(_ *Facts, s *s) { s.State = "stopped: full" }, Bad, "stopped: full", "1 thing needs your attention"},
		{"a newer daemon's state", func(_ *Facts, s *s) { s.State = "new" }, Bad, "new", "Some changes are waiting"},
		{"paused", func(_ *Facts, s *s) { s.State, s.Paused = "paused", &control.Paused{} }, Idle, "paused", "1 folder is paused"},
		{"paused there", func(_ *Facts, s *s) { s.Peers[1].State, s.Peers[1].Paused = "refused", true }, Idle, "in sync with 1 of 2 peers", "Paused on server"},
		{"held", func(_ *Facts, s *s) { s.State, s.Held = "held", []control.Held{{}} }, Warn, "held", "1 thing needs your attention"},
		{"syncing", func(_ *Facts, s *s) { s.State, s.Peers[0].InSync = "syncing", false }, Busy, "syncing", "Syncing…"},
		{"alone", func(_ *Facts, s *s) { s.State, s.Peers = "alone", nil }, Idle, "alone", "1 folder is not shared"},
		{"a phone", func(_ *Facts, s *s) { s.State, s.Peers, s.Devices = "alone", nil, 1 }, Idle, "only devices", "Everything is up to date"},
		{"a guest", func(_ *Facts, s *s) { s.State, s.Peers, s.Guests = "alone", nil, s.Peers }, Idle, "only guests", "Everything is up to date"},
		{
			"a guest that catches up", func(_ *Facts, s *s) { s.Peers[0].InSync, s.State, s.Peers, s.Guests = false, "alone", nil, s.Peers },
			Idle, "only guests", "Syncing…",
		},
		{
			"removed", func(_ *Facts, s *s) { s.State, s.Problems = "forgotten", []control.Problem{{Path: ".resonate"}} },
			Bad, "forgotten", "1 thing needs your attention",
		},
		{"cut off from one peer", cut, Idle, "in sync with 1 of 2 peers", "1 thing needs your attention"},
		{"a guest with one member", func(_ *Facts, s *s) { s.ReadOnly, s.Peers[1].State = true, "away" },
			Good, "in sync", "1 thing needs your attention"},
		{"a guest with a lagging member", func(_ *Facts, s *s) { s.ReadOnly, s.Peers[1].Differs = true, true },
			Good, "in sync", "Everything is in sync"},
		{"metered there", func(_ *Facts, s *s) { s.State, s.Peers[0].Blocked = "waiting", "f: "+control.MeteredCause },
			Idle, "waiting", "Not everything is in sync"},
		{"refused by one", func(_ *Facts, s *s) { s.Peers[1].State = "refused" }, Warn, "in sync with 1 of 2 peers", "1 thing needs your attention"},
		{"send-only", func(_ *Facts, s *s) { s.Untaken = []control.UnappliedChange{{Path: "f", Peer: server.Name}} }, Warn, "differs", "1 thing needs your attention"},
		{"receive-only", func(_ *Facts, s *s) { s.Held = []control.Held{{Kind: "local"}} }, Warn, "differs", "1 thing needs your attention"},
		{"a send-only peer", func(_ *Facts, s *s) { s.Peers[1].Differs = true }, Warn, "differs", "1 thing needs your attention"},
		{"an unreadable file", func(_ *Facts, s *s) { s.Problems = []control.Problem{{Path: "f"}} }, Warn, "incomplete", "1 thing needs your attention"},
		{
			"a refused name", func(_ *Facts, s *s) { s.Problems, s.Refused = []control.Problem{{Path: "a:b"}}, 1 },
			Warn, "in sync, with exceptions", "1 thing needs your attention",
		},
		{"a damaged backup", func(_ *Facts, s *s) { s.Peers[1].Held = 1 }, Warn, "differs", "1 thing needs your attention"},
		{"a name that a peer refuses", func(_ *Facts, s *s) { s.Peers[1].Refused = 1 }, Warn, "in sync, with exceptions", "1 thing needs your attention"},
		{"one peer leaves files out", func(_ *Facts, s *s) { s.Peers[0].NotStored = 6 }, Good, "in sync", "Everything is in sync"},
		{"all peers do", func(_ *Facts, s *s) { s.Peers[0].NotStored, s.Peers[1].NotStored = 6, 6 }, Idle, "in sync, without a full copy", "Everything is up to date"},
		{"all leave out the same", func(_ *Facts, s *s) { s.NotStored, s.Peers[0].NotStored, s.Peers[1].NotStored = 6, 6, 6 }, Good, "in sync", "Everything is in sync"},
		{"different halves", func(_ *Facts, s *s) { s.Peers[0].Partial, s.Peers[1].Partial = true, true }, Idle, "in sync, without a full copy", "Everything is up to date"},
		{"a blocked peer", func(_ *Facts, s *s) { s.State, s.Peers[1].Blocked = "waiting", "f: unreadable" }, Bad, "waiting", "1 thing needs your attention"},
		{"temporary", func(_ *Facts, s *s) { s.Temporary = true }, Idle, "in sync", "Not everything is in sync"},
		{"waits for a restart", func(_ *Facts, s *s) { s.Restart = []string{"mode"} }, Good, "in sync", "1 thing needs your attention"},
	} {
		r := Assess([]Facts{synced("/a", nil), synced("/b", row.change)}, time.Time{})
		if f := r.Folders[1]; f.Level != row.level || f.State != row.state || r.Label != row.headline || r.Here.Level != row.level {
			t.Errorf("%s: got %s, %q, %q, and this machine is %s; want %s, %q, %q", row.name, f.Level, f.State, r.Label, r.Here.Level, row.level, row.state, row.headline)
		}
		if data, err := json.Marshal(r); err != nil || strings.Contains(string(data), ":null") { // the page takes lists for lists
			t.Errorf("%s: got %s, %v", row.name, data, err)
		}
		if green := r.Level == Good; green != (row.headline == "Everything is in sync") {
			t.Errorf("%s: %q has the level %s", row.name, r.Label, r.Level)
		}
	}
}

func TestMachineIsShownByItsWorstFolder(t *testing.T) {
	for _, row := range []struct {
		cutOff   int
		level    Level
		headline string
	}{{0, Good, "Everything is in sync"}, {1, Warn, "1 thing needs your attention"}, {7, Warn, "1 thing needs your attention"}, {8, Idle, "Not connected to server"}} {
		var all []Facts
		for i := range 8 {
			if all = append(all, synced(fmt.Sprint("/", i), nil)); i < row.cutOff {
				cut(nil, all[i].Status)
			}
		}
		r := Assess(all, time.Time{})
		if len(r.Machines) != 2 || r.Machines[0].Level != Good || r.Machines[1].Level != row.level || r.Label != row.headline {
			t.Errorf("%d of 8 are cut off: got %q, %+v; want the server %s, %q", row.cutOff, r.Label, r.Machines, row.level, row.headline)
		}
		if row.level == Warn && len(r.Problems[0].Folders) != row.cutOff {
			t.Errorf("%d of 8 are cut off: the problem names %q", row.cutOff, r.Problems[0].Folders)
		}
	}
}

func TestProblemsAreListedByCause(t *testing.T) {
	late := func(_ *Facts, s *control.Status) { s.Watch.Cause = "too many directories" }
	names := func(_ *Facts, s *control.Status) {
		for i := range 12 {
			path := fmt.Sprint("dir/", i)
			s.Problems, s.ProblemsMore = append(s.Problems, control.Problem{Path: path, Cause: "open " + path + ": denied"}), 1000
		}
	}
	var got []string
	for _, p := range Assess([]Facts{synced("/a", late), synced("/b", late), {Path: "/c"}, {Path: "/d"}, synced("/e", names)}, time.Time{}).Problems {
		got = append(got, fmt.Sprintf("%s %v %d", p.Title, p.Folders, len(p.Paths)))
	}
	want := []string{"1,012 paths cannot be synced [/e] 10", "Changes are detected late [/a /b] 0", "2 folders are stopped [/c /d] 0"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMachinesAreDistinguishedByKey(t *testing.T) {
	named := func(_ *Facts, s *control.Status) {
		s.Machine, s.Peers[1].Name = "desktop", laptop.Name
		s.Peers[0].Machine, s.Peers[0].MachineID, s.Peers[1].Machine, s.Peers[1].MachineID = "laptop", "old", "laptop-2", "new"
		s.StillShared = []control.StillShared{{Machine: "laptop", MachineID: "old", Operand: "laptop", Folders: []string{"/a", "/b"}}}
	}
	r := Assess([]Facts{synced("/a", named), synced("/b", named)}, time.Time{})
	if len(r.Machines) != 2 || r.Machines[1].ID != "new" || len(r.Machines[1].Shares) != 2 || r.Machine != "desktop" {
		t.Errorf("got %+v on %q", r.Machines, r.Machine)
	}
	if p := r.Problems; len(p) != 1 || p[0].Title != "laptop still has a, b" || p[0].MachineID != "old" || !strings.Contains(p[0].Remedy, "machines remove laptop") {
		t.Errorf("got the problems %+v", p)
	}
}

func TestPeerOfAForgottenNodeIsNotAway(t *testing.T) {
	if got := OfPeer(control.Status{State: "forgotten"}, control.Peer{State: "away"}); got.State != unshared.State {
		t.Errorf("got %q, want %q", got.State, unshared.State)
	}
}

func TestOldFolderDoesNotDecideOnAConnectedMachine(t *testing.T) {
	for what, old := range map[string]func(*Facts, *control.Status){
		"this machine was removed": func(_ *Facts, s *control.Status) { s.State, s.Peers[0].State = "forgotten", "away" },
		"a guest has left": func(_ *Facts, s *control.Status) {
			s.Peers, s.Guests = nil, []control.Peer{{ID: "g", Name: laptop.Name, State: "away"}}
		},
	} {
		if m := Assess([]Facts{synced("/new", nil), synced("/old", old)}, time.Time{}).Machines[0]; m.Level != Good {
			t.Errorf("%s: %s is %q, want it in sync", what, m.Name, m.Label)
		}
	}
}
