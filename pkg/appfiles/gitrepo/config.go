package gitrepo

import (
	"slices"
	"strings"
)

// CoreFlag reports whether the text of a configuration file sets a boolean of the section "core". It follows no
// includes.
func CoreFlag(config []byte, name string) (set bool) {
	inCore := false
	for line := range strings.Lines(strings.ToLower(string(config))) {
		if comment := strings.IndexAny(line, "#;"); comment >= 0 {
			line = line[:comment]
		}
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "[") {
			line, inCore = strings.CutPrefix(line, "[core]")
		}
		if key, value, hasValue := strings.Cut(line, "="); inCore && strings.EqualFold(strings.TrimSpace(key), name) {
			set = !hasValue || !slices.Contains([]string{"", "false", "no", "off", "0"}, strings.Trim(value, "\" \t"))
		}
	}
	return set
}
