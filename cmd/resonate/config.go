package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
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
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			c.jsonFlag(set)
			set.Lookup("dir").Usage = "the `folder`, instead of the one in the file"
			return func(_ context.Context, operands []string) error {
				verb, operands := c.verb(operands)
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
					return checkConfigs(c, s, files)
				}
				return showConfigs(c, s, h, files)
			}
		},
	}
}

// showConfigs prints the settings that daemons would get from these files, and the flags and variables in s.
func showConfigs(c *call, s *config.Settings, h config.Homes, files []config.File) error {
	list, texts := []config.Listing{}, []string(nil)
	for _, f := range files {
		one := s.Clone()
		if err := config.ProblemsError(one.Fill(f, c.Env("HOME"))); err != nil {
			return err
		}
		listing := config.Listing{Name: f.Name, File: f.Path, Settings: one.Describe()}
		list, texts = append(list, listing), append(texts, config.Render(listing))
	}
	return c.print(list, cmp.Or(strings.Join(texts, "\n"), "there is no configuration in "+display.Name(h.Dir())+"\n"))
}

// checkedConfig is the verdict on a file, as "resonate config check -json" prints it.
type checkedConfig struct {
	Name     string   `json:"name,omitempty"`
	File     string   `json:"file"`
	Problems []string `json:"problems"`
}

// checkConfigs reports the errors in each file, and the clashes between them.
func checkConfigs(c *call, s *config.Settings, files []config.File) error {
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
		if len(found) == 0 && !c.asJSON {
			if _, err := fmt.Fprintf(c.Out, "%s: ok\n", display.Name(f.Path)); err != nil {
				return err
			}
		}
	}
	if len(problems) > 0 && !c.asJSON { // lists all, where other commands report the first
		for _, p := range problems {
			fmt.Fprintf(c.Err, "resonate: %s\n", p)
		}
		return failure.Exit{Code: exitUsage}
	}
	return cmp.Or(c.print(list, ""), config.ProblemsError(problems))
}
