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
		short:    "run all started folders and the page, in the foreground",
		example:  "resonate host",
		long: `The host is one process for all folders that you have started, with one port and one bandwidth limit. It also serves the
page of resonate web. A folder that is missing, stuck or failing does not stop the others. resonate start runs the host
for you; use this command for a service manager other than systemd. SIGHUP reloads the settings.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			supervise := set.Bool(service.SupervisorFlag, false, "run the host as a child: restart it after a failure, and write its log to host.log")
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
