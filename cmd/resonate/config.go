package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/network/portmap"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
	"resonate/internal/ui/locate"
)

func configCommand() command {
	return command{
		name:     "config",
		operands: "[show|check] [NAME...] [-json] | set [-machine] KEY=VALUE...",
		verbs:    []string{"show", "check", "set"},
		short:    "show, check or change the settings of your folders",
		page:     "settings",
		example:  "resonate config set mode=receive -dir ~/backup",
		long: `"show" prints each setting and its source. "check" lists errors, and then exits with 2. "set" saves and
applies settings. The keys are the daemon's flags, and an empty value restores the default.`,
		settings: true,
		part: func(l commandLine) partRule {
			if l.verb == "set" && l.grants() {
				return refusesPart
			}
			return meansFolder
		},
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			c.jsonFlag(set)
			c.gitignoreFlag(set)
			machine := set.Bool("machine", false, "show or set the settings of this machine, instead of a folder's")
			set.Lookup("dir").Usage = "only this `folder`; with NAME, it replaces the one in the file"
			return func(ctx context.Context, operands []string) error {
				verb, operands := c.verb(operands)
				switch {
				case *machine:
					return machineConfig(ctx, c, s, verb, operands)
				case verb == "set":
					return setConfig(ctx, c, s, operands)
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				if top, ok := folderInPlaceOfName(h, operands); ok && s.Dir == "" {
					operands, _ = nil, set.Set("dir", top) // any text is valid
				}
				files, err := h.Select(operands)
				if err != nil {
					return err
				}
				if len(operands) == 0 && config.GivenFlags(set)["dir"] {
					if files, err = recordOf(h, s.Dir, c.Env("HOME")); err != nil {
						return err
					}
					if len(files) == 0 && verb == "show" {
						return c.print([]config.Listing{}, display.Name(s.Dir)+" has no stored settings; to add one: resonate config set\n")
					}
				}
				s.NoteOrigins(c.Env)
				if verb == "check" {
					_, machineErr := h.Machine()
					if machineErr == nil {
						c.warn(h.Warnings(c.Env("HOME"), files...)...)
					}
					return cmp.Or(checkConfigs(c, s, files), machineErr)
				}
				return showConfigs(c, s, h, files)
			}
		},
	}
}

// folderInPlaceOfName returns the folder that the only operand is a directory of, unless that names a configuration.
func folderInPlaceOfName(h config.Homes, operands []string) (top string, ok bool) {
	if len(operands) != 1 || locate.CheckDirectory(operands[0]) != nil {
		return "", false
	}
	f, _ := h.File(operands[0]) // Select reports the error
	if info, err := os.Stat(f.Path); err == nil && !info.IsDir() {
		return "", false
	}
	return locate.Enclosing(operands[0])
}

// recordOf returns the file with the settings of the folder dir, if it has one.
func recordOf(h config.Homes, dir, home string) ([]config.File, error) {
	top, err := locate.Abs(dir)
	if err != nil {
		return nil, err
	}
	f, err := h.Record(top, home)
	if f.Path == "" {
		return nil, err
	}
	return []config.File{f}, err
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

// machineConfig shows, checks or sets the settings of the machine.
func machineConfig(ctx context.Context, c *call, flags *config.Settings, verb string, operands []string) error {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	m := admin.New(h, c.Env)
	if verb == "set" {
		values, err := assignments(c, flags, operands, "machine")
		if err != nil {
			return err
		}
		file, err := m.SetMachine(ctx, values)
		if err != nil {
			return err
		}
		if slices.Contains(operands, config.PublicKey+"=") && portmap.IsOpen(h.Store().Dir()) {
			c.warn("cannot close the port in the router, so it stays open until its lease ends, within an hour")
		}
		if err := printSet(c, operands, file); err != nil || values.Get(config.PublicKey) == "" {
			return err
		}
		_, err = fmt.Fprintln(c.Out, "public address:", display.Text(health.PublicAddress(host.PublicAddress(ctx, h))))
		return err
	}
	if _, err := h.Machine(); err != nil || len(operands) > 0 {
		return cmp.Or(err, c.usage("-machine takes no NAME"))
	}
	values, err := m.MachineSettings()
	text := "# " + display.Name(h.Store().SettingsPath()) + "\n"
	for _, key := range config.MachineKeys {
		text += fmt.Sprintf("%-9s %s\n", key, cmp.Or(display.Text(values[key]), "(default)"))
	}
	return cmp.Or(err, c.print(values, text))
}

// assignments parses the KEY=VALUE operands of set, which takes only the allowed flags.
func assignments(c *call, flags *config.Settings, operands []string, allowed ...string) (url.Values, error) {
	for name := range config.GivenFlags(flags.Flags) {
		if !slices.Contains(allowed, name) {
			return nil, c.usage("set takes no flag -" + name + ": write settings as KEY=VALUE")
		}
	}
	values := url.Values{}
	for _, operand := range operands {
		key, value, ok := strings.Cut(operand, "=")
		if !ok {
			return nil, c.usage("want KEY=VALUE, not " + display.Name(operand))
		}
		values.Add(key, value)
	}
	if len(values) == 0 {
		return nil, c.usage("want KEY=VALUE, such as max-send=2MB")
	}
	return values, nil
}

func printSet(c *call, operands []string, file string) error {
	s := config.New()
	for _, operand := range operands {
		key, value, _ := strings.Cut(operand, "=")
		_ = s.Set(key, value) // only the machine has some keys
	}
	c.warn(config.UnlikelyValues(s.Flags)...)
	_, err := fmt.Fprintf(c.Out, "set %s in %s\n", display.Text(strings.Join(operands, ", ")), display.Name(file))
	return err
}

// setConfig changes keys of a folder's configuration, given as KEY=VALUE.
func setConfig(ctx context.Context, c *call, flags *config.Settings, operands []string) error {
	values, err := assignments(c, flags, operands, "dir", "gitignore")
	if err != nil {
		return err
	}
	top, err := locate.Folder(flags.Dir)
	h, homesErr := config.FindHomes(c.Env)
	if err := cmp.Or(err, homesErr); err != nil {
		return withoutMkdir(err)
	}
	if err := c.settleGitignore(ctx, top, values.Get("peer") != ""); err != nil {
		return err
	}
	saved, err := admin.New(h, c.Env).Set(ctx, top, values)
	if err != nil {
		return err
	}
	printChanges(c, saved)
	return printSet(c, operands, saved.File)
}
