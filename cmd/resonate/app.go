package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"
	"github.com/xrash/smetrics"

	"resonate/internal/daemon/config"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// appOf converts the command table for urfave/cli, which selects the command and parses its flags. Operands bypass it,
// because it drops the "--" before another command.
func appOf(table []command, operands []string, c console) *cli.Command {
	app := &cli.Command{
		Name: "resonate", Writer: c.Out, ErrWriter: c.Err,
		HideHelp: true, HideVersion: true, // both are commands of the table
		ExitErrHandler: func(context.Context, *cli.Command, error) {}, // the default would exit the process
	}
	for _, cmd := range table {
		set, do := cmd.prepare(c)
		typed := map[string]string{}
		app.Commands = append(app.Commands, cmd.forCLI(set, typed, c.Env, func(ctx context.Context) error {
			if cmd.takes != nil {
				if err := cmd.takes(set, operands); err != nil {
					return err
				}
			}
			if err := cmp.Or(cmd.checkScopes(set, operands), cmd.resolvePart(ctx, set, operands, c.Env)); err != nil {
				return err
			}
			if err := cmd.resolveMount(set, operands, c.Env); err != nil {
				return err
			}
			if err := cmd.checkTyped(set, typed, operands, c.Env); err != nil {
				return err
			}
			(&call{console: c}).warn(config.UnlikelyValues(set)...)
			return do(ctx, operands)
		}))
	}
	return app
}

// checkTyped applies config.CheckTyped to the flags and their variables. It passes a value that the folder has already,
// so that an existing script or unit keeps working.
func (cmd command) checkTyped(set *flag.FlagSet, typed map[string]string, operands []string, env func(string) string) (refusal error) {
	set.VisitAll(func(f *flag.Flag) {
		source, value := "-"+f.Name, typed[f.Name]
		if value == "" {
			source, value = config.Variable(f.Name), env(config.Variable(f.Name))
		}
		if err := config.CheckTyped(f.Name, value); err != nil && !isStored(set, operands, env, f.Name, value) {
			refusal = failure.Usage{Command: cmd.name, Cause: fmt.Sprintf("invalid value %q for %s: %v", value, source, err)}
		}
	})
	return refusal
}

// isStored reports whether the folder that a command line names has a value for a setting already.
func isStored(set *flag.FlagSet, operands []string, env func(string) string, key, value string) bool {
	h, err := config.FindHomes(env)
	if err != nil {
		return false
	}
	s := config.New()
	if f := set.Lookup("config"); f != nil {
		s.Config = f.Value.String()
		_ = s.Load(h, env("HOME")) // the command reports a faulty file
	}
	if f := set.Lookup("dir"); f != nil {
		s.Dir = cmp.Or(f.Value.String(), s.Dir)
	}
	if s.Dir == "" && len(operands) > 0 && locate.CheckDirectory(operands[0]) == nil {
		s.Dir = operands[0]
	}
	top, err := locate.Folder(s.Dir)
	return err == nil && h.IsStored(top, env("HOME"), key, value)
}

// undefinedFlag begins the message of urfave/cli about an unknown flag.
const undefinedFlag = "flag provided but not defined: "

// forCLI returns the command with the flags of set. It runs do once they are parsed, and typed has their texts.
func (cmd command) forCLI(set *flag.FlagSet, typed map[string]string, env func(string) string, do func(context.Context) error) *cli.Command {
	out := &cli.Command{
		Name: cmd.name, Category: cmd.group, Usage: cmd.short, ArgsUsage: cmd.operands, Description: cmd.long,
		HideHelp: true, // "resonate why help" is about a file
		OnUsageError: func(_ context.Context, _ *cli.Command, err error, _ bool) error {
			problem := failure.Usage{Command: cmd.name, Cause: err.Error()}
			if unknown, ok := strings.CutPrefix(problem.Cause, undefinedFlag); ok {
				problem.Suggestion = nearestFlag(unknown, flagsOf([]command{cmd}))
			}
			return problem
		},
		Action: func(ctx context.Context, parsed *cli.Command) error {
			if parsed.Args().Present() { // urfave/cli takes a word such as -5 for an operand
				return failure.Usage{Command: cmd.name, Cause: undefinedFlag + parsed.Args().First()}
			}
			if err := config.FromVariables(set, env); err != nil {
				return failure.Usage{Command: cmd.name, Cause: err.Error()}
			}
			return do(ctx)
		},
	}
	set.VisitAll(func(f *flag.Flag) { out.Flags = append(out.Flags, &passedFlag{f, set, typed}) })
	return out
}

// passedFlag adapts one of our flags to urfave/cli. It passes values to our set, so that the set knows which flags were
// given.
type passedFlag struct {
	*flag.Flag
	set   *flag.FlagSet
	typed map[string]string
}

func (f passedFlag) PreParse() error { return nil }

func (f passedFlag) PostParse() error { return nil }

func (f passedFlag) Get() any { return f.Value }

func (f passedFlag) Names() []string { return []string{f.Name} }

func (f passedFlag) IsSet() bool { return false } // never called by us

func (f passedFlag) String() string { return "-" + f.Name }

func (f passedFlag) Set(_, s string) error {
	f.typed[f.Name] = s
	return f.set.Set(f.Name, s)
}

func (f passedFlag) IsBoolFlag() bool { return config.IsSwitch(f.Flag) }

// nearestFlag returns the known flag that a mistyped one probably means, with its dash, or "" if none is similar.
func nearestFlag(typed string, known map[string]bool) string {
	name, _ := flagName(typed)
	if meant := nearest(name, slices.Sorted(maps.Keys(known))); meant != "" {
		return "-" + meant
	}
	return ""
}

// alike is the similarity from which a name counts as a typo of another. Equal names have 1.
const alike = 0.87

// nearest returns the name that was probably meant, or "" if none is similar. It uses the metric of urfave/cli, whose
// own suggestion has no threshold.
func nearest(typed string, names []string) string {
	best, meant := alike, ""
	for _, name := range names {
		if near := smetrics.JaroWinkler(typed, name, 0.7, 4); near >= best {
			best, meant = near, name
		}
	}
	return meant
}
