package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/failure"
	"resonate/control"
)

func eventsCommand() command {
	return command{
		name:     "events",
		operands: "[-since T]",
		short:    "print events as they happen, one JSON object per line",
		example:  "resonate events | grep conflict",
		long: `Prints a line for each change that is sent or received, and for conflicts, peer connections, locks, held
changes and pauses. The first line is the event "listening". It runs until a signal (exit code 0) or until
the daemon stops (5). A slow reader loses events, and gets an event with their number. docs/events.md
lists the kinds and their fields.`,
		define: func(set *flag.FlagSet, c console) action {
			dir := dirFlag(set)
			since := set.String("since", "", "first print the events since this `time`: the time of the last event you read, or 2h for two hours ago")
			return func(ctx context.Context, operands []string) error {
				if err := folderOperand("events", dir, operands); err != nil {
					return err
				}
				from, err := config.ParseTime(*since, time.Now())
				if err != nil {
					return failure.Usage{Command: "events", Cause: fmt.Sprintf("invalid value %q for -since: %v", *since, err)}
				}
				return withDaemon(ctx, *dir, func(_ string, client *control.Client) error { return printEvents(ctx, c, client, from) })
			}
		},
	}
}

// printEvents prints events until ctx is done. Given a time, it first prints those missed since then.
func printEvents(ctx context.Context, c console, client *control.Client, since time.Time) error {
	out := json.NewEncoder(c.Out)
	out.SetEscapeHTML(false)
	report := func(e control.Event) error {
		if err := out.Encode(e); err != nil {
			return fmt.Errorf("print events: %w", err)
		}
		return nil
	}
	err := client.Events(ctx, func(e control.Event) error {
		if e.Kind == control.EventListening && !since.IsZero() {
			if err := reportMissed(ctx, client, since, e.Time, report); err != nil {
				return err
			}
		}
		return report(e)
	})
	if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
		return nil
	}
	return err
}
