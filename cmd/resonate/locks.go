package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/control"
)

func locksCommand() command {
	return command{
		name:     "locks",
		operands: "[list] [PATH] [-json]",
		verbs:    []string{"list"},
		short:    "list locks, their holders, and who is waiting",
		example:  "resonate locks",
		long: `Lists all locks in the cluster, or those that cover PATH or are below it. Nodes cache locks after use, and
release them on request. Cached locks are only counted; -json lists them, marked "delegated".`,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			return func(ctx context.Context, operands []string) error {
				if len(operands) > 0 && operands[0] == "list" {
					operands = operands[1:]
				}
				if len(operands) > 1 {
					return failure.Usage{Command: "locks", Cause: "one path at most"}
				}
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					var on control.Resource
					if len(operands) == 1 {
						rel, err := locate.Path(folder, operands[0])
						if err != nil {
							return err
						}
						on = control.Resource{Path: rel, Below: true}
					}
					list, err := client.Locks(ctx, on)
					if err != nil {
						return err
					}
					if *asJSON {
						return printJSON(c.Out, list)
					}
					_, err = io.WriteString(c.Out, renderLocks(list, time.Now(), time.Local))
					return err
				})
			}
		},
	}
}

// renderLocks formats each resource with its holders, and its waiters below.
func renderLocks(list []control.Lock, now time.Time, zone *time.Location) string {
	var b strings.Builder
	delegated, nodes := 0, map[string]bool{}
	for _, l := range list {
		switch {
		case l.Delegated:
			delegated++
			nodes[l.Node] = true
		case l.State == "held":
			fmt.Fprintf(&b, "%-32s  %s\n", display.Resource(l.Resource), display.Holder(l, now, zone))
		default:
			fmt.Fprintf(&b, "    %s waits for %s, %s\n", display.Owner(l), display.Resource(l.Resource), display.Since(l, now, zone))
		}
	}
	if b.Len() == 0 {
		b.WriteString("nothing is locked\n")
	}
	if delegated > 0 {
		fmt.Fprintf(&b, "%s %s, released on request\n", display.Count(len(nodes), "node has", "nodes have"), display.Count(delegated, "cached lock", "cached locks"))
	}
	return b.String()
}
