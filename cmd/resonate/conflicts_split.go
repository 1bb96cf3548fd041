package main

import (
	"fmt"

	"resonate/cmd/resonate/internal/display"
	"resonate/control"
)

// renderSplit formats a file or directory that a rename has left under two names, with what to do.
func renderSplit(c control.Conflict) string {
	old, other := display.Name(c.Path), display.Name(c.Split.To)
	if c.Split.To == "" {
		return old + "\n    split: it was deleted or renamed on one machine, but changes from another have brought it back\n" +
			fmt.Sprintf("    If it has a new name, bring what you need there. Then delete %s.\n", old) +
			fmt.Sprintf("    To keep it: resonate conflicts resolve %s -keep both\n", display.ShellWord(c.Path))
	}
	cause := fmt.Sprintf("it was renamed to %s, but changes from another machine have kept the old name", other)
	if c.Split.From != c.Path {
		cause = fmt.Sprintf("%s was renamed to %s on one machine, and to %s on another", display.Name(c.Split.From), old, other)
	}
	hidden := ""
	if c.Split.Directory {
		hidden = "    Check its hidden files first: a .git there may have commits that the other name lacks.\n"
	}
	return fmt.Sprintf("%s\n    split: %s\n", old, cause) +
		fmt.Sprintf("    Bring what you need from %s into %s, and delete %s.\n", old, other, old) + hidden +
		fmt.Sprintf("    To keep both: resonate conflicts resolve %s -keep both\n", display.ShellWord(c.Path))
}
