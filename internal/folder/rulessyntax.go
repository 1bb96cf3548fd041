package folder

import (
	"fmt"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
)

// syntaxWarnings returns a warning for each rule file that has lines in another program's syntax.
func (s *Rules) syntaxWarnings() (warnings []control.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	check := func(file *ignore.File) {
		if lines := file.InOtherSyntax(); lines != nil {
			warnings = append(warnings, syntaxWarning(lines))
		}
	}
	check(s.matcher.Own())
	for _, file := range s.shared.files {
		check(file)
	}
	slices.SortFunc(warnings, func(a, b control.Problem) int { return strings.Compare(a.Path, b.Path) })
	return warnings
}

func syntaxWarning(lines []ignore.Rule) control.Problem {
	const maxNamed = 5
	var named []string
	for _, r := range lines[:min(len(lines), maxNamed)] {
		named = append(named, fmt.Sprintf("line %d (%.80s)", r.Line, strings.TrimSpace(r.Pattern)))
	}
	if len(lines) > maxNamed {
		named = append(named, fmt.Sprintf("%d more", len(lines)-maxNamed))
	}
	return control.Problem{
		Path: lines[0].Source,
		Cause: "not in the syntax of .gitignore: " + strings.Join(named, ", ") +
			"; such a line also ignores what it might mean, but makes no exception",
		Remedy: `write one plain pattern on a line, without quotes, commas, indentation, a dash, (?d), (?i), braces, no-break spaces or a comment; put \ before a character that belongs to the name`,
	}
}
