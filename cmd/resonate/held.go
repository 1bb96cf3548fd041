package main

import (
	"context"
	"errors"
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

func heldCommand() command {
	return command{
		name:     "held",
		operands: "[list|approve|revert] [PATH...] [-json]",
		verbs:    []string{"list", "approve", "revert"},
		short:    "list, approve or revert changes that need approval",
		example: `resonate held
resonate held revert photos`,
		long: `The daemon holds back a burst that deletes or rewrites a large part of the folder (see its flag -hold),
and files that a crash may have damaged. "approve" sends them to the peers. "revert" fetches the previous
versions from a peer; "resonate wait" returns when that is done. Without paths, both apply to all held
changes.

On a receive-only node all local changes are held, and cannot be approved. "revert" undoes them, and moves new files
to the history.`,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			return func(ctx context.Context, operands []string) error {
				verb := "list"
				if len(operands) > 0 {
					verb, operands = operands[0], operands[1:]
				}
				if verb != "list" && verb != "approve" && verb != "revert" {
					return failure.Usage{Command: "held", Cause: "want list, approve or revert, not " + display.Name(verb)}
				}
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					paths, err := allInFolder(folder, operands)
					if err != nil {
						return err
					}
					switch verb {
					case "approve":
						n, err := client.Approve(ctx, paths)
						return settled(c, *asJSON, "approved", operands, n, err)
					case "revert":
						n, err := client.Revert(ctx, paths)
						return settled(c, *asJSON, "reverting", operands, n, err)
					}
					return listHeld(ctx, c, client, paths, *asJSON)
				})
			}
		},
	}
}

func allInFolder(folder string, operands []string) ([]string, error) {
	var paths []string
	for _, operand := range operands {
		path, err := locate.Path(folder, operand)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// settled prints how many changes were approved or reverted. It fails if the operands match none.
func settled(c console, asJSON bool, done string, operands []string, n int, err error) error {
	if err != nil {
		return err
	}
	if n == 0 && len(operands) > 0 {
		return failure.New(display.Name(strings.Join(operands, " ")), errors.New("no changes are held at that path"), "list the held changes with: resonate held")
	}
	if asJSON {
		return printJSON(c.Out, map[string]int{done: n})
	}
	_, err = fmt.Fprintf(c.Out, "%s %s\n", done, display.Count(n, "change", "changes"))
	return err
}

// listHeld prints the held changes at and below the given paths, or all.
func listHeld(ctx context.Context, c console, client *control.Client, paths []string, asJSON bool) error {
	all, err := client.Held(ctx)
	if err != nil {
		return err
	}
	held := heldBelow(all, paths)
	if asJSON {
		return printJSON(c.Out, held)
	}
	_, err = io.WriteString(c.Out, renderHeldList(held, time.Local))
	return err
}

// heldBelow returns the held changes at or below one of paths, or all if there is no path.
func heldBelow(held []control.Held, paths []string) []control.Held {
	if len(paths) == 0 {
		return held
	}
	some := []control.Held{}
	for _, h := range held {
		for _, p := range paths {
			if p == "" || h.Path == p || strings.HasPrefix(h.Path, p+"/") {
				some = append(some, h)
				break
			}
		}
	}
	return some
}

// renderHeldList formats held changes, grouped by cause, with times in the given zone.
func renderHeldList(held []control.Held, zone *time.Location) string {
	if len(held) == 0 {
		return "no changes are held\n"
	}
	var b strings.Builder
	for _, group := range byCause(held) {
		fmt.Fprintf(&b, "%s; %s\n", display.Text(group[0].Cause), display.Text(group[0].Remedy))
		for _, h := range group {
			fmt.Fprintf(&b, "    %s  %-9s  %s\n", h.Since.In(zone).Format(time.DateTime), h.Kind, display.Name(h.Path))
		}
	}
	return b.String()
}

// byCause groups changes by cause and remedy, in the order of first appearance.
func byCause(held []control.Held) [][]control.Held {
	type why struct{ cause, remedy string }
	place := map[why]int{}
	var groups [][]control.Held
	for _, h := range held {
		w := why{h.Cause, h.Remedy}
		i, known := place[w]
		if !known {
			i = len(groups)
			place[w] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], h)
	}
	return groups
}
