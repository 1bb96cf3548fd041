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
		page:     "advanced/locks",
		example:  "resonate elect mailer -- ./send-mail",
		long: `Runs CMD while this machine holds the lock NAME. If the lock is lost, elect stops CMD and waits again.
If CMD exits, elect exits with its code, and another machine takes over.

After resonate unlock -force, or when a machine is suspended, CMD may briefly run on two machines. To detect that, use
the token in RESONATE_LOCK_TOKEN.`,
		runs: true,
		part: always(meansFolder),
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
					Why: cmp.Or(*why, "elected to run "+display.Program(argv)),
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
