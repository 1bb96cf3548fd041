package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
)

func eventsCommand() command {
	return command{
		name:     "events",
		operands: "[-since T]",
		short:    "print events as they happen, one JSON object per line",
		page:     "events",
		example:  "resonate events | grep conflict",
		long:     `It exits with 5 when the daemon stops.`,
		takes:    folderOperand,
		part:     always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			since := set.String("since", "", "first print the events since this `time`")
			return func(ctx context.Context, operands []string) error {
				from, err := c.parseTime("since", *since)
				if err != nil {
					return err
				}
				return c.withDaemon(ctx, func(client *control.Client) error { return printEvents(ctx, c, client, from) })
			}
		},
	}
}

// printEvents prints events until ctx is done. Given a time, it first prints those missed since then.
func printEvents(ctx context.Context, c *call, client *control.Client, since time.Time) error {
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

// reportMissed reports the events between two times from the audit log. It adds the current locks, because the log has
// only those of its own node.
func reportMissed(ctx context.Context, client *control.Client, since, until time.Time, report func(control.Event) error) error {
	place, err := control.FlushAudit(ctx, client)
	if err != nil {
		return err
	}
	_, err = replica.ReadAudit(place.State, replica.AuditQuery{Since: since}, func(rec control.Audited) error {
		if !rec.Time.Before(until) {
			return nil
		}
		return report(rec.Event)
	})
	if err != nil {
		return err
	}
	events := []control.Event{{
		Time: until, Kind: "missed", Since: &since,
		Cause: "missed lock events of other nodes cannot be replayed: the locks that are held now follow",
	}}
	locks, err := client.Locks(ctx, control.Resource{})
	if err != nil {
		events[0].Cause = "cannot list the current locks: " + err.Error()
	}
	for _, l := range locks {
		if l.State == "held" && !l.Delegated && l.Program == "" { // no event reports the end of the others
			events = append(events, heldEvent(l, until))
			events[0].Count++
		}
	}
	for _, e := range events {
		if err := report(e); err != nil {
			return err
		}
	}
	return nil
}

func heldEvent(l control.Lock, at time.Time) control.Event {
	e := control.Event{
		Time: at, Kind: "lock-held", Path: l.Resource.Path, Name: l.Resource.Name, Mode: l.Mode, Cause: l.Why,
		Author: &control.NodeName{ID: l.Node, Name: l.Host}, Token: fmt.Sprintf("%d.%d", l.Token.Generation, l.Token.Index),
	}
	if l.Resource.Below {
		e.What = "directory"
	}
	if l.Permits > 0 {
		e.Mode = "permits"
	}
	return e
}
