package conflicts

import (
	"context"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

// calls records what a daemon is asked to do. The path "gone" has no conflict.
type calls []string

func (c *calls) Resolve(_ context.Context, path string, keep control.Keep) (control.Resolved, error) {
	*c = append(*c, path+" "+string(keep))
	if path == "gone" {
		return control.Resolved{}, control.ErrNotFound
	}
	return control.Resolved{}, nil
}

func TestResolve(t *testing.T) {
	// The later a version was edited, the earlier it was synced.
	version := func(path string, edited int64, here bool) control.ConflictVersion {
		mtime := time.Unix(edited, 0)
		return control.ConflictVersion{Path: path, Kind: "file", MTime: &mtime, Time: time.Unix(100-edited, 0), Here: here}
	}
	of := func(current control.ConflictVersion, copies ...control.ConflictVersion) control.Conflict {
		return control.Conflict{Path: "f", Mine: &current, Copies: copies}
	}
	split := func(renamed, edited control.ConflictVersion) control.Conflict {
		return control.Conflict{Path: "f", Split: &control.Split{From: "f", To: "g", Old: &edited, New: &renamed}}
	}
	for _, row := range []struct {
		name string
		c    control.Conflict
		keep control.Keep
		want string // "": refused
	}{
		{"mine is current", of(version("f", 1, true), version("c", 2, false)), "mine", "f mine"},
		{"mine is the copy", of(version("f", 1, false), version("c", 2, true)), "mine", "c theirs"},
		{"theirs is current", of(version("f", 1, false), version("c", 2, true)), "theirs", "f mine"},
		{"two copies are mine", of(version("f", 1, false), version("c", 2, true), version("d", 3, true)), "mine", ""},
		{"the copy is newer", of(version("f", 1, true), version("c", 2, false)), control.KeepNewer, "c theirs"},
		{"a tie", of(version("f", 2, false), version("c", 2, true)), control.KeepNewer, "f mine"},
		{"current is newest", of(version("f", 9, false), version("c", 2, true), version("d", 3, false)), control.KeepNewer, "f mine"},
		{"one of two copies", of(version("f", 1, true), version("c", 5, false), version("d", 3, false)), control.KeepNewer, "c theirs, f mine"},
		{"the edit of a split is mine", split(version("g", 1, false), version("f", 2, true)), "mine", "f theirs"},
		{"so is its rename", split(version("g", 1, true), version("f", 2, true)), "mine", ""},
		{"the newer of those", split(version("g", 1, true), version("f", 2, true)), control.KeepNewer, "f newer"},
		{"deleted since", control.Conflict{Path: "f", Copies: []control.ConflictVersion{version("c", 1, false)}}, control.KeepNewer, ""},
	} {
		var asked calls
		_, err := Resolve(t.Context(), &asked, row.c, "f", row.keep)
		if got := strings.Join(asked, ", "); got != row.want || (err != nil) != (row.want == "") {
			t.Errorf("%s: got %q, %v; want %q", row.name, got, err, row.want)
		}
	}
}

func TestRepositoryLosesACopyMeanwhile(t *testing.T) {
	c := control.Conflict{Path: ".git", Repository: &control.RepositoryConflict{Files: []control.Conflict{{Path: "gone"}, {Path: "index"}}}}
	var asked calls
	_, err := Resolve(t.Context(), &asked, c, c.Path, control.KeepBoth)
	if got, want := strings.Join(asked, ", "), "gone both, index both"; got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
