package main

import (
	"cmp"
	"flag"
	"slices"
	"strings"

	"resonate/internal/daemon/config"
	"resonate/internal/ui/locate"
)

// wholeFolderCommands act on a folder's settings or state, which are stored by its own path. All others work through a
// mount as it is, and take their paths in it.
var wholeFolderCommands = []string{
	"start", "stop", "remove", "leave", "forget-folder", "sync", "config", "service", "invite", "join", "offer", "store", "pause", "resume",
}

// resolveMount replaces a mount point with its folder: in -dir, in a FOLDER operand, or as the working directory.
func (cmd command) resolveMount(set *flag.FlagSet, operands []string, env func(string) string) error {
	dir := set.Lookup("dir")
	h, err := config.FindHomes(env)
	if dir == nil || err != nil || cmd.name == daemonName { // the flags of a daemon would replace those with the mount
		return nil
	}
	named, replace := dir.Value.String(), dir.Value.Set
	switch {
	case named != "":
	case len(operands) == 1 && strings.HasPrefix(cmd.operands, "[FOLDER]"):
		named, replace = operands[0], func(top string) error { operands[0] = top; return nil }
	case !cmd.meansWorkingDirectory(set, operands, env):
		return nil
	default:
		named, _ = locate.Enclosing(".")
		named = cmp.Or(named, ".")
	}
	if !slices.Contains(wholeFolderCommands, cmd.name) && locate.HasMarker(named) {
		return nil
	}
	if top, ok := h.FolderOfMount(named, env("HOME")); ok {
		return replace(top)
	}
	return nil
}

// meansWorkingDirectory reports whether a command that names no folder acts on that of the working directory.
func (cmd command) meansWorkingDirectory(set *flag.FlagSet, operands []string, env func(string) string) bool {
	given := config.GivenFlags(set)
	switch {
	case given["all"], given["machine"], cmd.name == "join", cmd.name == "offers", cmd.name == daemonName:
		return false
	case cmd.name == "cluster":
		return !slices.Contains(operands, "run")
	case cmd.name == "config":
		return slices.Contains(operands, "set")
	case cmd.name == "service" && given["name"]: // a new name gets that folder
		h, err := config.FindHomes(env)
		name := set.Lookup("name").Value.String()
		return err == nil && config.File{Name: name, Path: h.Path(name)}.Folder(env("HOME")) == ""
	}
	return true
}
