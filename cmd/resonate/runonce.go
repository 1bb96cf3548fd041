package main

import (
	"cmp"
	"context"
	"flag"
	"time"

	"resonate/cmd/resonate/internal/lockrun"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
)

// runOnceFor is how long after its start a run counts. It exceeds the clock differences under NTP, and is below a
// minute, the shortest period of cron(8).
const runOnceFor = 50 * time.Second

func runOnceCommand() command {
	return command{
		name:     "run-once",
		operands: "NAME [-for T] [-wait T] [-why TEXT] -- CMD...",
		short:    "run a command on only one of several machines",
		page:     "advanced/locks",
		example:  "resonate run-once nightly -for 1h -- ./backup.sh",
		long: `The first machine runs CMD, and the others exit with 0. A failed run does not count, so the next
machine tries again. Make -for longer than the difference between the machines' clocks, and shorter than the interval
between runs.`,
		runs: true,
		part: always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			length, wait := config.Duration(runOnceFor), config.Duration(0)
			set.Var(&length, "for", "a successful run counts for this `time` from its start")
			set.Var(&wait, "wait", "wait up to this `time` to take over if the other machine's run fails")
			why := set.String("why", "", "show this `text` in resonate locks")
			return func(ctx context.Context, operands []string) error {
				name, argv, err := nameAndCommand(c, operands)
				if err != nil {
					return err
				}
				if wait > 0 && wait >= length { // the command would run again once the first run expires
					return c.usage("-wait must be less than -for")
				}
				q := control.LockRequest{
					Resource: name, TTL: lockrun.TTL, Wait: time.Duration(wait), Owner: userName(c.Env),
					Why: cmp.Or(*why, display.Program(argv)),
				}
				return c.withDaemon(ctx, func(client *control.Client) error {
					return lockrun.With(c.console, client, argv, func(g *lockrun.Guard) error {
						return g.Once(ctx, q, time.Duration(length))
					})
				})
			}
		},
	}
}
