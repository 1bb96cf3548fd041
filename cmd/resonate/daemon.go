package main

import (
	"cmp"
	"context"
	"flag"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/server"
	"resonate/service"
)

func daemonCommand() command {
	return command{
		name:     daemonName,
		operands: "-dir DIR [-port N] [-peer HOST:PORT]...",
		short:    "keep a folder in step with its peers, until a signal ends it",
		example: `resonate -dir ~/shared
resonate -dir ~/shared -peer ssh://you@desktop/~/shared`,
		long: `DIR may be empty or filled, here and at the peers: at the first meeting the folders become their union, nothing
is deleted, and files that differ are kept both. A peer that is away is tried again; nothing is lost meanwhile.
Daemons of one user on one machine trust each other with nothing set up; everyone else is refused.
SIGINT and SIGTERM end the daemon cleanly; a second one kills it.`,
		define: func(set *flag.FlagSet, c console) action {
			s := config.Define(set)
			file := set.String("config", "", "read what flags and variables leave open from this `file`: NAME in the folder of configurations, or a path")
			return func(ctx context.Context, operands []string) error {
				manager := service.FromEnvironment()
				err := startDaemon(ctx, s, *file, operands, manager, c)
				if err != nil {
					_ = manager.Status("failed: " + err.Error()) // the error itself goes to the log
				}
				return err
			}
		},
	}
}

// startDaemon completes and checks the settings, and runs the daemon with them.
func startDaemon(ctx context.Context, s *config.Settings, file string, operands []string, manager *service.Manager, c console) error {
	if err := s.Load(file, c.Env); err != nil {
		return err
	}
	h, homesErr := config.FindHomes(c.Env)
	if len(operands) == 0 && homesErr == nil {
		if err := makeFirst(s, h); err != nil {
			return err
		}
	}
	if err := cmp.Or(s.Check(operands), homesErr); err != nil {
		return err
	}
	return server.Run(ctx, s, h, manager, c, nil)
}
