package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/daemon/runner"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
)

func startCommand() command {
	return command{
		name:     "start",
		operands: "[FOLDER [USER@HOST:PATH]] [-all] [-yes]",
		settings: true,
		short:    "sync a folder in the background, and keep its settings",
		page:     "service",
		example: `resonate start ~/shared
resonate start ~/code you@build:code`,
		long: `Saves the flags as the folder's settings, and installs a service that starts at each login. If there
can be no service, it says why. If an SSH login fails, start exits with 3, and the folder keeps trying.

Run it again to apply changed settings, or at the new path after you have moved the folder.`,
		part: startsFolder,
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			set.Lookup("dir").Usage = "the `folder` to sync; by default the one that contains the working directory"
			all := set.Bool("all", false, "start all your folders, except those that only resonate sync or SSH logins use")
			yes := yesFlag(set)
			c.gitignoreFlag(set)
			c.way.define(set)
			return func(ctx context.Context, operands []string) error {
				operands, err := s.TakeOperands(operands)
				if err != nil {
					return c.usage(err.Error())
				}
				s.NoteOrigins(c.Env)
				switch err := noOperands(set, operands); {
				case err != nil:
					return err
				case s.Fresh:
					return c.usage(freshOnce)
				case *all && (s.Dir != "" || len(s.GivenKeys()) > 0 || c.way.given()):
					return c.usage("-all takes neither a folder nor settings")
				case *all:
					return startAll(ctx, c, s)
				}
				return startNamed(ctx, c, s, *yes)
			}
		},
	}
}

// freshOnce is why a command that stores settings refuses -fresh.
const freshOnce = "-fresh would discard the sync state at every start: leave it out; to begin again, join the folder again, or remove it first"

// startNamed starts one folder, and says so if it is alone. A removed folder is, like any new one.
func startNamed(ctx context.Context, c *call, flags *config.Settings, yes bool) error {
	err := startFolder(ctx, c, flags.Dir, flags, yes, checkLogins)
	if around, ok := startedAround(c, flags, err); ok {
		flags.Dir = around
		err = startFolder(ctx, c, around, flags, yes, checkLogins)
	}
	if err != nil {
		return err
	}
	top, _ := locate.Folder(flags.Dir) // it has just been opened
	if st := locate.Daemon(ctx, top); st != nil && !st.Folder.Shared && len(st.Peers) == 0 && st.Store == nil {
		fmt.Fprintln(c.Out, aloneNote)
	}
	explainNoService(ctx, c)
	return nil
}

// explainNoService says why the started folders do not run as a service, if that is so.
func explainNoService(ctx context.Context, c *call) {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return
	}
	starter, _ := admin.New(h, c.Env).Starter()
	if why := admin.WhyNoService(ctx, starter); why != nil {
		c.warn("no service was installed: "+display.Text(why.Error()),
			"without a service, run resonate start -all after each restart of this machine; "+
				"to install it once that is fixed, run resonate stop -all, and then resonate start -all")
	}
}

// startedAround returns the folder of the host that a path is part of, if the path was refused as a folder of its own.
// Settings for the part must not change the whole.
func startedAround(c *call, flags *config.Settings, refusal error) (top string, ok bool) {
	top, inside := folderAround(flags.Dir)
	_, nested := errors.AsType[*folder.NestedError](refusal)
	h, err := config.FindHomes(c.Env)
	if !inside || err != nil || len(flags.GivenKeys()) > 0 || !nested && locate.CheckDirectory(flags.Dir) == nil {
		return "", false
	}
	file, configured := h.FileFor(top, c.Env("HOME"))
	return top, configured && h.IsHosted(file.Name)
}

const aloneNote = `it is not shared with any machine; share it with resonate invite or resonate offer
if another machine has this folder, as after resonate remove, run resonate invite there and join again`

// startFolder starts a folder. check, which may be nil, decides whether it then syncs.
func startFolder(ctx context.Context, c *call, dir string, flags *config.Settings, yes bool, check func(ctx context.Context, top string) error) error {
	if err := checkPresent(c, dir); err != nil {
		return err
	}
	f, err := openNamed(dir, flags, runner.Pairing, c.Env)
	if err != nil {
		return err
	}
	top := f.Settings.Dir
	undo := locate.Remember(top, f.Homes.State)
	logins, err := prepareDaemon(ctx, f, yes, c.Env, c)
	if err != nil {
		return errors.Join(err, undo())
	}
	c.warn(runner.FirstWarning(top))
	m := admin.New(f.Homes, c.Env)
	started, err := m.StartWith(ctx, top, flags)
	if err != nil {
		return errors.Join(err, undo())
	}
	printChanges(c, started.Saved)
	c.warn(started.Warnings...)
	if started.Replaced != "" {
		fmt.Fprintf(c.Out, "removed the service %s: the folder now runs with your other folders\n", started.Replaced)
	}
	if err = logins.deliver(ctx); err == nil && check != nil { // the folder may only now have a node
		err = check(ctx, top)
	}
	verb, idle := "syncs", m.WhyIdle(ctx, top)
	if idle != "" || err != nil {
		verb = "runs"
	}
	fmt.Fprintf(c.Out, "%s %s %s; settings: %s\n", display.Name(top), verb, whereStarted(started), display.Name(started.File))
	c.warn(idle)
	return err
}

// checkPresent fails if dir names a folder that was synced there, and is missing now.
func checkPresent(c *call, dir string) error {
	h, homesErr := config.FindHomes(c.Env)
	top, err := locate.Abs(dir)
	if dir == "" || err != nil || homesErr != nil {
		return nil // opening the folder reports those
	}
	folder.RestoreCleaned(top, h.State)
	return admin.New(h, c.Env).CheckPresent(top)
}

// whereStarted describes the process that runs a folder.
func whereStarted(s admin.Started) string {
	where := "in the background, until this machine restarts"
	switch {
	case s.AtLogin:
		where = "in the background, from each login on"
	case s.Hosted && s.Unit != "":
		where = "in the service " + s.Unit
	case s.Unit != "":
		where = "as the service " + s.Unit
	case !s.Hosted && s.WasRunning:
		where = "in the daemon that was running"
	}
	if s.Apart != "" {
		where += " (in a process of its own: " + s.Apart + ")"
	}
	return where
}

// printChanges shows what a new configuration file has taken from the folder's last daemon.
func printChanges(c *call, saved admin.Saved) {
	if len(saved.Taken) > 0 {
		fmt.Fprintf(c.Out, "the folder keeps these settings: %s\n", display.Text(strings.Join(saved.Taken, ", ")))
	}
}

// startAll starts each of the user's folders. It continues after a failure.
func startAll(ctx context.Context, c *call, flags *config.Settings) error {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	tried, failed := 0, 0
	for _, f := range h.Lister(c.Env("HOME")).List(ctx) {
		switch {
		case f.Witness:
			continue
		case f.Err != nil:
			err = fmt.Errorf("start %s: %w", display.Name(f.Path), f.Err)
		case h.UsedByPasses(f.Path, c.Env("HOME")):
			fmt.Fprintf(c.Out, "%s was not started: only resonate sync and SSH logins use it\n", display.Name(f.Path))
			continue
		default:
			err = admin.New(h, c.Env).HoldUnlessStarted(ctx, f.Path, func() error { return startFolder(ctx, c, f.Path, flags, false, nil) })
		}
		if tried++; err != nil {
			failed++
			printError(c.Err, err)
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %s could not be started", failed, display.Count(tried, "folder", "folders"))
	}
	if tried == 0 {
		fmt.Fprintln(c.Out, "no folder to start; add one with: resonate start DIR")
	} else {
		explainNoService(ctx, c)
	}
	return nil
}

// startAdvice returns the command that starts the daemon of a folder with its settings.
func startAdvice(top string) string { return "resonate start " + display.ShellPath(top) }

// goesToHost reports whether invite or join leaves the folder top to the host, instead of running it in the foreground.
// Scripts rely on the latter, and flags may be meant for one run. So the command must have no settings, and a person
// must have typed it, unless the folder belongs to a host that is running.
func goesToHost(ctx context.Context, c *call, top string, flags *config.Settings, except ...string) bool {
	h, err := config.FindHomes(c.Env)
	flags.NoteOrigins(c.Env)
	if err != nil || flags.Fresh || slices.ContainsFunc(flags.GivenKeys(), func(key string) bool { return !slices.Contains(except, key) }) {
		return false
	}
	_, noHost := host.Of(h).Status(ctx)
	file, configured := h.FileFor(top, c.Env("HOME"))
	return noHost == nil && configured && h.IsHosted(file.Name) || terminal.IsInteractive(c.console)
}

// handToHost starts the folder top for invite or join. It reports on standard error, because their output may be JSON.
func handToHost(ctx context.Context, c *call, top string, flags *config.Settings) error {
	quiet := *c
	quiet.Out, quiet.gitignore = c.Err, nil // the command has settled that
	err := startFolder(ctx, &quiet, top, flags, true, nil)
	if err == nil {
		explainNoService(ctx, c)
	}
	return err
}
