package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func treeCommand() command {
	return command{
		name:     "tree",
		operands: "[PATH] [-depth N] [-deleted] [-json]",
		short:    "list the synced files, in the whole folder or below PATH",
		example:  "resonate tree photos -depth 1",
		long: `Shows the kind, mode, size, modification time and hash of each path. Directories with the same
"content" hash have the same files.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			deleted := set.Bool("deleted", false, "also list deleted paths")
			depth := set.Uint("depth", 0, "list only `n` levels below PATH")
			return func(ctx context.Context, operands []string) error {
				return c.withPath(ctx, operands, func(path string, client *control.Client) error {
					q := control.TreeQuery{Path: path, Depth: int(min(*depth, 1<<20)), Deleted: *deleted}
					err := printTree(ctx, c, client, q)
					if errors.Is(err, control.ErrNotFound) {
						return failure.New(display.Name(operands[0]), errors.New("nothing is synced at that path"), "for details: resonate why "+display.ShellPath(operands[0]))
					}
					return err
				})
			}
		},
	}
}

// printTree prints a tree page by page.
func printTree(ctx context.Context, c *call, client *control.Client, q control.TreeQuery) error {
	out := bufio.NewWriter(c.Out)
	list := jsonList{w: out}
	for more := true; more; {
		page, err := client.Tree(ctx, q)
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			if c.asJSON {
				err = list.add(e)
			} else {
				_, err = out.WriteString(renderTreeEntry(e, time.Local))
			}
			if err != nil {
				return err
			}
		}
		if n := len(page.Entries); n > 0 {
			q.After = page.Entries[n-1].Path
		}
		more = page.More
	}
	if c.asJSON {
		if err := list.end(); err != nil {
			return err
		}
	}
	return out.Flush()
}

// shortHash is as much of a hash as a list shows.
const shortHash = 12

// renderTreeEntry writes one line, with times in the given zone.
func renderTreeEntry(e control.TreeEntry, zone *time.Location) string {
	mode, size, mtime, hash, name := cmp.Or(e.Mode, "-"), "-", "-", "-", display.Name(e.Path)
	if e.MTime != nil {
		mtime = e.MTime.In(zone).Format(time.DateTime)
	}
	switch {
	case e.Below != nil:
		size, hash = display.Bytes(e.Size), fmt.Sprintf("content %.*s state %.*s", shortHash, e.Below.Content, shortHash, e.Below.State)
		if name = display.Name(e.Path + "/"); e.Path == "" {
			name = "."
		}
	case e.Hash != "":
		size, hash = display.Bytes(e.Size), fmt.Sprintf("%.*s", shortHash, e.Hash)
	case e.Target != "":
		name += " -> " + display.Name(e.Target)
	}
	return strings.TrimRight(fmt.Sprintf("%-9s  %4s  %10s  %19s  %-12s  %s", e.Kind, mode, size, mtime, hash, name), " ") + "\n"
}
