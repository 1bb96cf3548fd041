package main

import (
	"context"
	"flag"

	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/daemon/service"
)

func hostCommand() command {
	return command{
		name:     "host",
		operands: "[-supervise]",
		short:    "run all started folders and the web page, in the foreground",
		page:     "service",
		example:  "resonate host",
		long: `resonate start does this for you. Use this command with a service manager other than systemd. SIGHUP
reloads the settings.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			supervise := set.Bool(service.SupervisorFlag, false, "restart after a failure, and log to host.log")
			return func(ctx context.Context, _ []string) error {
				manager := service.FromEnvironment()
				h, err := config.FindHomes(c.Env)
				if err == nil && *supervise {
					return admin.New(h, c.Env).Supervise(ctx)
				}
				if err == nil {
					upgradeUnits(ctx, manager, h, c.console)
					err = host.Run(ctx, host.Options{Homes: h, Console: c.console, Manager: manager, Page: webOptions(h, c.Env)})
				}
				if err != nil {
					_ = manager.Status("failed: " + err.Error()) // the error itself goes to the log
				}
				return err
			}
		},
	}
}
