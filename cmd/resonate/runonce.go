package main

import (
	"context"
	"flag"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/lockrun"
	"resonate/control"
)

// runOnceFor is how long after its start a run counts: more than the clocks of machines differ that are set by NTP, and less than the
// shortest period of cron(8), a minute.
const runOnceFor = 50 * time.Second

func runOnceCommand() command {
	return command{
		name:     "run-once",
		operands: "NAME [-for T] [-wait T] [-why TEXT] -- CMD...",
		short:    "run a command on one of the machines that are told to at once",
		example:  "resonate run-once nightly -for 1h -- ./backup.sh",
		long: `For cron on several machines: the first one to ask runs CMD, the others do nothing and exit with 0. A run counts for
all for -for after its start, or until its end where that is later: choose more than the machines' clocks differ, and less
than the time between two runs. When CMD fails, or its machine dies, the run does not count: who is told to the next time
runs it, or, with -wait, who stands by for so long. The exit code of the one that has run CMD is that of CMD.`,
		runs: true,
		define: func(set *flag.FlagSet, c console) action {
			dir := dirFlag(set)
			length, wait := config.Duration(runOnceFor), config.Duration(0)
			set.Var(&length, "for", "a run that succeeds counts for this `time` from its start")
			set.Var(&wait, "wait", "stand by for this `time`, should the run elsewhere fail; less than -for; 0: not at all")
			why := set.String("why", "", "tell this `text` in resonate locks")
			return func(ctx context.Context, operands []string) error {
				name, argv, err := nameAndCommand("run-once", operands)
				if err != nil {
					return err
				}
				if wait > 0 && wait >= length { // it would run a second time, when the first run does not count any more
					return failure.Usage{Command: "run-once", Cause: "-wait has to be less than -for"}
				}
				return withDaemon(ctx, *dir, func(_ string, client *control.Client) error {
					g, err := lockrun.New(c, client, argv)
					if err != nil {
						return err
					}
					defer g.Close()
					q := control.LockRequest{
						Resource: control.Resource{Name: name}, TTL: lockrun.TTL, Wait: time.Duration(wait), Owner: userName(c.Env), Why: *why,
					}
					if q.Why == "" {
						q.Why = "runs once " + display.CommandLine(argv)
					}
					return lockrun.Once(ctx, g, q, time.Duration(length))
				})
			}
		},
	}
}
