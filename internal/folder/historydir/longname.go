package historydir

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// A name that is too long for a time suffix is shortened in the history (KeptName). A note file beside the version
// holds the full name. The note's name ends with N instead of Z, so that no release mistakes it for a version.

// shortened matches the end of a shortened name.
var shortened = regexp.MustCompile(keptMark + `[0-9a-f]{16}$`)

func notePath(kept string) string { return kept[:len(kept)-1] + "N" }

// isShortened reports whether the name of a kept file may be a shortened one.
func isShortened(kept string) bool {
	name := path.Base(kept)
	if strings.Count(name, keptMark) < 2 {
		return false
	}
	base, _, ok := parseKept(name)
	return ok && shortened.MatchString(base)
}

// NoteName stores the full name of a file in the history, if its name there is shortened.
func (h *History) NoteName(kept, name string) error {
	if !isShortened(kept) {
		return nil
	}
	write := func() error {
		_, err := h.root.WriteFile("history.name", notePath(kept), []byte(name), 0o600, time.Now().UnixNano())
		return err
	}
	err := write()
	if errors.Is(err, fs.ErrExist) { // a loss of power may have left it empty
		err = errors.Join(h.dropName(kept), write())
	}
	return err
}

// dropName removes the note of a kept file.
func (h *History) dropName(kept string) error {
	if !isShortened(kept) {
		return nil
	}
	return folder.IgnoreMissing(h.root.Remove("history.name", notePath(kept)))
}

// notedName returns the name in the note of a kept file, or "" if it has no valid one. base is its name without the
// time.
func (h *History) notedName(kept, base string) string {
	name, err := folder.ReadSmall(h.root, notePath(kept))
	if err != nil || !slices.Contains(keptNames(name), base) || safefs.Valid(name) != nil || strings.Contains(name, "/") {
		return ""
	}
	return name
}

// wholeName returns the name that a kept file had in the folder, or base if that is not known.
func (h *History) wholeName(kept, base string) string {
	if strings.Contains(base, keptMark) && shortened.MatchString(base) {
		return cmp.Or(h.notedName(kept, base), base)
	}
	return base
}

// Unnamed reports whether a version's path contains a shortened name without a note, as earlier releases left it. It
// returns the path up to that name, and the corresponding file or directory in the history.
func (h *History) Unnamed(k control.Kept) (p, kept string, is bool) {
	for p, kept = k.Path, k.File; p != "." && kept != "."; p, kept = path.Dir(p), path.Dir(kept) {
		if base, _, ok := parseKept(path.Base(kept)); ok {
			return p, kept, base == path.Base(p) && shortened.MatchString(base) && h.notedName(kept, base) == ""
		}
	}
	return "", "", false
}
