package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func pinCommand() command {
	return command{
		name:     "pin",
		operands: "[PATH...] [-json]",
		short:    "always keep PATH downloaded, in a folder that runs with -lazy",
		page:     "advanced/on-demand",
		example:  "resonate pin music/favourites",
		long:     `Without a path, it lists the pinned paths.`,
		takes:    dirFromPaths,
		part:     always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			return func(ctx context.Context, operands []string) error {
				return c.withPaths(ctx, operands, func(paths []string, client *control.Client) error {
					if len(paths) == 0 {
						return listPins(ctx, c, client)
					}
					n, err := control.Pin(ctx, client, paths)
					if err != nil {
						return err
					}
					return c.printCount("pinned", n, "path")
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
		page:     "advanced/on-demand",
		example:  "resonate unpin music/favourites",
		long:     `The files stay until the cache needs the space.`,
		takes:    dirFromPaths,
		part:     always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			return func(ctx context.Context, operands []string) error {
				if len(operands) == 0 {
					return failure.Usage{Command: "unpin", Cause: "name the path to unpin", Remedy: "list the pinned paths with: resonate pin"}
				}
				return c.withPaths(ctx, operands, func(paths []string, client *control.Client) error {
					n, err := control.Unpin(ctx, client, paths)
					if err != nil {
						return err
					}
					return c.printCount("unpinned", n, "path")
				})
			}
		},
	}
}

func listPins(ctx context.Context, c *call, client *control.Client) error {
	paths, err := control.ListPins(ctx, client)
	if err != nil {
		return err
	}
	return printList(c, paths, "nothing is pinned\n", func(p string) string { return display.Name(cmp.Or(p, ".")) })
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
