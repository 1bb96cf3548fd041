package report

import (
	"errors"
	"testing"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

func TestStateOfTheFolder(t *testing.T) {
	f := fixture.New(t)
	r := New(f.Folder, f.History, f.Catalog, fakepeer.Sessions(t, f))
	equal, behind, away := control.Peer{State: "connected", InSync: true}, control.Peer{State: "connected"}, control.Peer{State: "unreachable"}
	for _, row := range []struct {
		want  string
		work  Work
		peers []control.Peer
	}{
		{"scanning", Work{Holding: true}, nil},
		{"held", Work{Scanned: true, Holding: true}, nil},
		{"alone", Work{Scanned: true}, []control.Peer{{State: "self"}}},
		{"no peer connected", Work{Scanned: true}, []control.Peer{away}},
		{"in sync", Work{Scanned: true}, []control.Peer{equal, away}},
		{"syncing", Work{Scanned: true}, []control.Peer{behind, equal}},
		{"waiting", Work{Scanned: true, Withheld: true}, []control.Peer{equal}},
		{"waiting", Work{Scanned: true, Blocked: errors.New("disk full")}, []control.Peer{equal}},
		{"syncing", Work{Scanned: true, Blocked: errors.New("disk full"), Moving: true}, []control.Peer{equal}},
	} {
		s := control.Status{Peers: row.peers}
		if r.Complete(&s, row.work); s.State != row.want {
			t.Errorf("%+v with the peers %+v: got %q, want %q", row.work, row.peers, s.State, row.want)
		}
	}
	s := control.Status{Problems: make([]control.Problem, maxListed+2)}
	if r.Complete(&s, Work{}); len(s.Problems) != maxListed || s.ProblemsMore != 2 {
		t.Errorf("%d problems and %d more, want %d and 2", len(s.Problems), s.ProblemsMore, maxListed)
	}
}

func TestStateOfAPath(t *testing.T) {
	f := fixture.New(t)
	r := New(f.Folder, f.History, f.Catalog, fakepeer.Sessions(t, f))
	f.Sync("synced", "1")
	f.Sync("edited", "1")
	f.Write("edited", "longer")
	f.Write("new", "1")
	f.Catalog.PutEntry("deleted", &merkle.Entry{Kind: merkle.Tombstone})
	for _, row := range []struct {
		path  string
		state PathState
		want  string
	}{
		{"synced", PathState{}, "agreed"},
		{"synced", PathState{Arriving: true}, "incoming"},
		{"synced", PathState{Unsent: true, Held: new(control.Held)}, "held"},
		{"synced/below", PathState{}, "not synced"},
		{"edited", PathState{}, "changed"},
		{"new", PathState{Scanned: true}, "unknown"},
		{"deleted", PathState{}, "deleted"},
		{folder.TmpDir, PathState{}, "own"},
	} {
		if got, _ := r.Why(row.path, &row.state); got.State != row.want {
			t.Errorf("%s with %+v: got %q (%s), want %q", row.path, row.state, got.State, got.Cause, row.want)
		}
	}
}
