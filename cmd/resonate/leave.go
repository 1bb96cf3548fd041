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
		short:    "take this machine out of the folder's members",
		page:     "service",
		example:  "resonate leave -dir ~/shared",
		long:     `The files stay. Usually you want resonate remove, which also stops the folder.`,
		takes:    noOperands,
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
	err = control.Leave(ctx, client)
	unanswered := errors.Is(err, control.ErrTimeout)
	if err != nil && !unanswered {
		return err
	}
	q, _ := client.Quorum(ctx) // the node has left, even if its daemon has stopped since
	text := "left: the files stay, and are no longer synced\n"
	remedy := "to check that it was removed, run on another machine: resonate peers"
	if q.NeedsTakeOver {
		const advice = "the other machines cannot lock files or merge edits until you run resonate cluster take-over on one of them"
		text, remedy = text+advice+"\n", remedy+"; "+advice
	}
	if unanswered {
		return failure.New("leave", errors.New("this machine has left, but not all connected members have answered"), remedy)
	}
	return c.print(leaveResult{true, q.NeedsTakeOver, last}, text)
}
