package main

import (
	"context"
	"errors"
	"flag"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func leaveCommand() command {
	return command{
		name:     "leave",
		operands: "[-yes] [-json]",
		short:    "remove this node from the folder's members",
		example:  "resonate leave -dir ~/shared",
		long: `The files stay, but changes are no longer synced. Members that are offline learn of it from the others. If
no member is connected, run "resonate peers forget" on another node instead. To return, join again. resonate remove does this too,
and also stops the folder.

It first names the files that only this machine stores. If there are any, it asks on a terminal.

This node's vote on locks moves to another node first. If that is impossible, and the others need a take-over, the
command says so.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			yes := set.Bool("yes", false, "do not ask")
			return func(ctx context.Context, operands []string) error {
				return c.withDaemon(ctx, func(client *control.Client) error { return leave(ctx, c, client, *yes) })
			}
		},
	}
}

// A leaveResult is the output of leave -json.
type leaveResult struct {
	Left          bool `json:"left"`
	NeedsTakeOver bool `json:"needs_take_over,omitempty"` // as in control.Quorum

	LastCopies *control.LastCopies `json:"last_copies,omitempty"`
}

func leave(ctx context.Context, c *call, client *control.Client, yes bool) error {
	found, err := askLastCopies(ctx, client, "")
	last := display.LastCopyWarning("", found, err)
	if err := c.confirmLastCopies(ctx, last, "Leave anyway?", yes); err != nil {
		return err
	}
	err = client.Leave(ctx)
	unanswered := errors.Is(err, control.ErrTimeout)
	if err != nil && !unanswered {
		return err
	}
	q, _ := client.Quorum(ctx) // the node has left, even if its daemon has stopped since
	text := "left: the files stay, and are no longer synced\n"
	remedy := "check on another node that it was removed: resonate peers"
	if q.NeedsTakeOver {
		const advice = "the other machines have no locks without this one's vote: run resonate cluster take-over on one of them"
		text, remedy = text+advice+"\n", remedy+"; "+advice
	}
	if unanswered {
		return failure.New("leave", errors.New("this node has left, but not all connected members have answered"), remedy)
	}
	return c.print(leaveResult{true, q.NeedsTakeOver, last}, text)
}
