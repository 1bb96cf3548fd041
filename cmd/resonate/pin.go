package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/control"
)

func pinCommand() command {
	return command{
		name:     "pin",
		operands: "[PATH...] [-json]",
		short:    "always keep PATH downloaded on a -lazy node",
		example:  "resonate pin music/favourites",
		long: `Downloads PATH and everything in it now, and never evicts it from the cache. Without a path, lists the
pinned paths. This applies only to a daemon that runs with -lazy; any other keeps all files.`,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			return func(ctx context.Context, operands []string) error {
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					paths, err := allInFolder(folder, operands)
					if err != nil {
						return err
					}
					if len(paths) == 0 {
						return listPins(ctx, c, client, *asJSON)
					}
					n, err := client.Pin(ctx, paths)
					return changedPins(c, *asJSON, "pinned", n, err)
				})
			}
		},
	}
}

func unpinCommand() command {
	return command{
		name:     "unpin",
		operands: "PATH... [-json]",
		short:    "remove a pin",
		example:  "resonate unpin music/favourites",
		long:     `Unpinned files stay on this disk until the cache needs the space.`,
		paths:    true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			return func(ctx context.Context, operands []string) error {
				if len(operands) == 0 {
					return failure.Usage{Command: "unpin", Cause: "name the path to unpin", Remedy: "list the pinned paths with: resonate pin"}
				}
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					paths, err := allInFolder(folder, operands)
					if err != nil {
						return err
					}
					n, err := client.Unpin(ctx, paths)
					return changedPins(c, *asJSON, "unpinned", n, err)
				})
			}
		},
	}
}

// changedPins prints how many paths were pinned or unpinned.
func changedPins(c console, asJSON bool, done string, n int, err error) error {
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(c.Out, map[string]int{done: n})
	}
	_, err = fmt.Fprintf(c.Out, "%s %s\n", done, display.Count(n, "path", "paths"))
	return err
}

func listPins(ctx context.Context, c console, client *control.Client, asJSON bool) error {
	paths, err := client.Pinned(ctx)
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(c.Out, paths)
	}
	var b strings.Builder
	for _, p := range paths {
		fmt.Fprintln(&b, shownPath(p))
	}
	if len(paths) == 0 {
		b.WriteString("nothing is pinned\n")
	}
	_, err = io.WriteString(c.Out, b.String())
	return err
}

// shownPath shows a path in the folder, which may be the folder itself.
func shownPath(p string) string {
	if p == "" {
		return "."
	}
	return display.Name(p)
}

// onDemandLine describes how much of the folder is downloaded.
func onDemandLine(d control.OnDemand, files int, bytes int64) string {
	text := fmt.Sprintf("%s of %s, %s of %s", display.Number(uint64(d.Here)), display.Count(files, "file", "files"), display.Bytes(d.HereBytes), display.Bytes(bytes))
	if d.PartialBytes > 0 {
		text += ", " + display.Bytes(d.PartialBytes) + " of partial downloads"
	}
	if d.HistoryBytes > 0 {
		text += ", " + display.Bytes(d.HistoryBytes) + " of old versions"
	}
	if d.CacheSize > 0 {
		text += ", cache limit " + display.Bytes(d.CacheSize)
	}
	if d.Pinned > 0 {
		text += "; " + display.Count(d.Pinned, "path is", "paths are") + " pinned"
	}
	return text + "; other files are downloaded when read"
}
