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

func electCommand() command {
	return command{
		name:     "elect",
		operands: "NAME [-ttl T] [-why TEXT] -- CMD...",
		short:    "run a command on one machine at a time, with failover",
		example:  "resonate elect mailer -- ./send-mail",
		long: `Waits until this machine holds the lock NAME, and runs CMD for as long as it does. If the lock is lost,
because the machine was disconnected or NAME was unlocked by force, CMD gets SIGTERM, and SIGKILL a third
of -ttl later. Then elect waits for the lock again. If CMD exits by itself, elect exits with its exit
code, and another machine takes over.

CMD stops here before it starts elsewhere, with two exceptions: after unlock -force the next machine starts
immediately, and a suspended machine notices the loss only when it wakes. So the resource that CMD uses should check
the fencing token in RESONATE_LOCK_TOKEN, which increases with each grant.`,
		runs: true,
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			ttl := config.Duration(lockrun.TTL)
			set.Var(&ttl, "ttl", "fail over when this machine has been unreachable for this `time`")
			why := set.String("why", "", "show this `text` in resonate locks")
			return func(ctx context.Context, operands []string) error {
				name, argv, err := nameAndCommand(c, operands)
				if err != nil {
					return err
				}
				q := control.LockRequest{
					Resource: name, TTL: time.Duration(ttl), Wait: lockrun.ElectWait, Owner: userName(c.Env),
					Why: cmp.Or(*why, "elected to run "+display.CommandLine(argv)),
				}
				return c.withDaemon(ctx, func(client *control.Client) error {
					return lockrun.With(c.console, client, argv, func(g *lockrun.Guard) error { return g.Elect(ctx, q) })
				})
			}
		},
	}
}

// nameAndCommand reads the operands NAME -- CMD.
func nameAndCommand(c *call, operands []string) (name control.Resource, argv []string, err error) {
	operands, argv, err = splitRun(c, operands)
	switch {
	case err != nil:
		return name, nil, err
	case len(operands) != 1 || argv == nil:
		return name, nil, c.usage("want NAME -- CMD")
	}
	name.Name = operands[0]
	return name, argv, name.Check()
}
