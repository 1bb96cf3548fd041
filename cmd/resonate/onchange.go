package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"resonate/cmd/resonate/internal/child"
	"resonate/internal/control"
	"resonate/internal/ui/display"
)

// quietPeriod is how long no change must arrive before the command runs. Files that are saved together arrive within
// it.
const quietPeriod = time.Second

func onChangeCommand() command {
	return command{
		name:     "on-change",
		operands: "[PATH] -- CMD...",
		short:    "run a command when changes arrive from other machines",
		example:  "resonate on-change site -- make publish",
		long: `Runs CMD one second after the last change from another machine has arrived in the folder, or at or below
PATH. Local changes do not count. CMD never runs twice at once: changes that arrive during a run cause one
more run. If CMD fails, the error is printed, and the next change runs it again. on-change continues until
the daemon stops, or until a signal, which also stops CMD.`,
		runs:  true,
		takes: dirFromPaths,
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
					o := onChange{console: c.console, program: p, path: path, quiet: quietPeriod}
					return o.follow(ctx, client.Events)
				})
			}
		},
	}
}

// onChange runs a program when changes arrive.
type onChange struct {
	console
	program child.Program
	path    string // only changes at or below it count; "": all
	quiet   time.Duration
}

// follow listens until the events end, or ctx is done, which is no error.
func (o *onChange) follow(ctx context.Context, events func(context.Context, func(control.Event) error) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	arrived := make(chan struct{}, 1) // signals that the program should run
	ended := make(chan error, 1)
	go func() {
		ended <- events(ctx, func(e control.Event) error {
			if o.counts(e) {
				select {
				case arrived <- struct{}{}:
				default:
				}
			}
			return nil
		})
	}()
	for {
		select {
		case <-arrived:
		case err := <-ended:
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		for calm := false; !calm; {
			select {
			case <-arrived:
			case <-time.After(o.quiet):
				calm = true
			case <-ctx.Done():
				return nil
			}
		}
		if err := o.run(ctx); err != nil {
			return err
		}
	}
}

// counts reports whether an event may be an incoming change at or below the path, or of a whole parent directory.
func (o *onChange) counts(e control.Event) bool {
	switch e.Kind {
	case "applied", "conflict":
		about := func(path string) bool { return covers(o.path, path) || covers(path, o.path) }
		return about(e.Path) || e.From != "" && about(e.From)
	case control.EventLost: // a lost event may have counted
		return true
	}
	return false
}

// run runs the program until it exits, or ctx is done.
func (o *onChange) run(ctx context.Context) error {
	r, err := o.program.Start(o.console)
	if err != nil {
		return err
	}
	select {
	case code := <-r.Exited:
		if code != exitDone {
			fmt.Fprintf(o.Err, "resonate: %s exited with code %d\n", display.Name(o.program.Name), code)
		}
	case <-ctx.Done():
		r.Terminate()
		<-r.Exited
	}
	return nil
}
