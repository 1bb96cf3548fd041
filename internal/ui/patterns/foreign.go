package patterns

import (
	"fmt"
	"slices"
	"strings"

	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/patterns/importer"
)

// FindForeign returns what dir takes over from other sync programs. That is nothing once it has met a peer, which may
// have those files already. It fails if a list cannot be read.
func FindForeign(dir string) (*importer.Import, error) {
	if m, err := folder.ReadMarker(dir); err == nil && m.Folder.Shared {
		return new(importer.Import), nil
	}
	found, err := importer.Find(dir)
	if err != nil {
		return nil, failure.New("read the exclusions of the program that has synced "+display.Name(dir), err,
			"make that list a readable file in UTF-8, and check its lines; or remove it, if what it excludes may be sent")
	}
	return found, nil
}

// withForeign returns the list that adds foreign patterns and exclude to a machine's own, if it is given to EnsureOwn.
// The foreign ones come first, so that their exceptions do not override the user's patterns.
func withForeign(foreign, own, exclude []string) []string {
	has := make(map[string]bool, len(own))
	for _, p := range own {
		has[p] = true
	}
	wasImported := slices.ContainsFunc(foreign, func(p string) bool { return p[0] == '!' && has[p] })
	if wasImported || len(foreign) == 0 { // a line that the list has gained since then gets its place among the others
		return slices.Concat(foreign, exclude)
	}
	missing := slices.DeleteFunc(slices.Clone(foreign), func(p string) bool { return has[p] })
	return slices.Concat(missing, own, exclude)
}

// maxNamed is how many lists, and how many of their lines, DescribeForeign names.
const maxNamed = 20

// Foreign returns a line that tells the user what dir takes over from other sync programs, or "".
func Foreign(dir string) string {
	found, err := FindForeign(dir)
	if err != nil { // the start reports it
		return ""
	}
	return DescribeForeign(dir, found)
}

// DescribeForeign is Foreign for what FindForeign has returned.
func DescribeForeign(dir string, found *importer.Import) string {
	if len(found.Tools) == 0 {
		return ""
	}
	ignored := slices.Clone(found.Files)
	for _, list := range found.Lists[:min(len(found.Lists), maxNamed)] {
		ignored = append(ignored, "what "+display.Name(list)+" lists")
	}
	if more := len(found.Lists) - maxNamed; more > 0 {
		ignored = append(ignored, "what is in "+display.Count(more, "further list", "further lists"))
	}
	if found.Marked > 0 {
		ignored = append(ignored, display.Count(found.Marked, "path", "paths")+" with the attribute com.dropbox.ignored")
	}
	text := display.Name(dir) + " was a " + enumerate(found.Tools) + " folder: this machine ignores " + enumerate(ignored)
	for _, d := range found.InexactLines[:min(len(found.InexactLines), maxNamed)] {
		text += fmt.Sprintf("; %s, line %d (%.80s) %s", display.Name(d.File), d.Number, display.Text(d.Text), d.Cause)
	}
	if more := len(found.InexactLines) - maxNamed; more > 0 {
		text += "; " + display.Count(more, "further line has", "further lines have") + " no exact equivalent"
	}
	return text + "; review the patterns with: resonate ignore"
}

// enumerate joins at least one word as in "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
