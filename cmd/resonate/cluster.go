package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"resonate/cmd/resonate/internal/localnodes"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
)

func clusterCommand() command {
	return command{
		name:     "cluster",
		operands: "[status|take-over|run] [-yes] [-json] [-nodes N] [-http HOST:PORT]",
		verbs:    []string{"status", "take-over", "run"},
		short:    "show the lock service, take it over, or run a local test cluster",
		page:     "advanced/locks",
		example:  "resonate cluster status",
		long: `"status" lists the voters, which are the machines that grant locks. A majority of them must be
connected.

"take-over" releases all locks, and makes this machine the only voter. Use it only if the others are lost for good, or
both sides will grant locks.

"run" starts several daemons with the HTTP API in ./resonate-cluster, for experiments.`,
		part: verbRules{"status": meansFolder, "take-over": meansFolder, "run": makesFolder}.of,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			yes := set.Bool("yes", false, "take over without asking")
			nodes := set.Int("nodes", localnodes.DefaultCount, "with run: the `number` of daemons")
			http := config.HTTPAddress(localnodes.DefaultHTTP)
			set.Var(&http, "http", "with run: the first daemon's HTTP address, as `host:port`")
			return func(ctx context.Context, operands []string) error {
				verb, rest := c.verb(operands)
				if len(rest) > 0 {
					return c.usage("want status, take-over or run")
				}
				if verb == "run" {
					return localnodes.RunCluster(ctx, c.Out, c.dir, *nodes, http)
				}
				c.cmd.alone = verb == "take-over"
				return c.withDaemon(ctx, func(client *control.Client) error {
					if verb == "take-over" {
						connectTemporary(ctx, client) // a voter that can be reached must not look lost
					}
					q, err := client.Quorum(ctx)
					if err == nil && verb == "take-over" {
						q, err = takeOver(ctx, c.console, client, q, *yes)
					}
					if err != nil {
						return err
					}
					return c.print(q, renderQuorum(q))
				})
			}
		},
	}
}

// takeOver lists the voters, asks for confirmation, and makes this node the only voter.
func takeOver(ctx context.Context, c console, locker control.Locker, q control.Quorum, yes bool) (control.Quorum, error) {
	if q.Majority {
		return q, failure.New("take over", errors.New("a majority of the voters is connected, and locks are available"), "no take-over is needed; see: resonate cluster")
	}
	if err := q.CheckTakeOver(); err != nil {
		return q, failure.New("take over", err, "nothing was changed; see: resonate status")
	}
	if !yes {
		if _, err := io.WriteString(c.Out, renderQuorum(q)); err != nil {
			return q, err
		}
		ok, err := terminal.Confirm(ctx, c, "Are the disconnected voters permanently lost? [y/N] ")
		if errors.Is(err, terminal.ErrNoTerminal) {
			return q, failure.New("take over", err, "review the list above, then repeat with -yes")
		}
		if err != nil {
			return q, err
		}
		if !ok {
			return q, failure.New("take over", errors.New("not confirmed"), "nothing was changed")
		}
	}
	return locker.TakeOver(ctx)
}

// renderQuorum formats the state of the voters.
func renderQuorum(q control.Quorum) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n", display.Text(q.Line))
	for _, v := range q.Voters {
		name, state := display.Text(cmp.Or(v.Name, v.ID)), "not connected"
		switch {
		case v.Self:
			state = "this machine"
		case v.Connected:
			state = "connected"
		case v.Outdated:
			state = "needs an upgrade"
		}
		if v.Leader {
			state += ", leads"
		}
		if v.Witness {
			state += ", witness"
		}
		fmt.Fprintf(&b, "    %-24s  %s\n", name, state)
	}
	fmt.Fprintf(&b, "    generation %d; %s held, %d waiting\n", q.Generation, display.Count(q.Held, "lock", "locks"), q.Waiting)
	return b.String()
}
