package main

import (
	"fmt"
	"time"

	"resonate/cmd/resonate/internal/conflicts"
	"resonate/internal/control"
	"resonate/internal/ui/display"
)

// renderSplit formats a file or directory that a rename has left under two names, with what to do.
func renderSplit(c control.Conflict, zone *time.Location) string {
	old, other := display.Name(c.Path), display.Name(c.Split.To)
	if c.Split.To == "" {
		return old + "\n    it was deleted or renamed on one machine, but it is back, because another machine has changed it\n" +
			fmt.Sprintf("    If it was renamed, copy what you need to the new name. Then delete %s.\n", old) +
			fmt.Sprintf("    To keep it: resonate conflicts resolve %s -keep both\n", display.ShellPath(c.Path))
	}
	cause := fmt.Sprintf("it was renamed to %s, but another machine has changed it under the old name, so both exist", other)
	if c.Split.From != c.Path {
		cause = fmt.Sprintf("%s was renamed to %s on one machine, and to %s on another", display.Name(c.Split.From), old, other)
	}
	text, resolve := fmt.Sprintf("%s\n    %s\n", old, cause), "resonate conflicts resolve "+display.ShellPath(c.Path)
	if versions := control.SplitAsCopy(c); versions.Mine != nil {
		choices := "newer, mine or theirs"
		if conflicts.BothAreOwn(c) {
			versions, choices = control.Conflict{Path: versions.Path}, "newer" // so that neither is labelled "mine"
		}
		text += renderVersion(versions, *c.Split.New, c.Split.To, zone) + renderVersion(versions, *c.Split.Old, c.Path, zone) +
			fmt.Sprintf("    To keep one version, as %s: %s -keep %s\n", other, resolve, choices)
	}
	return text + fmt.Sprintf("    To keep both: %s -keep both\n", resolve)
}

// renderSplitResolved formats the result of resolving a split.
func renderSplitResolved(c control.Conflict, done control.Resolved) string {
	old, other := display.Name(c.Path), display.Name(c.Split.To)
	switch {
	case c.Split.To == "":
		return fmt.Sprintf("kept %s\n", old)
	case done.Keep == string(control.KeepBoth):
		return fmt.Sprintf("kept both %s and %s\n", old, other)
	case !c.Split.Directory:
		done.Path = c.Split.To
		return renderResolved(done)
	}
	moved := 0
	for _, file := range done.Copies {
		if file.Now != "" {
			moved++
		}
	}
	return fmt.Sprintf("moved %s from %s into %s, and removed %s: versions that were not kept are in the history\n",
		display.Count(moved, "file", "files"), old, other, old)
}
