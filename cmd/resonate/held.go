package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/preview"
	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
)

func heldCommand() command {
	return command{
		name:     "held",
		operands: "[list|approve|revert] [PATH...] [-json]",
		verbs:    []string{"list", "approve", "revert"},
		alone:    true,
		short:    "list, approve or revert changes that need approval",
		page:     "history",
		example:  "resonate held revert photos",
		long: `resonate does not send changes that may be an accident, such as deleting most of the folder. "approve"
sends them. "revert" gets the previous files back from another machine. Without paths, both apply to all held changes.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			return func(ctx context.Context, operands []string) error {
				verb, rest := c.verb(operands)
				if len(operands) > 0 && operands[0] != verb {
					return c.usage("want list, approve or revert, not " + display.Name(operands[0]))
				}
				return c.withPaths(ctx, rest, func(paths []string, client *control.Client) error {
					settle, done := control.Approve, "approved"
					switch verb {
					case "list":
						return listHeld(ctx, c, client, paths)
					case "revert":
						settle, done = control.Revert, "reverting"
					}
					n, err := settle(ctx, client, paths)
					if err != nil {
						return err
					}
					there, err := c.heldOnDisposables(ctx, verb, paths)
					if err != nil {
						return err
					}
					if n += len(there); n == 0 && len(rest) > 0 {
						return failure.New(display.Name(strings.Join(rest, " ")), errors.New("no changes are held at that path"), "list the held changes with: resonate held")
					}
					if st, err := client.Status(ctx); err == nil && awaitsSync(st) && n > 0 && !c.asJSON {
						defer fmt.Fprintf(c.Out, "%s: %s\n", untilNextSync, passAdvice(ctx, c))
					}
					return c.printCount(done, n, "change")
				})
			}
		},
	}
}

// untilNextSync says that a command has run in a folder without a daemon.
const untilNextSync = "this takes effect when the folder next syncs"

// awaitsSync reports whether a node runs only for a command. That of a login with a connected peer syncs live.
func awaitsSync(st control.Status) bool {
	return st.Temporary && !slices.ContainsFunc(st.Peers, func(p control.Peer) bool { return p.State == "connected" })
}

// passAdvice says how to make a pass with the folder c.dir.
func passAdvice(ctx context.Context, c *call) string {
	switch {
	case folder.IsPortable(c.dir):
		return carriedAdvice(c.dir)
	case preview.OnlyAnswers(ctx, c.dir, c.Env):
		return "run resonate sync on a machine that connects to this one"
	}
	return "resonate sync " + display.ShellPath(c.dir)
}

// carriedAdvice returns the command that syncs a carried folder.
func carriedAdvice(top string) string { return "resonate sync FOLDER -peer " + display.ShellPath(top) }

// listHeld prints the held changes at and below the given paths, or all.
func listHeld(ctx context.Context, c *call, client *control.Client, paths []string) error {
	all, err := control.ListHeld(ctx, client)
	if err != nil {
		return err
	}
	there, err := c.heldOnDisposables(ctx, "list", paths)
	if err != nil {
		return err
	}
	held := append(heldBelow(all, paths), there...)
	return c.print(held, renderHeldList(held, time.Local))
}

// heldBelow returns the held changes at or below one of paths, or all if there is no path.
func heldBelow(held []control.Held, paths []string) []control.Held {
	if len(paths) == 0 {
		return held
	}
	some := []control.Held{}
	for _, h := range held {
		if slices.ContainsFunc(paths, func(p string) bool { return covers(p, h.Path) }) {
			some = append(some, h)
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
		first := group[0]
		fmt.Fprintf(&b, "%s; %s\n", display.Text(first.Cause), display.Text(first.Remedy))
		if first.Sent > 0 {
			fmt.Fprintf(&b, "  %s\n", health.SentBefore(first))
		}
		if first.Approve != "" {
			fmt.Fprintf(&b, "  approve %s\n  revert %s\n", display.Text(first.Approve), display.Text(first.Revert))
		}
		for _, h := range group {
			fmt.Fprintf(&b, "    %s  %-9s  %s\n", h.Since.In(zone).Format(time.DateTime), h.Kind, display.Name(h.Path))
		}
		if len(group) > screenLines {
			fmt.Fprintf(&b, "%s changes; %s\n", display.Number(len(group)), display.Text(first.Remedy))
		}
	}
	return b.String()
}

// screenLines is the length of a list above which its heading may scroll out of a terminal.
const screenLines = 20

// byCause groups changes by cause, remedy and effect, in the order of first appearance.
func byCause(held []control.Held) [][]control.Held {
	type why struct{ cause, remedy, revert string }
	place := map[why]int{}
	var groups [][]control.Held
	for _, h := range held {
		w := why{h.Cause, h.Remedy, h.Revert}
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

// covers reports whether path is at or below dir. "" is the whole folder.
func covers(dir, path string) bool {
	return dir == "" || path == dir || strings.HasPrefix(path, dir+"/")
}
