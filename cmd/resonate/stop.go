package main

import (
	"context"
	"flag"
	"fmt"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/control"
)

func stopCommand() command {
	return command{
		name:     "stop",
		operands: "[FOLDER]",
		short:    "stop the daemon of a folder",
		example:  "resonate stop ~/shared",
		long: `Stops the daemon cleanly, as Ctrl-C does, and waits until it has released the folder. Changes that are not sent
yet are sent after the next start. A service stays stopped until resonate start, or until you log in again; to remove it, use
resonate service uninstall.`,
		takes: folderOperand,
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			return func(ctx context.Context, operands []string) error {
				return c.withDaemon(ctx, func(client *control.Client) error {
					defer c.warnIfSilent()()
					if err := client.Stop(ctx); err != nil {
						return failure.New("stop the daemon", err, "send it SIGTERM instead; resonate status shows its pid")
					}
					_, err := fmt.Fprintf(c.Out, "stopped %s; start it with: %s\n", display.Name(c.dir), startAdvice(c.dir))
					return err
				})
			}
		},
	}
}
