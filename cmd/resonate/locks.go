package main

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
)

func locksCommand() command {
	return command{
		name:     "locks",
		operands: "[list] [PATH] [-json]",
		verbs:    []string{"list"},
		short:    "list locks, their holders, and who is waiting",
		page:     "advanced/locks",
		example:  "resonate locks",
		long: `A machine keeps a lock after use until another one asks for it. Only -json lists these locks, as
"delegated".`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			return func(ctx context.Context, operands []string) error {
				_, operands = c.verb(operands)
				return c.withPath(ctx, operands, func(path string, client *control.Client) error {
					on := control.Resource{Path: path, Below: len(operands) == 1}
					list, err := client.Locks(ctx, on)
					if err != nil {
						if list = client.LastCheckOuts(ctx, on); len(list) > 0 && !c.asJSON {
							fmt.Fprint(c.Out, "checked out when locks were last available:\n", renderLocks(list, time.Now(), time.Local))
						}
						return err
					}
					return c.print(list, renderLocks(list, time.Now(), time.Local))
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
		case l.Delegated && !l.Overdue && l.State == "held":
			delegated++
			nodes[l.Node] = true
		case l.State == "held":
			fmt.Fprintf(&b, "%-32s  %s\n", display.Resource(l.Resource), display.Holder(l, now, zone))
		default:
			fmt.Fprintf(&b, "    %s\n", display.Waiter(l, now, zone))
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
