package main

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/folder"
	"resonate/internal/ui/locate"
)

func daemonCommand() command {
	return command{
		name:     daemonName,
		operands: "-dir DIR [-port N] [-peer HOST:PORT]...",
		short:    "sync a folder with its peers, in the foreground",
		page:     "settings",
		example:  "resonate -dir ~/shared -peer you@desktop:shared",
		long: `The first sync merges the folders, and deletes nothing. Folders of one user on one machine trust each
other. Others need an SSH login or resonate invite. Ctrl-C or SIGTERM stops the daemon cleanly, and a second signal
kills it.`,
		part: always(makesFolder),
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			set.StringVar(&s.Config, "config", "", "read settings from this `file`; a plain NAME means ~/.config/resonate/NAME.toml")
			yes := yesFlag(set)
			c.gitignoreFlag(set)
			c.way.define(set)
			return func(ctx context.Context, operands []string) error {
				manager := service.FromEnvironment()
				err := startDaemon(ctx, s, *yes, operands, manager, c)
				if err != nil {
					_ = manager.Status("failed: " + err.Error()) // the error itself goes to the log
				}
				return err
			}
		},
	}
}

func startDaemon(ctx context.Context, flags *config.Settings, yes bool, operands []string, manager *service.Manager, c *call) error {
	if err := noOperands(flags.Flags, operands); err != nil {
		return err
	}
	f, err := runner.Open("", flags, runner.Daemon, c.Env)
	if err != nil {
		return err
	}
	undo := locate.Remember(f.Settings.Dir, f.Homes.State)
	shell := c.Env
	if manager != nil { // a service has none
		shell = func(string) string { return "" }
	}
	if _, err := prepareDaemon(ctx, f, yes, shell, c); err != nil {
		return errors.Join(err, undo())
	}
	f.Manager = manager
	upgradeUnits(ctx, manager, f.Homes, c.console)
	return f.Run(ctx, c.console, nil)
}

// upgradeUnits corrects the installed units of an earlier release, if systemd has started this process.
func upgradeUnits(ctx context.Context, manager *service.Manager, h config.Homes, c console) {
	if manager == nil {
		return
	}
	if err := service.UpgradeUnits(ctx, h.Config); err != nil {
		fmt.Fprintf(c.Err, "resonate: cannot update the service's unit: %v: write it again with resonate start\n", err)
	}
}

// prepareDaemon asks what has to be asked before a daemon starts, and hands it the shell with the variables env. It
// creates a new folder that an ssh peer will fill.
func prepareDaemon(ctx context.Context, f *runner.Folder, yes bool, env func(string) string, c *call) (*handover, error) {
	s := f.Settings
	logins, err := c.newHandover(s.Dir, f.Homes, env, s.Peers)
	if err != nil {
		return nil, err
	}
	made, err := makeFirst(s, f.Homes)
	if err == nil {
		err = locate.CheckDirectory(s.Dir)
	}
	if err == nil && !yes {
		err = f.ConfirmDropped(ctx, c.console)
	}
	if err == nil {
		err = c.settleForPeers(ctx, s, yes)
	}
	if err == nil {
		err = firstContact(s, f.Homes, made, yes, c.console).BeforeDaemon(logins.context(ctx))
	}
	if err == nil {
		c.warn(made.Note())
		err = logins.makeNode(s)
	}
	if err != nil {
		return nil, err
	}
	return logins, logins.deliver(ctx)
}

// openNamed opens the folder dir, or else the one that contains the working directory. It may be missing only if
// makeFirst would create it.
func openNamed(dir string, flags *config.Settings, role runner.Role, env func(string) string) (*runner.Folder, error) {
	top, notFound := locate.Folder(dir)
	if h, err := config.FindHomes(env); err == nil && errors.As(notFound, new(locate.OutsideError)) {
		here, _ := locate.Abs(".") // it has just been found
		for _, known := range folder.Folders(h.State) {
			if _, inside := locate.Below(known, here); inside {
				folder.RestoreCleaned(known, h.State)
			}
		}
		top, notFound = locate.Folder(dir)
	}
	if notFound != nil && !errors.Is(notFound, locate.ErrMissing) {
		return nil, notFound
	}
	f, err := runner.Open(top, flags, role, env)
	if notFound != nil && (err != nil || !isFirst(f.Settings, f.Homes)) {
		return nil, notFound
	}
	return f, err
}
