package main

import (
	"context"
	"flag"
	"os"
	"slices"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// dirFromPaths sets -dir to the folder that the operands are in, unless that is the one of the working directory.
func dirFromPaths(set *flag.FlagSet, operands []string) error {
	dir := set.Lookup("dir").Value
	if dir.String() != "" {
		return nil
	}
	if i := slices.Index(operands, endOfFlags); i >= 0 {
		operands = operands[:i]
	}
	if cmd, _ := find(commands(), set.Name()); len(operands) > 0 && slices.Contains(cmd.verbs, operands[0]) {
		operands = operands[1:]
	}
	here, inside := locate.Enclosing(".")
	var first, chosen string
	for _, operand := range operands {
		top, found := locate.Enclosing(operand)
		switch {
		case inside && (!found || isWithin(here, top)):
			top = here
		case !found:
			continue // it is relative to the folder
		}
		if chosen == "" {
			first, chosen = operand, top
		} else if !isWithin(chosen, top) {
			return failure.Usage{Cause: display.Name(first) + " and " + display.Name(operand) + " are in different folders", Remedy: "use one command for each folder"}
		}
	}
	if chosen == "" || inside && chosen == here {
		return nil
	}
	return dir.Set(chosen)
}

// isWithin reports whether dir is the directory top or below it, as it is typed or with its links resolved.
func isWithin(top, dir string) bool {
	_, typed := locate.Below(top, dir)
	_, resolved := locate.Below(locate.RealPath(top), locate.RealPath(dir))
	return typed || resolved
}

// isSyncedIn reports whether the folder top has a daemon that does not ignore a path.
func isSyncedIn(ctx context.Context, top, abs string) (synced bool) {
	path, err := locate.Path(top, abs)
	if err != nil {
		return false
	}
	err = locate.WithDaemon(ctx, top, func(client *control.Client) error {
		w, err := client.Why(ctx, control.WhyQuery{Path: path, NoCount: true})
		synced = w.State != "ignored"
		return err
	})
	return synced && err == nil
}

// folderAround returns the folder that an existing path is in, unless the path is a folder itself.
func folderAround(path string) (top string, ok bool) {
	if _, err := os.Lstat(path); err != nil || locate.HasMarker(path) {
		return "", false
	}
	abs, err := locate.Abs(path)
	if err != nil {
		return "", false
	}
	top, ok = locate.Enclosing(locate.RealPath(abs))
	if typed, found := locate.Enclosing(abs); found && locate.RealPath(typed) == top {
		top = typed
	}
	return top, ok
}
