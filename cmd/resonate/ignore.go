package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"slices"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/patterns"
	"resonate/cmd/resonate/internal/terminal"
	"resonate/control"
)

func ignoreCommand() command {
	return command{
		name:     "ignore",
		operands: "[list|add|remove] [PATTERN...] [-remove] [-json]",
		verbs:    []string{"list", "add", "remove"},
		short:    "list, add or remove this machine's ignore patterns",
		example: `resonate ignore '*.iso' /build ./private
resonate ignore remove /build`,
		long: `Files that match a pattern are neither sent nor received on this machine. Nothing is deleted anywhere. Patterns
have gitignore's syntax, take effect at once, and are not synced; for all machines, write them to a .resonateignore file.
Quote them for the shell, and put one that begins with a dash after --.

A path such as ./private, src/out or ~/shared/secret means that one path, seen from the working directory.
The daemon need not be running, so you can add patterns before the first start.`,
		takes: dirFromPaths,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			remove := set.Bool("remove", false, "remove the given patterns")
			return func(ctx context.Context, operands []string) error {
				verb, operands, err := ignoreVerb(c, operands, *remove)
				if err != nil {
					return err
				}
				do := func(list patterns.List) error {
					if verb == "list" {
						return listPatterns(ctx, c, list)
					}
					return changePatterns(ctx, c, list, verb, operands)
				}
				err = c.withDaemon(ctx, func(client *control.Client) error { return do(client) })
				if !locate.IsStopped(err) || verb != "add" && !locate.HasMarker(c.dir) {
					return err
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				log := slog.New(terminal.NewHandler(c.Err, slog.LevelWarn))
				return do(patterns.Stopped{Dir: c.dir, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, Log: log})
			}
		},
	}
}

// ignoreVerb splits the verb from the patterns. Without a verb, patterns are added, or removed with -remove.
func ignoreVerb(c *call, operands []string, remove bool) (verb string, rest []string, err error) {
	switch verb, rest = c.verb(operands); {
	case remove:
		verb, rest = "remove", operands
	case len(operands) > 0 && operands[0] != verb:
		verb = "add"
	}
	switch {
	case verb == "list" && len(rest) > 0:
		err = failure.Usage{Cause: "list takes no pattern", Remedy: "to ignore the name list: resonate ignore add list"}
	case verb != "list" && len(rest) == 0:
		err = c.usage("name the pattern to be " + pastTense[verb])
	}
	return verb, rest, err
}

var pastTense = map[string]string{"add": "added", "remove": "removed"}

// changePatterns adds or removes the patterns that the operands stand for, and prints how many.
func changePatterns(ctx context.Context, c *call, list patterns.List, verb string, operands []string) (err error) {
	change, stored := list.Ignore, []control.Pattern(nil)
	if verb == "remove" {
		change = list.Unignore
		if stored, err = list.Ignored(ctx); err != nil {
			return err
		}
	}
	all, converted := slices.Clone(operands), ""
	for i, operand := range operands {
		if slices.Contains(stored, control.Pattern{Pattern: operand}) {
			continue // remove it as it is listed
		}
		if all[i], err = patterns.FromOperand(c.dir, operand); err != nil {
			return err
		}
		if all[i] != operand {
			converted += fmt.Sprintf("    %s is the pattern %s\n", display.Name(operand), display.Name(all[i]))
		} else if verb == "add" && patterns.Outside(c.dir, operand) {
			fmt.Fprintf(c.Err, "resonate: %s is outside the folder; as a pattern it means %s\n",
				display.Name(operand), display.Name(c.dir+operand))
		}
	}
	n, err := change(ctx, all)
	if err != nil {
		return err
	}
	done := pastTense[verb]
	return c.print(map[string]int{done: n}, done+" "+display.Count(n, "pattern", "patterns")+"\n"+converted)
}

func listPatterns(ctx context.Context, c *call, list patterns.List) error {
	all, err := list.Ignored(ctx)
	if err != nil {
		return err
	}
	const none = "this machine has no ignore patterns of its own\n"
	return printList(c, all, none, func(p control.Pattern) string { return display.Name(p.Pattern) })
}
