package main

import (
	"context"
	"errors"
	"flag"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/child"
	"resonate/internal/daemon/hooks"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

// restartTime is how long on-change waits for a daemon that has stopped, as each does briefly for a changed setting.
const restartTime = 10 * time.Second

func onChangeCommand() command {
	return command{
		name:     "on-change",
		operands: "[PATH] -- CMD...",
		short:    "run a command when changes arrive from other machines",
		example:  "resonate on-change site -- make publish",
		long: `Stays in the foreground, and runs CMD a second after the last change has arrived. Local changes do not
count. CMD never runs twice at once, and a failure does not end on-change. It exits when the daemon has been stopped
for ten seconds. For a permanent setup, use resonate hooks.`,
		runs:  true,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			return func(ctx context.Context, operands []string) error {
				before, argv, err := splitRun(c, operands)
				switch {
				case err != nil:
					return err
				case argv == nil:
					return c.usage("want a command after --")
				}
				return c.withPath(ctx, before, func(path string, client *control.Client) error {
					p, err := child.Find(argv)
					if err != nil {
						return err
					}
					c.In = nil // the command runs unattended
					return runOnChange(ctx, c, client, path, p)
				})
			}
		},
	}
}

// runOnChange runs a program after changes from peers, until the daemon is gone, or ctx is done, which is no error.
func runOnChange(ctx context.Context, c *call, client *control.Client, path string, p child.Program) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel(nil)
	trigger := hooks.NewTrigger(path, false)
	running.Go(func() {
		for trigger.Wait(ctx) == nil {
			err := locate.WithDaemon(ctx, c.dir, func(now *control.Client) error {
				_, err := control.AwaitWhole(ctx, now, path)
				return err
			})
			if errors.Is(err, control.ErrNoDaemon) {
				continue // its return sets off the trigger
			}
			if err = hooks.Run(ctx, p, c.console); errors.As(err, new(failure.Exit)) {
				cancel(err) // it cannot be started
			} else if err != nil && ctx.Err() == nil {
				c.warn(err.Error())
			}
		}
	})
	err := client.Events(ctx, trigger.Note)
	// Any error is retried, because the socket of a node that stops still accepts connections for a moment.
	end := time.Now().Add(restartTime)
	for time.Now().Before(end) && timers.Sleep(ctx, redialPause) == nil {
		if c.isOpening(ctx, c.dir) {
			end = time.Now().Add(restartTime)
			continue
		}
		listened := false
		err = locate.WithDaemon(ctx, c.dir, func(again *control.Client) error {
			return again.Events(ctx, func(e control.Event) error {
				if e.Kind == control.EventListening {
					listened = true
					trigger.Fire()
				}
				return trigger.Note(e)
			})
		})
		if listened {
			end = time.Now().Add(restartTime)
		}
	}
	if cause := context.Cause(ctx); errors.As(cause, new(failure.Exit)) {
		return cause
	} else if cause != nil {
		return nil
	}
	return err
}
