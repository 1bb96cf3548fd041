package folder

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/quote"
)

// One synced folder may be inside another. Claim checks for that once, when the second of the two is created, and
// refuses it unless the outer folder ignores the inner. Folders can still become nested, if one was moved or belongs to
// another user. The outer one then ignores everything in the inner (wholeDirRule), whichever starts first.

// A NestedError refuses a folder because of another in it, or around it.
type NestedError struct{ Cause, Remedy string }

// Error returns the cause, and the remedy if there is one.
func (e *NestedError) Error() string { return strings.TrimSuffix(e.Cause+": "+e.Remedy, ": ") }

// refuseNested returns an error if a new folder at dir would contain, or be inside, another folder of this user.
func refuseNested(o Options, dir string) error {
	at, home := resolved(dir), filepath.Join(o.StateHome, programDir)
	for _, state := range statesIn(home) {
		other := recordedPlace(state)
		there := resolved(other)
		if !hasMarkerOf(there, filepath.Base(state)) {
			continue // that folder is no longer there
		}
		switch {
		case there == at:
		case within(there, at):
			if !ignoresInner(o, there, state, at) {
				return &NestedError{fmt.Sprintf("folder %s is inside the synced folder %s", dir, other),
					"name that folder if you mean all of it; to sync this part by itself, move it out, or ignore it there; if that folder is no longer synced: resonate remove " + quote.ShellPath(other)}
			}
		case within(at, there):
			if !ignoresInner(o, at, filepath.Join(home, "none"), there) {
				rel, _ := filepath.Rel(at, there)
				return &NestedError{fmt.Sprintf("folder %s contains the synced folder %s", dir, rel), fmt.Sprintf(
					"exclude it with a line /%s/ in %s; if it is no longer synced: resonate remove %s",
					filepath.ToSlash(rel), filepath.Join(dir, ignore.Name), quote.ShellPath(other))}
			}
		}
	}
	return nil
}

// statesIn returns the state directories of all nodes that have recorded their folder's path.
func statesIn(home string) []string {
	places, _ := filepath.Glob(filepath.Join(home, "*", statefile.Place.Name))
	for i := range places {
		places[i] = filepath.Dir(places[i])
	}
	return places
}

func hasMarkerOf(dir, node string) bool {
	m, err := ReadMarker(dir)
	return err == nil && m.Node.String() == node
}

// ignoresInner reports whether the folder at outer ignores the directory inner. state is its node's state directory.
func ignoresInner(o Options, outer, state, inner string) bool {
	root, err := safefs.Open(outer)
	if err != nil {
		return false
	}
	defer root.Close()
	rules, err := newRules(root, state, o)
	rel, relErr := filepath.Rel(outer, inner)
	return err == nil && relErr == nil && rules.Ignored(filepath.ToSlash(rel), true)
}

// notifyOuter touches StateDir, so that the daemon of an enclosing folder notices this one.
func (fo *Folder) notifyOuter() {
	if enclosing(filepath.Dir(fo.Root.Name())) != "" {
		_ = fo.Root.SetMTime("place.mtime", StateDir, time.Now().UnixNano()) // if this fails, its next scan notices
	}
}
