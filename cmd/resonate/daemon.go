package main

import (
	"cmp"
	"context"
	"errors"
	"flag"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/server"
	"resonate/node"
	"resonate/service"
)

func daemonCommand() command {
	return command{
		name:     daemonName,
		operands: "-dir DIR [-port N] [-peer HOST:PORT]...",
		short:    "sync a folder with its peers, in the foreground",
		example: `resonate -dir ~/shared
resonate -dir ~/shared -peer ssh://you@desktop/~/shared`,
		long: `DIR may already contain files, here and on the peers. The first sync merges the folders: nothing is
deleted, and if a file differs, both versions are kept. The daemon keeps trying to reach peers that are
offline, and they catch up when they return. Daemons of the same user on one machine trust each other
automatically; all others must be paired first (resonate invite). SIGINT or SIGTERM stops the daemon
cleanly; a second signal kills it.`,
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			file := set.String("config", "", "read settings from this `file`: NAME for ~/.config/resonate/NAME.toml, or a path. Flags and environment variables override it")
			yes := yesFlag(set)
			return func(ctx context.Context, operands []string) error {
				manager := service.FromEnvironment()
				err := startDaemon(ctx, s, *file, *yes, operands, manager, c.console)
				if err != nil {
					_ = manager.Status("failed: " + err.Error()) // the error itself goes to the log
				}
				return err
			}
		},
	}
}

// startDaemon completes and checks the settings, and runs the daemon with them.
func startDaemon(ctx context.Context, s *config.Settings, file string, yes bool, operands []string, manager *service.Manager, c console) error {
	if err := s.Load(file, c.Env); err != nil {
		return err
	}
	if err := noOperands(s.Flags, operands); err != nil {
		return err
	}
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return cmp.Or(s.Check(), err)
	}
	undo := locate.Remember(s.Dir, h.State)
	if err := makeFirst(s, h); err != nil {
		return err
	}
	if err := s.Check(); err != nil {
		return err
	}
	if err := firstContact(s, h, yes, c).BeforeDaemon(ctx); err != nil {
		return errors.Join(err, undo())
	}
	return server.Run(ctx, s, h, manager, c, nil)
}

// runDaemon checks the settings, and runs the daemon for another command. begin is that of server.Run.
func runDaemon(ctx context.Context, c *call, s *config.Settings, begin func(context.Context, *node.Node) error) error {
	h, err := config.FindHomes(c.Env)
	if err := cmp.Or(s.Check(), err); err != nil {
		return err
	}
	return server.Run(ctx, s, h, service.FromEnvironment(), c.console, begin)
}
