package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/url"
	"strings"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/manage"
)

func configCommand() command {
	return command{
		name:     "config",
		operands: "[show|check] [NAME...] [-json] | set KEY=VALUE...",
		verbs:    []string{"show", "check", "set"},
		short:    "show, check or change the settings of your folders",
		example: `resonate config check
resonate config set mode=receive history-age=365d -dir ~/backup`,
		long: `A daemon started with -config NAME reads ~/.config/resonate/NAME.toml. Flags and environment variables
override the file. "show" prints the settings that a daemon started now would use, and the source of each.
"check" lists all errors, and exits with 2 if there are any. Both use all configuration files, unless you
give names or paths.

"set" changes the configuration of one folder, and applies it to its daemon if that is running. The keys are the daemon's
flags. An empty value restores the default; repeat peer or exclude to set a list.`,
		settings: true,
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			c.jsonFlag(set)
			set.Lookup("dir").Usage = "the `folder`, instead of the one in the file"
			return func(ctx context.Context, operands []string) error {
				verb, operands := c.verb(operands)
				if verb == "set" {
					return setConfig(ctx, c, s, operands)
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

// setConfig changes keys of a folder's configuration, given as KEY=VALUE.
func setConfig(ctx context.Context, c *call, flags *config.Settings, operands []string) error {
	for name := range config.GivenFlags(flags.Flags) {
		if name != "dir" {
			return c.usage("set takes no flag -" + name + ": write settings as KEY=VALUE")
		}
	}
	values := url.Values{}
	for _, operand := range operands {
		key, value, ok := strings.Cut(operand, "=")
		if !ok {
			return c.usage("want KEY=VALUE, not " + display.Name(operand))
		}
		values.Add(key, value)
	}
	if len(values) == 0 {
		return c.usage("want KEY=VALUE, such as mode=receive")
	}
	top, err := locate.Folder(flags.Dir)
	h, homesErr := config.FindHomes(c.Env)
	if err := cmp.Or(err, homesErr); err != nil {
		return withoutMkdir(err)
	}
	saved, err := manage.New(h, c.Env).Set(ctx, top, values)
	if err != nil {
		return err
	}
	printChanges(c, saved)
	_, err = fmt.Fprintf(c.Out, "set %s in %s\n", display.Text(strings.Join(operands, ", ")), display.Name(saved.File))
	return err
}
