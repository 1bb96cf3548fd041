package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// resolveInside replaces a path inside a folder with that folder, in -dir or in a FOLDER operand. A command that would
// share or give up more than the user has named is refused instead.
func (cmd command) resolveInside(ctx context.Context, set *flag.FlagSet, operands []string, env func(string) string) error {
	dir := set.Lookup("dir")
	h, err := config.FindHomes(env)
	if dir == nil || err != nil || cmd.makesFolder(set, operands) {
		return nil
	}
	named, replace := dir.Value.String(), dir.Value.Set
	if named == "" && len(operands) == 1 && cmd.takesFolder() {
		named, replace = operands[0], func(top string) error { operands[0] = top; return nil }
	}
	top, inside := folderAround(named)
	if !inside {
		return nil
	}
	abs, _ := locate.Abs(named) // folderAround has done that
	if _, configured := h.FileFor(abs, env("HOME")); configured || locate.WasSynced(abs, h.State) {
		return nil // a folder of its own, whose disk may be missing
	}
	if slices.Contains([]string{"offer", "remove", "leave", "forget-folder"}, cmd.name) {
		return failure.New(cmd.name+" "+display.Name(named), errors.New("it is only a part of the folder "+display.Name(top)),
			"name that folder if you mean all of it; to keep only some directories on a machine, use resonate select there")
	}
	prepares := cmd.name == "ignore" || cmd.name == "config" && slices.Contains(operands, "set")
	if prepares && !isSyncedIn(ctx, top, abs) {
		return nil // it may be about to become a folder of its own, which needs these rules
	}
	return replace(top)
}

// takesFolder reports whether the command's operand is a folder.
func (cmd command) takesFolder() bool {
	return strings.HasPrefix(strings.TrimPrefix(cmd.operands, "["), "FOLDER")
}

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

// makesFolder reports whether a command line makes a folder of the very directory that it names.
func (cmd command) makesFolder(set *flag.FlagSet, operands []string) bool {
	switch cmd.name {
	case daemonName, "start", "join", "offers", "serve":
		return true
	case "invite":
		return set.Lookup("cancel").Value.String() != "true"
	case "sync":
		return set.Lookup("peer").Value.String() != ""
	case "store", "service", "cluster":
		return len(operands) > 0 && slices.Contains([]string{"create", "join", "install", "run"}, operands[0])
	}
	return false
}
