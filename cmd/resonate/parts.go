package main

import (
	"context"
	"errors"
	"flag"
	"slices"
	"strings"

	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// A part is a path inside a synced folder. A command line gets one in -dir, in a FOLDER operand, or as its working
// directory. This file ensures that no command shares or gives up a whole folder for it.

// A partRule says how a command line treats a part.
type partRule int

const (
	// refusesPart is the default, and is for all that grants access to a folder or gives it up.
	refusesPart partRule = iota
	// meansFolder acts on the folder around the part. It is only for harmless command lines.
	meansFolder
	// makesFolder makes a named part a folder of its own, which fails unless the outer one ignores it. A working
	// directory is refused.
	makesFolder
	// handlesPart gets the part in -dir, also if it is the working directory, and must not reach beyond it.
	handlesPart
)

// A commandLine is what a command's rule for parts depends on.
type commandLine struct {
	set      *flag.FlagSet
	verb     string // "" if the command has none
	operands []string
}

// always returns one rule for all lines of a command.
func always(rule partRule) func(commandLine) partRule {
	return func(commandLine) partRule { return rule }
}

// verbRules has the rules of a command's verbs. Those that it lacks refuse a part.
type verbRules map[string]partRule

func (r verbRules) of(l commandLine) partRule { return r[l.verb] }

// grants reports whether the line has a setting that opens a folder to others, as a flag or as KEY=VALUE.
func (l commandLine) grants() bool {
	return slices.ContainsFunc([]string{"peer", "http", "allow-other"}, func(key string) bool {
		f := l.set.Lookup(key)
		assigns := func(operand string) bool { return strings.HasPrefix(operand, key+"=") }
		return f.Value.String() != f.DefValue || slices.ContainsFunc(l.operands, assigns)
	})
}

// namesPeer reports whether a line of start or sync names a peer besides its folder.
func (l commandLine) namesPeer() bool {
	return len(l.operands) > 1 || len(l.operands) == 1 && l.set.Lookup("dir").Value.String() != ""
}

// startsFolder is the rule of a command that starts a named directory as it is, or else the folder that it runs in.
func startsFolder(l commandLine) partRule {
	named := l.set.Lookup("dir").Value.String() != "" || l.verb == "" && len(l.operands) > 0
	if named || l.grants() {
		return makesFolder
	}
	return meansFolder
}

// ruleFor returns how a line of the command treats a part.
func (cmd command) ruleFor(set *flag.FlagSet, operands []string) partRule {
	l := commandLine{set: set, operands: operands}
	if len(cmd.verbs) > 0 {
		l.verb, l.operands = (&call{cmd: cmd}).verb(operands)
	}
	if cmd.part == nil {
		return refusesPart
	}
	return cmd.part(l)
}

// resolvePart applies the command's rule, if its line has a part.
func (cmd command) resolvePart(ctx context.Context, set *flag.FlagSet, operands []string, env func(string) string) error {
	dir := set.Lookup("dir")
	if dir == nil {
		return nil
	}
	rule := cmd.ruleFor(set, operands)
	named, replace := dir.Value.String(), dir.Value.Set
	if named == "" && len(operands) > 0 && cmd.takesFolder() {
		named, replace = operands[0], func(top string) error { operands[0] = top; return nil }
	}
	if named == "" {
		top, inside := locate.Enclosing(".")
		if !inside || locate.HasMarker(".") || rule == meansFolder || !cmd.meansWorkingDirectory(set, operands, env) {
			return nil
		}
		here, _ := locate.Abs(".") // Enclosing has done that
		if rule == handlesPart {
			return replace(here)
		}
		return cmd.errPart("the working directory "+display.Name(here), top)
	}
	top, inside := folderAround(named)
	if !inside || rule == makesFolder || rule == handlesPart {
		return nil
	}
	abs, _ := locate.Abs(named) // folderAround has done that
	if h, err := config.FindHomes(env); err == nil {
		if _, configured := h.FileFor(abs, env("HOME")); configured || locate.WasSynced(abs, h.State) {
			return nil // a folder of its own, whose disk may be missing
		}
	}
	prepares := cmd.name == "ignore" || cmd.name == "config" && slices.Contains(operands, "set")
	switch {
	case prepares && !isSyncedIn(ctx, top, abs):
		return nil // it may be about to become a folder of its own, which needs these rules
	case rule == meansFolder:
		return replace(top)
	}
	return cmd.errPart(display.Name(named), top)
}

// takesFolder reports whether the command's operand is a folder.
func (cmd command) takesFolder() bool {
	return strings.HasPrefix(strings.TrimPrefix(cmd.operands, "["), "FOLDER")
}

// errPart refuses a part of the folder top.
func (cmd command) errPart(part, top string) error {
	return failure.New(cmd.name, errors.New(part+" is only a part of the folder "+display.Name(top)),
		"name that folder if you mean all of it: -dir "+display.ShellPath(top)+"; to keep only some directories on a machine, use resonate select there")
}
