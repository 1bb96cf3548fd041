package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"slices"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/ignorefile"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/terminal"
)

func ignoreCommand() command {
	return command{
		name:     "ignore",
		operands: "[list|add|remove] [PATTERN...] [-remove] [-json]",
		verbs:    []string{"list", "add", "remove"},
		short:    "list, add or remove this machine's ignore patterns",
		page:     "ignore",
		example:  "resonate ignore '*.iso' ./private",
		long: `Files that match a pattern are neither sent nor received here, and nothing is deleted. Patterns have
gitignore's syntax. To ignore files on all machines, write the patterns to a .resonateignore file instead.

A path such as ./private means only that path. You can add patterns before the folder first starts. If a later pattern
overrides yours, the command names it and exits with 1.

With -gitignore or -gitignore=false, and no pattern, it decides for all machines whether .gitignore files count.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.gitignoreFlag(set)
			remove := set.Bool("remove", false, "remove the given patterns")
			return func(ctx context.Context, operands []string) error {
				verb, operands, err := ignoreVerb(c, operands, *remove)
				if err != nil {
					return err
				}
				if c.gitignore != nil {
					if verb != "list" {
						return c.usage("-gitignore takes no pattern")
					}
					return answerGitignore(ctx, c)
				}
				return withPatterns(ctx, c, verb == "add", func(list patterns.List) error {
					if verb == "list" {
						return listPatterns(ctx, c, list)
					}
					return changePatterns(ctx, c, list, verb, operands)
				})
			}
		},
	}
}

// withPatterns hands the patterns of the command's folder to do, whether or not its daemon runs. With mayBeNew, the
// folder need not be a synced one yet.
func withPatterns(ctx context.Context, c *call, mayBeNew bool, do func(patterns.List) error) error {
	err := c.withDaemon(ctx, func(client *control.Client) error { return do(client) })
	if !locate.IsStopped(err) || !mayBeNew && !locate.HasMarker(c.dir) {
		return err
	}
	stopped, err := stoppedFolder(c)
	if err != nil {
		return err
	}
	return do(stopped)
}

// stoppedFolder returns the rules of the command's folder, whose daemon is not running.
func stoppedFolder(c *call) (patterns.Stopped, error) {
	h, err := config.FindHomes(c.Env)
	log := slog.New(terminal.NewHandler(c.Err, slog.LevelWarn))
	return patterns.Stopped{Dir: c.dir, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, Log: log}, err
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

// changePatterns adds or removes the patterns that the operands stand for, prints how many, and checks the effect.
func changePatterns(ctx context.Context, c *call, list patterns.List, verb string, operands []string) (err error) {
	change, goals, stored := list.Ignore, ignorefile.Adding, []control.Pattern(nil)
	if verb == "remove" {
		change, goals = list.Unignore, ignorefile.Removing
		if stored, err = list.Ignored(ctx); err != nil {
			return err
		}
	}
	all, converted := slices.Clone(operands), ""
	for i, operand := range operands {
		if slices.Contains(stored, control.Pattern{Pattern: operand}) {
			continue // remove it as it is listed
		}
		if verb == "remove" && operand == ".resonateignore" {
			operand = "./" + operand // the missing rule file of the working directory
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
	if verb == "remove" {
		c.warn(readdedWarnings(c, all)...)
	}
	overrides, err := patterns.Overrides(ctx, c.dir, list, goals(all))
	if err != nil {
		return err
	}
	unusable, err := warnOfUnusable(ctx, c, list)
	if err != nil {
		return err
	}
	overrides = slices.DeleteFunc(overrides, func(o ignorefile.Override) bool { return slices.Contains(unusable, o.File) })
	return printChange(c, verb, n, converted, overrides)
}

// warnOfUnusable warns of the rule files that cannot be used, and returns their paths.
func warnOfUnusable(ctx context.Context, c *call, list patterns.List) (files []string, _ error) {
	problems, err := patterns.Unusable(ctx, list)
	for _, p := range problems {
		c.warn(display.Name(p.Path) + ": " + display.Text(p.Cause) + "\n  " + display.Text(p.Remedy))
		files = append(files, p.Path)
	}
	return files, err
}

// printChange prints how many patterns have changed. It fails if they are overridden, unless the user has only removed
// one of several rules that ignore a path.
func printChange(c *call, verb string, n int, converted string, overrides []ignorefile.Override) error {
	done := pastTense[verb]
	result, text := map[string]any{done: n}, done+" "+display.Count(n, "pattern", "patterns")
	if len(overrides) > 0 {
		result["overridden"], text = overrides, text+", but another rule takes precedence"
	}
	if err := c.print(result, text+"\n"+converted); err != nil {
		return err
	}
	err := patterns.Explain(c.dir, overrides)
	if err != nil && verb == "remove" && !slices.ContainsFunc(overrides, func(o ignorefile.Override) bool { return !o.Ignored }) {
		c.warn(err.Error() + "\n  " + adviceOf(err))
		return nil
	}
	return err
}

// readdedWarnings returns a warning for each removed pattern that the folder's settings add again.
func readdedWarnings(c *call, removed []string) (warnings []string) {
	f, err := runner.Open(c.dir, nil, runner.Command, c.Env)
	if err != nil {
		return nil // the next start reports it
	}
	for _, p := range removed {
		if slices.Contains(f.Settings.Exclude, p) {
			warnings = append(warnings, display.Name(p)+" comes back at the next start, unless you also remove it from the folder's setting exclude")
		}
	}
	return warnings
}

func listPatterns(ctx context.Context, c *call, list patterns.List) error {
	all, err := list.Ignored(ctx)
	if err != nil {
		return err
	}
	if _, err := warnOfUnusable(ctx, c, list); err != nil {
		return err
	}
	const none = "this machine has no ignore patterns of its own\n"
	return printList(c, all, none, func(p control.Pattern) string { return display.Name(p.Pattern) })
}
