package main

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"resonate/cmd/resonate/internal/failure"
	"resonate/control"
)

func leaveCommand() command {
	return command{
		name:    "leave",
		short:   "remove this node from the folder's members",
		example: "resonate leave -dir ~/shared",
		long: `The files stay, but changes are no longer synced. Members that are offline learn of it from the others. If
no member is connected, run "resonate peers forget" on another node instead. To rejoin, stop the daemon,
and join again with -fresh.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			return func(ctx context.Context, operands []string) error {
				return c.withDaemon(ctx, func(client *control.Client) error {
					err := client.Leave(ctx)
					if errors.Is(err, control.ErrTimeout) {
						return failure.New("leave", errors.New("this node has left, but not all connected members have answered"),
							"check on another node that it was removed: resonate peers")
					}
					if err == nil {
						_, err = fmt.Fprintln(c.Out, "left: the files stay, and are no longer synced")
					}
					return err
				})
			}
		},
	}
}
