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

func electCommand() command {
	return command{
		name:     "elect",
		operands: "NAME [-ttl T] [-why TEXT] -- CMD...",
		short:    "run a command on one machine; when that dies, on another",
		example:  "resonate elect mailer -- ./send-mail",
		long: `Waits until this machine is the one that holds NAME, and then runs CMD for as long as it is. When that is lost, because
the machine was cut off or somebody has unlocked NAME by force, CMD is sent SIGTERM, and SIGKILL after a third of -ttl;
then it waits for its turn again. When CMD ends by itself, elect ends with its exit code, and another machine has its turn.
Before another one begins, CMD has been ended here: but after an unlock by force the next one begins at once, and a machine
that is suspended meanwhile notices only when it wakes up. So what CMD works on should check the number in
RESONATE_LOCK_TOKEN, which only grows.`,
		runs: true,
		define: func(set *flag.FlagSet, c console) action {
			dir := dirFlag(set)
			ttl := config.Duration(lockrun.TTL)
			set.Var(&ttl, "ttl", "let another machine have its turn when this one was not heard of for this `time`")
			why := set.String("why", "", "tell this `text` in resonate locks")
			return func(ctx context.Context, operands []string) error {
				name, argv, err := nameAndCommand("elect", operands)
				if err != nil {
					return err
				}
				return withDaemon(ctx, *dir, func(_ string, client *control.Client) error {
					g, err := lockrun.New(c, client, argv)
					if err != nil {
						return err
					}
					defer g.Close()
					q := control.LockRequest{
						Resource: control.Resource{Name: name}, TTL: time.Duration(ttl), Wait: lockrun.ElectWait, Owner: userName(c.Env), Why: *why,
					}
					if q.Why == "" {
						q.Why = "elected to run " + display.CommandLine(argv)
					}
					if err := q.Check(); err != nil {
						return err
					}
					return lockrun.Elect(ctx, g, q)
				})
			}
		},
	}
}

// nameAndCommand reads the operands NAME -- CMD.
func nameAndCommand(command string, operands []string) (name string, argv []string, err error) {
	operands, argv, err = splitRun(command, operands)
	switch {
	case err != nil:
		return "", nil, err
	case len(operands) != 1 || argv == nil:
		return "", nil, failure.Usage{Command: command, Cause: "want NAME -- CMD"}
	}
	r := control.Resource{Name: operands[0]}
	return operands[0], argv, r.Check()
}
