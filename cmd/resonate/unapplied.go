package main

import (
	"context"
	"flag"
	"maps"
	"slices"
	"strings"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// This file refuses the flags that a command would not apply. Environment variables are meant for all commands, and
// are never refused.

// A flagScope limits some flags of a command: to some verbs, or to lines with or without another flag.
type flagScope struct {
	flags, verbs  []string
	with, without string
}

// flagScopes returns the limits of a command's flags, as far as the command does not check them itself.
func flagScopes(command string) []flagScope {
	settings := settingFlags()
	words := strings.Fields
	gitignore := words("gitignore")
	return map[string][]flagScope{
		"clients": {{flags: words("rights"), verbs: words("add")}},
		"cluster": {{flags: words("nodes http"), verbs: words("run")}, {flags: words("json"), verbs: words("status take-over")}},
		"config":  {{flags: settings, without: "machine"}, {flags: gitignore, verbs: words("set"), without: "machine"}},
		"devices": {{flags: words("read-only key ttl gitignore"), verbs: words("add")}},
		"hooks":   {{flags: words("path timeout"), verbs: words("add")}},
		"ignore":  {{flags: gitignore, verbs: words("list")}},
		"invite":  {{flags: append(settingFlags(), "ttl", "read-only", "reusable", "ephemeral", "gitignore"), without: "cancel"}, {flags: words("only"), with: "cancel"}},
		"offers":  {{flags: slices.Concat(settings, gitignore), verbs: words("accept")}, {flags: words("json"), verbs: words("list")}},
		"peers":   {{flags: gitignore, verbs: words("trust")}},
		"service": {
			{flags: slices.Concat(settings, gitignore), verbs: words("install"), without: "all"},
			{flags: words("follow"), verbs: words("logs")}, {flags: words("json"), verbs: words("status")},
		},
		"start":  {{flags: gitignore, without: "all"}},
		"store":  {{flags: gitignore, verbs: words("create join")}},
		"sync":   {{flags: gitignore, without: "dry-run"}},
		"unlock": {{flags: words("why"), with: "force"}},
		"web":    {{flags: words("at open port"), without: "sign-out"}},
	}[command]
}

// settingFlags returns the names of the daemon's flags, except -dir.
func settingFlags() (names []string) {
	config.New().Flags.VisitAll(func(f *flag.Flag) {
		if f.Name != "dir" {
			names = append(names, f.Name)
		}
	})
	return names
}

// checkScopes refuses a flag that has no effect on this command line.
func (cmd command) checkScopes(set *flag.FlagSet, operands []string) error {
	given := config.GivenFlags(set)
	isOn := func(name string) bool { return set.Lookup(name).Value.String() == "true" }
	for _, scope := range flagScopes(cmd.name) {
		i := slices.IndexFunc(scope.flags, func(name string) bool { return given[name] })
		var cause string
		switch {
		case i < 0:
			continue
		case scope.verbs != nil && !slices.Contains(scope.verbs, slices.Concat(operands, cmd.verbs)[0]):
			cause = "is only for resonate " + cmd.name + " " + strings.Join(scope.verbs, " or ")
		case scope.with != "" && !isOn(scope.with):
			cause = "needs -" + scope.with
		case scope.without != "" && isOn(scope.without):
			cause = "has no effect with -" + scope.without
		default:
			continue
		}
		return failure.Usage{Command: cmd.name, Cause: "-" + scope.flags[i] + " " + cause}
	}
	return nil
}

// checkRunning refuses the settings on a command line that the daemon of the folder top, if it has one, does not have.
// The command deals with those in handled itself. The flags for the log are about the command's own.
func (c *call) checkRunning(ctx context.Context, top string, flags *config.Settings, handled ...string) error {
	settings := settingFlags()
	given := slices.DeleteFunc(slices.Sorted(maps.Keys(config.GivenFlags(flags.Flags))), func(name string) bool {
		return !slices.Contains(settings, name) || slices.Contains(handled, name) || name == "log-level" || name == "log-json"
	})
	if len(given) == 0 {
		return nil
	}
	st := locate.Daemon(ctx, top)
	if st == nil {
		return nil
	}
	recorded, err := runner.Open(top, nil, runner.Pairing, c.Env)
	if err != nil {
		return err
	}
	for _, name := range given {
		value, has := flags.Flags.Lookup(name).Value.String(), recorded.Settings.Flags.Lookup(name).Value.String()
		remedy := "to change the folder's setting: resonate config set " + display.ShellWord(name+"="+value) + " -dir " + display.ShellPath(top)
		switch name {
		case "mode":
			has = st.Mode
		case "exclude": // the recorded ones may have been removed since
			has, remedy = "", "add the patterns with resonate ignore, then "+c.cmd.name+" without -exclude"
		case "port":
			if flags.Port == 0 { // any port
				continue
			}
		case "fresh":
			remedy = "stop it first: resonate stop " + display.ShellPath(top)
		}
		if value != has || slices.Contains(st.Restart, name) {
			return failure.Usage{Cause: "-" + name + " has no effect on a daemon that is already running", Remedy: remedy}
		}
	}
	return nil
}
