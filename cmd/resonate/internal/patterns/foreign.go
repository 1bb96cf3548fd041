package patterns

import (
	"path/filepath"
	"strings"

	"resonate/cmd/resonate/internal/display"
	"resonate/ignore"
)

// Foreign returns a warning of one line if Syncthing's files are in dir: resonate would send them, and all that
// Syncthing ignored. It returns "" if there are none, or if dir has ignore rules for resonate.
func Foreign(dir string) string {
	has := func(name string) bool { return exists(filepath.Join(dir, name)) }
	if has(ignore.Name) {
		return ""
	}
	var sent, lines []string
	for _, name := range []string{".stignore", ".stversions", ".stfolder"} {
		if has(name) {
			sent, lines = append(sent, name), append(lines, "/"+name)
		}
	}
	if len(sent) == 0 {
		return ""
	}
	cause, remedy := "its "+enumerate(sent)+" will be sent", "write "+enumerate(lines)
	if sent[0] == ".stignore" {
		cause = "resonate does not read .stignore, so the files that it lists will be sent, and so will " + enumerate(sent)
		remedy = "write its patterns in gitignore syntax, and " + enumerate(lines) + ","
	}
	return display.Name(dir) + " was a Syncthing folder: " + cause + "; to prevent that, first " + remedy + " to " +
		display.Name(filepath.Join(dir, ignore.Name))
}

// enumerate joins at least one word as in "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
