package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/conflicts"
	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/pkg/appfiles"
)

func historyCommand() command {
	return command{
		name:     "history",
		operands: "[list] [PATH] [-local] [-v] [-json]",
		verbs:    []string{"list"},
		alone:    true,
		short:    "list earlier versions of all files, or of PATH",
		page:     "history",
		example:  "resonate history report.txt",
		long: `Each machine keeps the files that resonate has replaced or deleted there. To get a version back, give
its time to resonate restore -at. For a file named list, run resonate history list list.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.verboseFlag(set)
			local := set.Bool("local", false, "list only this folder's history, without asking the peers")
			return func(ctx context.Context, operands []string) error {
				_, operands = c.verb(operands)
				return c.withPath(ctx, operands, func(path string, client *control.Client) error {
					list := control.ListAllHistory
					if *local {
						list = control.OwnHistory
					}
					all, err := list(ctx, client, path)
					if err != nil {
						return err
					}
					if path != "" {
						copies, err := conflicts.Archived(ctx, client, path)
						if err != nil {
							return err
						}
						all.Versions = append(all.Versions, copies...)
					}
					for _, why := range all.Unasked {
						fmt.Fprintf(c.Err, "resonate: the list may be incomplete: %s\n", display.Text(why))
					}
					if c.brief() {
						return c.print(all.Versions, historyTable(all.Versions, path, time.Local))
					}
					return c.print(all.Versions, renderHistory(all.Versions, time.Local))
				})
			}
		},
	}
}

// keptTime is the layout for the time at which a version was replaced. restore -at accepts it. It rounds down, so that
// it selects this version and not the next.
const keptTime = "2006-01-02 15:04:05.000"

// renderHistory formats one line for each version, with times in the given zone.
func renderHistory(kept []control.Version, zone *time.Location) string {
	if len(kept) == 0 {
		return "no earlier versions\n"
	}
	var b strings.Builder
	for _, k := range kept {
		fmt.Fprintf(&b, "%s  %-10s %10s  %s", k.Time.In(zone).Format(keptTime), k.Kind, display.Bytes(k.Size), display.Name(k.Path))
		if k.StoredAs != "" {
			fmt.Fprintf(&b, "  (as %s)", display.Name(k.StoredAs))
		}
		if k.Peer != "" {
			fmt.Fprintf(&b, "  (on %s)", display.Name(k.Peer))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// historyTable is renderHistory for a terminal: with a heading, and what has happened to each version. It only
// counts the swap files of editors, unless named is one.
func historyTable(kept []control.Version, named string, zone *time.Location) string {
	if len(kept) == 0 {
		return renderHistory(nil, zone)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%-9s %-*s  %-10s %10s  %s\n", "WAS", len(keptTime), "AT", "KIND", "SIZE", "PATH")
	hidden := 0
	for i, k := range kept {
		if k.Path != named && appfiles.IsSwapFile(k.Path) {
			hidden++
			continue
		}
		fmt.Fprintf(&b, "%-9s %s", display.Text(cmp.Or(k.Ended, "kept")), renderHistory(kept[i:i+1], zone))
	}
	if hidden > 0 {
		fmt.Fprintf(&b, "and %s of editors' swap and lock files (to list them, add -v)\n", display.Count(hidden, "version", "versions"))
	}
	return b.String()
}

// historyLine describes the size of a history for the status.
func historyLine(h control.HistorySize) string {
	text := display.Count(h.Versions, "version", "versions") + ", " + display.Bytes(h.Bytes)
	if h.Inodes > 0 {
		text += ", " + display.Count(int(h.Inodes), "inode", "inodes")
	}
	return text
}
