package main

import (
	"context"
	"fmt"
	"time"

	"resonate/control"
	"resonate/replica"
)

// reportMissed reports the events between two times from the audit log. It adds the current locks, because the log has
// only those of its own node.
func reportMissed(ctx context.Context, client *control.Client, since, until time.Time, report func(control.Event) error) error {
	place, err := client.Audit(ctx)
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
		if l.State == "held" && !l.Delegated {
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
