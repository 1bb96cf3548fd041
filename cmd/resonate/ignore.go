package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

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
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			remove := set.Bool("remove", false, "remove the given patterns")
			return func(ctx context.Context, operands []string) error {
				verb, operands, err := ignoreVerb(operands, *remove)
				if err != nil {
					return err
				}
				top, err := locate.Folder(*dir)
				if err != nil {
					return err
				}
				var list patterns.List
				client, err := locate.Dial(ctx, top)
				if err == nil {
					defer client.Close()
					list = client
				} else if errors.Is(err, control.ErrNoDaemon) && (verb == "add" || locate.HasMarker(top)) {
					list, err = stoppedPatterns(c, top)
				}
				switch {
				case err != nil:
					return err
				case verb == "list":
					return listPatterns(ctx, c, list, *asJSON)
				}
				return changePatterns(ctx, c, list, top, verb, operands, *asJSON)
			}
		},
	}
}

// ignoreVerb splits the verb from the patterns. Without a verb, patterns are added, or removed with -remove.
func ignoreVerb(operands []string, remove bool) (verb string, rest []string, err error) {
	verb, rest = "add", operands
	switch {
	case remove:
		verb = "remove"
	case len(operands) == 0:
		verb = "list"
	case slices.Contains([]string{"list", "add", "remove"}, operands[0]):
		verb, rest = operands[0], operands[1:]
	}
	switch {
	case verb == "list" && len(rest) > 0:
		err = failure.Usage{Cause: "list takes no pattern", Remedy: "to ignore the name list: resonate ignore add list"}
	case verb != "list" && len(rest) == 0:
		err = failure.Usage{Command: "ignore", Cause: "name the pattern to be " + pastTense[verb]}
	}
	return verb, rest, err
}

var pastTense = map[string]string{"add": "added", "remove": "removed"}

func stoppedPatterns(c console, top string) (patterns.List, error) {
	h, err := config.FindHomes(c.Env)
	log := slog.New(terminal.NewHandler(c.Err, slog.LevelWarn))
	return patterns.Stopped{Dir: top, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, Log: log}, err
}

// changePatterns adds or removes the patterns that the operands stand for, and prints how many.
func changePatterns(
	ctx context.Context, c console, list patterns.List, top, verb string, operands []string, asJSON bool,
) (err error) {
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
		if all[i], err = patterns.FromOperand(top, operand); err != nil {
			return err
		}
		if all[i] != operand {
			converted += fmt.Sprintf("    %s is the pattern %s\n", display.Name(operand), display.Name(all[i]))
		} else if verb == "add" && patterns.Outside(top, operand) {
			fmt.Fprintf(c.Err, "resonate: %s is outside the folder; as a pattern it means %s\n",
				display.Name(operand), display.Name(top+operand))
		}
	}
	n, err := change(ctx, all)
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(c.Out, map[string]int{pastTense[verb]: n})
	}
	_, err = fmt.Fprintf(c.Out, "%s %s\n%s", pastTense[verb], display.Count(n, "pattern", "patterns"), converted)
	return err
}

func listPatterns(ctx context.Context, c console, list patterns.List, asJSON bool) error {
	all, err := list.Ignored(ctx)
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(c.Out, all)
	}
	var b strings.Builder
	for _, p := range all {
		fmt.Fprintln(&b, display.Name(p.Pattern))
	}
	if len(all) == 0 {
		b.WriteString("this machine has no ignore patterns of its own\n")
	}
	_, err = io.WriteString(c.Out, b.String())
	return err
}
