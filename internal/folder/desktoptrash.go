package folder

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// The trash of a Linux desktop has the content and the former path of whatever was deleted, also of ignored files. So
// it is ignored, by a rule that cannot be overridden. To move a synced file there deletes it on the other machines.
// What an earlier release has synced of a trash stays in the tree and on the disks.

// TrashCause explains why a path in a desktop's trash is not synced.
const TrashCause = "a desktop's trash is never synced"

var trashRule = ignore.Rule{Source: "built in", Pattern: "a desktop's trash"}

// desktopTrashes recognises them in one folder, by the names of the freedesktop.org Trash specification. The mutex of
// Rules guards asked.
type desktopTrashes struct {
	top      string          // the folder's absolute path, with slashes: the folder may be ~/.local/share
	dataHome string          // $XDG_DATA_HOME in that form, or ""
	asked    map[string]bool // paths that rule has matched, whether they exist or not
}

func newDesktopTrashes(root string) desktopTrashes {
	t := desktopTrashes{top: filepath.ToSlash(resolved(root)), asked: make(map[string]bool)}
	if dir := os.Getenv("XDG_DATA_HOME"); filepath.IsAbs(dir) {
		t.dataHome = filepath.ToSlash(resolved(dir))
	}
	return t
}

// is reports whether a name in a directory of the folder is a trash.
func (t *desktopTrashes) is(dir, name string) bool {
	uid, isOfDisk := strings.CutPrefix(name, ".Trash-")
	if uid != "" && strings.Trim(uid, "0123456789") == "" {
		return isOfDisk || endsWith(dir, ".Trash")
	}
	if name != "Trash" {
		return false
	}
	dir = filepath.ToSlash(filepath.Join(t.top, dir))
	isOfFlatpak := strings.Contains(dir, "/.var/app/") && endsWith(dir, "data")
	return endsWith(dir, ".local/share") || dir == t.dataHome || isOfFlatpak
}

// rule returns the rule that ignores a path if that is a trash, or nil.
func (t *desktopTrashes) rule(path string) *ignore.Rule {
	if !t.is(merkle.SplitPath(path)) {
		return nil
	}
	if len(t.asked) < maxAsked {
		t.asked[path] = true
	}
	return &trashRule
}

// InTrash reports whether a path is ignored because it is at or below a desktop's trash.
func (s *Rules) InTrash(path string) bool {
	rule, _ := s.Match(path, true)
	return rule == trashRule
}

// stoppedTrashes returns a note for each trash that was synced. It is a warning until that trash is emptied on this
// disk. The caller holds the mutex.
func (s *Rules) stoppedTrashes(tree *merkle.Tree) (notes []RuleNote) {
	for _, bin := range slices.Sorted(maps.Keys(s.bins.asked)) {
		if !tree.Get(bin).IsDir() {
			continue
		}
		note := RuleNote{Path: bin, Cause: "this trash is no longer synced; what was synced of it stays on all machines"}
		for name, e := range tree.Children(bin + "/files") {
			if e.Live() && s.seen.exists(bin+"/files/"+name) {
				note.Remedy, note.Warn = "to delete those files, empty the trash on each machine", true
				break
			}
		}
		notes = append(notes, note)
	}
	return notes
}
