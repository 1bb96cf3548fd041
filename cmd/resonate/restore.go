package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func restoreCommand() command {
	return command{
		name:     "restore",
		operands: "PATH... [-at TIME] [-json]",
		alone:    true,
		short:    "restore an earlier version of PATH",
		page:     "history",
		example: `resonate restore report.txt
resonate restore . -at "2026-12-21 18:00"`,
		long: `Undoes the last change or deletion of a file, or the last deletion in a directory. Run it again to undo
the deletion before that. The replaced files go to the history. If something cannot be restored, the exit code is 1;
an older version is never used instead.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			at := set.String("at", "", "restore the state at this `time`, such as 14:30, yesterday or 2h")
			return func(ctx context.Context, operands []string) error {
				if len(operands) == 0 {
					return c.usage("want one path or more")
				}
				when, err := c.parseTime("at", *at)
				if err != nil {
					return err
				}
				return c.withPaths(ctx, operands, func(paths []string, client *control.Client) error {
					connectTemporary(ctx, client)
					return restoreAll(ctx, c, client, paths, when)
				})
			}
		},
	}
}

// restoreAll restores each path once, and continues after a failure. A second restore would undo the first, so the
// paths in a directory come before that.
func restoreAll(ctx context.Context, c *call, client *control.Client, paths []string, when time.Time) error {
	paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	if len(paths) == 1 {
		return restoreOne(ctx, c, client, paths[0], when)
	}
	failed := 0
	for _, path := range slices.Backward(paths) {
		if err := restoreOne(ctx, c, client, path, when); err != nil {
			failed++
			printError(c.Err, err)
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d paths could not be restored", failed, len(paths))
	}
	return nil
}

func restoreOne(ctx context.Context, c *call, client *control.Client, path string, when time.Time) error {
	kept, err := control.Restore(ctx, client, control.RestoreTarget{Path: path, At: when})
	if failed, ok := errors.AsType[*control.RestoreError](err); ok {
		return explainRestore(failed)
	}
	if err != nil {
		return err
	}
	err = c.print(kept, renderRestored(kept))
	if kept.Earlier > 0 {
		fmt.Fprintf(c.Err, "note: %s came from an earlier time, the last from which a version is kept\n",
			display.Count(kept.Earlier, "file", "files"))
	}
	if kept.Note != "" {
		fmt.Fprintf(c.Err, "note: other versions may exist: %s\n", display.Text(kept.Note))
	}
	return err
}

// connectTemporary has a temporary node make a pass, since it dials no peer otherwise. The caller reports the peers
// that cannot be reached.
func connectTemporary(ctx context.Context, client *control.Client) {
	if st, err := client.Status(ctx); err == nil && st.Temporary {
		_, _ = client.Sync(ctx, nil)
	}
}

func renderRestored(k control.Version) string {
	text := fmt.Sprintf("restored %s: %s", display.Name(cmp.Or(k.Only, k.Path, "the whole folder")), display.Bytes(k.Size))
	if !k.MTime.IsZero() { // otherwise only directories were restored
		text += ", last changed " + k.MTime.Local().Format(time.DateTime)
	}
	if k.Peer != "" {
		text += ", from " + display.Name(k.Peer)
	}
	return text + "\n"
}

// explainRestore lists the files that were not restored, and then the unreachable peers and the remedies.
func explainRestore(e *control.RestoreError) error {
	var lines, remedies []string
	for _, m := range e.Missing {
		lines = append(lines, display.Name(m.Path)+": "+display.Text(m.Cause))
		if remedy := display.Text(m.Remedy); !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}
	if len(lines) > 1 || e.Restored > 0 {
		head := fmt.Sprintf("%s restored, %s missing:", display.Count(e.Restored, "file", "files"), display.Number(len(e.Missing)))
		lines = slices.Insert(lines, 0, head)
	}
	for _, why := range e.Unasked {
		lines = append(lines, display.Text(why))
	}
	return failure.New("", errors.New(lines[0]), strings.Join(append(lines[1:], remedies...), "\n  "))
}
