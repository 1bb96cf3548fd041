package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
)

func configCommand() command {
	return command{
		name:     "config",
		operands: "[show|check] [NAME...] [-json]",
		verbs:    []string{"show", "check"},
		short:    "show or check the daemons' configuration files",
		example:  "resonate config check",
		long: `A daemon started with -config NAME reads ~/.config/resonate/NAME.toml. Flags and environment variables
override the file. "show" prints the settings that a daemon started now would use, and the source of each.
"check" lists all errors, and exits with 2 if there are any. Both use all configuration files, unless you
give names or paths.`,
		settings: true,
		define: func(set *flag.FlagSet, c console) action {
			s, asJSON := config.Define(set), jsonFlag(set)
			set.Lookup("dir").Usage = "the `folder`, instead of the one in the file"
			return func(_ context.Context, operands []string) error {
				verb := "show"
				if len(operands) > 0 && (operands[0] == "show" || operands[0] == "check") {
					verb, operands = operands[0], operands[1:]
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				files, err := h.Select(operands)
				if err != nil {
					return err
				}
				s.NoteOrigins(c.Env)
				if verb == "check" {
					return checkConfigs(c, s, files, *asJSON)
				}
				return showConfigs(c, s, h, files, *asJSON)
			}
		},
	}
}

// showConfigs prints the settings that daemons would get from these files, and the flags and variables in s.
func showConfigs(c console, s *config.Settings, h config.Homes, files []config.File, asJSON bool) error {
	list := []config.Listing{}
	for _, f := range files {
		one := s.Clone()
		if err := config.ProblemsError(one.Fill(f, c.Env("HOME"))); err != nil {
			return err
		}
		list = append(list, config.Listing{Name: f.Name, File: f.Path, Settings: one.Describe()})
	}
	if asJSON {
		return printJSON(c.Out, list)
	}
	var b strings.Builder
	for i, one := range list {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.WriteString(config.Render(one))
	}
	if len(list) == 0 {
		fmt.Fprintf(&b, "there is no configuration in %s\n", display.Name(h.Dir()))
	}
	_, err := io.WriteString(c.Out, b.String())
	return err
}

// checkedConfig is the verdict on a file, as "resonate config check -json" prints it.
type checkedConfig struct {
	Name     string   `json:"name,omitempty"`
	File     string   `json:"file"`
	Problems []string `json:"problems"`
}

// checkConfigs reports the errors in each file, and the clashes between them.
func checkConfigs(c console, s *config.Settings, files []config.File, asJSON bool) error {
	var all []*config.Settings
	var problems []config.Problem
	list := []checkedConfig{}
	for _, f := range files {
		one := s.Clone()
		found := one.Fill(f, c.Env("HOME"))
		if len(found) == 0 {
			found = append(one.Problems(), one.Clashes(all)...)
			all = append(all, one)
		}
		verdict := checkedConfig{Name: f.Name, File: f.Path, Problems: []string{}}
		for _, p := range found {
			verdict.Problems = append(verdict.Problems, p.Error())
		}
		problems, list = append(problems, found...), append(list, verdict)
		if len(found) == 0 && !asJSON {
			if _, err := fmt.Fprintf(c.Out, "%s: ok\n", display.Name(f.Path)); err != nil {
				return err
			}
		}
	}
	if len(problems) > 0 && !asJSON { // lists all, where other commands report the first
		for _, p := range problems {
			fmt.Fprintf(c.Err, "resonate: %s\n", p)
		}
		return failure.Exit{Code: exitUsage}
	}
	if asJSON {
		if err := printJSON(c.Out, list); err != nil {
			return err
		}
	}
	return config.ProblemsError(problems)
}
