package problems

import (
	"log/slog"
	"testing"
)

func TestOwnerClearsOnlyItsOwnProblem(t *testing.T) {
	troubled := make(map[string]bool)
	s := New(func(path string, has bool) { troubled[path] = has }, slog.New(slog.DiscardHandler))
	s.Report("index", "state", "read-only", "")
	s.Report("history", "state", "full", "")
	s.Report("history", "state", "over quota", "")
	s.Clear("members", "state")
	if all := s.Append(nil, "state"); len(all) != 2 || all[0].Cause != "read-only" || all[1].Cause != "over quota" {
		t.Errorf("got %v, want the latest problem of each owner", all)
	}
	if s.Clear("index", "state"); !troubled["state"] || s.First("state").Cause != "over quota" {
		t.Errorf("got %v, want the history's problem", s.First("state"))
	}
	if s.Clear("history", "state"); troubled["state"] || s.First("state") != nil {
		t.Errorf("got %v, want no problem", s.First("state"))
	}
}
