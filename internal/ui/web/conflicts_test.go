package web

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"resonate/internal/control"
)

// A recorder notes how each copy is resolved, and fails for one of them.
type recorder struct {
	calls []string
	fail  string
}

func (r *recorder) Resolve(_ context.Context, path string, keep control.Keep) (control.Resolved, error) {
	if path == r.fail {
		return control.Resolved{}, errors.New("disk full")
	}
	r.calls = append(r.calls, path+" "+string(keep))
	return control.Resolved{}, nil
}

func TestChoiceResolves(t *testing.T) {
	version := func(path, node string, edited, synced int64) control.ConflictVersion {
		mtime := time.Unix(edited, 0)
		return control.ConflictVersion{Path: path, Node: node, Kind: "file", MTime: &mtime, Time: time.Unix(synced, 0)}
	}
	mine := version("f", "a", 1, 9) // edited first, synced last
	c := control.Conflict{Path: "f", Mine: &mine, Copies: []control.ConflictVersion{version("f.b", "b", 2, 2), version("f.c", "c", 3, 3)}}
	for _, test := range []struct {
		name   string
		choice choice
		fail   string
		want   []string // nil: an error, and nothing is discarded
	}{
		{"the newer is the one edited last", choice{keep: "newer"}, "", []string{"f.c theirs", "f.b mine"}},
		{"this machine's", choice{"node", "a"}, "", []string{"f.b mine", "f.c mine"}},
		{"one version", choice{"version", "f.b"}, "", []string{"f.b theirs", "f.c mine"}},
		{"both", choice{keep: "both"}, "", []string{"f.b both", "f.c both"}},
		{"a machine without a version", choice{"node", "d"}, "", nil},
		{"the winner cannot be kept", choice{keep: "newer"}, "f.c", nil},
	} {
		r := recorder{fail: test.fail}
		err := test.choice.resolve(t.Context(), &r, c)
		if !slices.Equal(r.calls, test.want) || (err != nil) != (test.want == nil) {
			t.Errorf("%s: got %q, %v; want %q", test.name, r.calls, err, test.want)
		}
	}
}

func TestRepositoryIsResolvedOnlyAsAWhole(t *testing.T) {
	index := control.Conflict{Path: ".git/index", Copies: []control.ConflictVersion{{Path: ".git/index.b", Node: "b"}}}
	c := control.Conflict{Path: ".git", Copies: index.Copies, Repository: &control.RepositoryConflict{Files: []control.Conflict{index}}}
	var r recorder
	if err := (choice{"node", "b"}).resolve(t.Context(), &r, c); err == nil || r.calls != nil {
		t.Errorf("one machine's: got %q, %v; want an error", r.calls, err)
	}
	if err := (choice{keep: "both"}).resolve(t.Context(), &r, c); err != nil || !slices.Equal(r.calls, []string{".git/index.b both"}) {
		t.Errorf("both: got %q, %v; want the copy resolved", r.calls, err)
	}
}

func TestChoiceResolvesASplit(t *testing.T) {
	split := control.Split{From: "old", To: "new", Old: &control.ConflictVersion{Path: "old", Node: "a"}, New: &control.ConflictVersion{Path: "new", Node: "b"}}
	for ch, want := range map[choice]string{
		{"version", "old"}: "old theirs", {"version", "new"}: "old mine", {"node", "a"}: "old theirs", {"node", "b"}: "old mine",
		{keep: "newer"}: "old newer", {keep: "both"}: "old both",
	} {
		var r recorder
		if err := ch.resolve(t.Context(), &r, control.Conflict{Path: "old", Split: &split}); err != nil || !slices.Equal(r.calls, []string{want}) {
			t.Errorf("%v: got %q, %v; want %q", ch, r.calls, err, want)
		}
	}
}
