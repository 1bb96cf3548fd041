package historydir

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/pkg/fs/safefs"
)

// This file reads and removes the notes that hold the full names of versions whose names are shortened.

// NoteName stores the full name of a file in the history, if its name there is shortened.
func (h *History) NoteName(kept, name string) error { return historyname.WriteNote(h.root, kept, name) }

// dropName removes the note of a kept file.
func (h *History) dropName(kept string) error {
	if !historyname.NeedsNote(kept) {
		return nil
	}
	return folder.IgnoreMissing(h.root.Remove("history.name", historyname.NotePath(kept)))
}

// notedName returns the name in the note of a kept file, or "" if it has no valid one. base is its name without the
// time.
func (h *History) notedName(kept, base string) string {
	name, err := folder.ReadSmall(h.root, historyname.NotePath(kept))
	if err != nil || !slices.Contains(keptNames(name), base) || safefs.Valid(name) != nil || strings.Contains(name, "/") {
		return ""
	}
	return name
}

// wholeName returns the name that a kept file had in the folder, or base if that is not known.
func (h *History) wholeName(kept, base string) string {
	if historyname.MayBeShortened(base) {
		return cmp.Or(h.notedName(kept, base), base)
	}
	return base
}

// Unnamed reports whether a version's path contains a shortened name without a note, as earlier releases left it. It
// returns the path up to that name, and the corresponding file or directory in the history.
func (h *History) Unnamed(k control.HistoryVersion) (p, kept string, is bool) {
	for p, kept = k.Path, k.File; p != "." && kept != "."; p, kept = path.Dir(p), path.Dir(kept) {
		base, _, ok := historyname.Parse(path.Base(kept))
		if ok && base == path.Base(p) && historyname.MayBeShortened(base) && h.notedName(kept, base) == "" {
			return p, kept, true
		}
	}
	return "", "", false
}
