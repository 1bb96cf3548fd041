package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/control"
)

func restoreCommand() command {
	return command{
		name:     "restore",
		operands: "PATH [-at TIME] [-json]",
		short:    "restore an earlier version of PATH",
		example: `resonate restore report.txt
resonate restore . -at "2026-12-21 18:00"`,
		long: `Undoes the last deletion or change of PATH, or with -at restores the version from that time. The replaced
file goes to the history, so a restore can be undone too. A file that you deleted or overwrote here
yourself is fetched from a peer's history. If the right version is unavailable, restore never substitutes
an older one.

For a directory, restore undoes the latest deletion in it; run it again to undo the one before. With -at it restores
everything that the directory contained at that time, including earlier versions of existing files. Use "." at the
top of the folder for the whole folder. If anything cannot be restored, it is listed, and the exit code is 1.`,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			at := set.String("at", "", "the `time`: 2026-01-02T15:04:05Z, \"2026-01-02 15:04\" in local time, or 2h for two hours ago")
			return func(ctx context.Context, operands []string) error {
				if len(operands) != 1 {
					return failure.Usage{Command: "restore", Cause: "want one path"}
				}
				when, err := config.ParseTime(*at, time.Now())
				if err != nil {
					return failure.Usage{Command: "restore", Cause: fmt.Sprintf("invalid value %q for -at: %v", *at, err)}
				}
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					path, err := locate.Path(folder, operands[0])
					if err != nil {
						return err
					}
					kept, err := client.RestoreVersion(ctx, path, when)
					if failed := (*control.RestoreError)(nil); errors.As(err, &failed) {
						return explainRestore(failed)
					}
					if err != nil {
						return err
					}
					if kept.Note != "" {
						fmt.Fprintf(c.Err, "resonate: some peers could not be reached: %s\n", display.Text(kept.Note))
					}
					if *asJSON {
						return printJSON(c.Out, kept)
					}
					_, err = io.WriteString(c.Out, renderRestored(kept))
					return err
				})
			}
		},
	}
}

func renderRestored(k control.Version) string {
	name := "the whole folder"
	if k.Path != "" {
		name = display.Name(k.Path)
	}
	text := fmt.Sprintf("restored %s: %s", name, display.Bytes(k.Size))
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
