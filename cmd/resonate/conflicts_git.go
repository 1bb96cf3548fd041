package main

import (
	"fmt"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/ui/display"
)

// renderRepository formats the conflict of a git repository, with its advice.
func renderRepository(c control.Conflict) string {
	var b strings.Builder
	var names []string
	for _, file := range c.Files() {
		names = append(names, display.Name(strings.TrimPrefix(file.Path, c.Path+"/")))
	}
	fmt.Fprintf(&b, "%s\n    a git repository that was changed on several machines: %s\n", display.Name(c.Path), strings.Join(names, ", "))
	b.WriteString("    Before the next commit, do this on one of them:\n")
	for i, step := range c.Repository.Advice {
		fmt.Fprintf(&b, "    %d. %s\n", i+1, display.Text(step.Text))
		if step.Command != "" {
			fmt.Fprintf(&b, "           %s\n", display.Text(step.Command))
		}
	}
	return b.String()
}

// renderResolution is renderResolved for a conflict that may be a git repository's, or a split.
func renderResolution(c control.Conflict, done control.Resolved) string {
	if c.Split != nil {
		return renderSplitResolved(c, done)
	}
	if c.Repository == nil {
		return renderResolved(done)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "resolved the git repository %s\n", display.Name(c.Path))
	for _, v := range done.Copies {
		isOriginal := func(file control.Conflict) bool { return file.Path == v.Now }
		if v.Now != "" && !slices.ContainsFunc(c.Files(), isOriginal) {
			fmt.Fprintf(&b, "    kept %s\n", display.Name(strings.TrimPrefix(v.Now, c.Path+"/")))
		}
	}
	b.WriteString("    If git status shows staged changes that you did not make, run git reset.\n")
	return b.String()
}
