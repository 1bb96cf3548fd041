package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/onepass"
	"resonate/cmd/resonate/internal/preview"
	"resonate/internal/survey"
)

func dryRun(ctx context.Context, c *call, p onepass.Pass) error {
	out := c.Out
	var t tally
	err := preview.DryRun(ctx, p.Settings, p.Homes, p.Named, func(c survey.Change) error {
		_, err := fmt.Fprintf(out, "%-12s  %s\n", c.Action, display.Name(c.Path))
		return err
	}, func(o preview.Outcome) {
		if t.add(o.Err == nil, o.Optional, fmt.Sprintf("compare with %s: %v", display.Text(o.Peer), o.Err)) {
			fmt.Fprintf(out, "dry run with %s: %s\n", display.Text(o.Peer), renderOutcome(o))
		}
	})
	return cmp.Or(err, t.err())
}

func renderOutcome(o preview.Outcome) string {
	var parts []string
	for _, a := range []survey.Action{survey.Send, survey.Receive, survey.DeleteHere, survey.DeleteThere} {
		if n := o.Counts[a]; n > 0 {
			parts = append(parts, fmt.Sprintf("%s to %s", display.Number(n), a))
		}
	}
	if n := o.Counts[survey.Conflict]; n > 0 {
		parts = append(parts, display.Number(n)+" changed on both sides")
	}
	text := cmp.Or(strings.Join(parts, ", "), "nothing to do")
	if o.Live {
		return text + "; the daemon is connected to it"
	}
	return fmt.Sprintf("%s; %s the same", text, display.Number(o.Counts[survey.Same]))
}
