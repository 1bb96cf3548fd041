package control_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"resonate/internal/control"
)

// A measured has a folder with all that is measured.
type measured struct{ folder }

func (measured) Status(context.Context) (control.Status, error) {
	return control.Status{
		Node: "abc", Version: "v1", State: "syncing", Folder: control.Folder{Path: "/a\n\"b\"\xff"}, Files: 3, Bytes: 4000, BytesSent: 50,
		Held: make([]control.Held, 2), HeldMore: 5, Problems: make([]control.Problem, 1),
		Store: &control.Store{Joined: true, Running: true, Requests: 9},
		Peers: []control.Peer{{Name: "nas", State: "connected", RTTMillis: 5, ToSend: control.Work{Files: 2, Bytes: 700}}, {Address: "far:7373", State: "away"}},
	}, nil
}
func (measured) CountConflicts(context.Context) (int, error) { return 6, nil }

func TestMetrics(t *testing.T) {
	for _, test := range []struct {
		name  string
		locks control.Locker
		want  []string
		not   string
	}{
		{"with locks", &reported{quorum: control.Quorum{Majority: true, Waiting: 8}}, []string{"resonate_locks_granted 1", "resonate_locks_waiting 8"}, "none"},
		{"without", &reported{err: control.ErrNoLocks}, []string{
			`resonate_info{version="v1",node="abc",folder="/a\n\"b\"` + "\uFFFD" + `"} 1`, "resonate_in_sync 0", "resonate_files 3", "resonate_bytes 4000",
			"resonate_conflicts 6", "resonate_held 7", "resonate_problems 1", "resonate_sent_bytes_total 50",
			`resonate_peer_connected{peer="nas"} 1`, `resonate_peer_connected{peer="far:7373"} 0`, `resonate_peer_lacks_bytes{peer="nas"} 700`,
			`resonate_peer_round_trip_seconds{peer="nas"} 0.005`, "resonate_store_working 1", "resonate_store_uploaded 0", "resonate_store_requests_total 9",
		}, "resonate_locks"},
	} {
		w := httptest.NewRecorder()
		control.RESTHandler(measured{}, test.locks, nil, quiet()).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		got := "\n" + w.Body.String()
		for _, line := range test.want {
			if !strings.Contains(got, "\n"+line+"\n") {
				t.Errorf("%s: no line %s", test.name, line)
			}
		}
		if w.Code != 200 || strings.Contains(got, test.not) {
			t.Errorf("%s: status %d:%s", test.name, w.Code, got)
		}
	}
}

// twins has peers that share a name.
type twins struct{ measured }

func (twins) Status(context.Context) (control.Status, error) {
	return control.Status{Peers: []control.Peer{
		{ID: "a", Name: "pi"}, {ID: "b", Name: "pi", Address: "x:1"}, {ID: "b", Name: "pi", Address: "y:1"},
	}}, nil
}

// Each metric has HELP and TYPE once, directly before all of its samples, and no series appears twice.
func TestMetricsFormat(t *testing.T) {
	w := httptest.NewRecorder()
	control.RESTHandler(twins{}, &reported{}, nil, quiet()).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	var help, typed string
	seen := map[string]bool{}
	for line := range strings.Lines(w.Body.String()) {
		words := strings.Fields(line)
		key := words[0]
		switch name, _, _ := strings.Cut(key, "{"); {
		case key == "#" && len(words) < 4:
			t.Fatalf("incomplete line %q", line)
		case key == "#" && words[1] == "HELP":
			help, key = words[2], "HELP "+words[2]
		case key == "#":
			typed, key = words[2], "TYPE "+words[2]+" "+words[3]
		case name != help || name != typed:
			t.Errorf("%s follows HELP of %s and TYPE of %s", name, help, typed)
		}
		if seen[key] {
			t.Errorf("%s appears twice", key)
		}
		seen[key] = true
	}
	for _, want := range []string{
		"TYPE resonate_sent_bytes_total counter", "TYPE resonate_files gauge",
		`resonate_peer_connected{peer="pi",id="a"}`, `resonate_peer_connected{peer="pi",id="b",address="y:1"}`,
	} {
		if !seen[want] {
			t.Errorf("no %s in\n%s", want, w.Body)
		}
	}
}
