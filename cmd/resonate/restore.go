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

	"resonate/control"
)

func restoreCommand() command {
	return command{
		name:     "restore",
		operands: "PATH [-at TIME] [-json]",
		short:    "bring back an earlier version of PATH",
		example: `resonate restore report.txt
resonate restore . -at "2026-12-21 18:00"`,
		long: `Undoes the last deletion or change of PATH, or with -at brings back the version that was there at that time.
What it replaces is kept in turn, so that a restore can be undone by another. What you deleted or overwrote in this
folder yourself is fetched from a peer's history. If the right version cannot be had, no older one is put in its place.
Of a directory comes back what was deleted last; again, and what was deleted before that does. With -at it is all that
was there at that time, also the earlier versions of what is there now. "." in the folder is the whole of it.
If anything does not come back, restore lists it and exits with 1.`,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			at := set.String("at", "", "the `time`: 2026-01-02T15:04:05Z, \"2026-01-02 15:04\" in local time, or 2h for two hours ago")
			return func(ctx context.Context, operands []string) error {
				if len(operands) != 1 {
					return usageError{command: "restore", cause: "want one path"}
				}
				when, err := parseTime(*at, time.Now())
				if err != nil {
					return usageError{command: "restore", cause: fmt.Sprintf("invalid value %q for -at: %v", *at, err)}
				}
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					path, err := inFolder(folder, operands[0])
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
						fmt.Fprintf(c.Err, "resonate: not all peers could be asked: %s\n", harmless(kept.Note))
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
		name = shown(k.Path)
	}
	text := fmt.Sprintf("restored %s: %s", name, formatBytes(k.Size))
	if !k.MTime.IsZero() { // else only directories have come back
		text += ", last changed " + k.MTime.Local().Format(time.DateTime)
	}
	if k.Peer != "" {
		text += ", from " + shown(k.Peer)
	}
	return text + "\n"
}

// explainRestore lists all that a restore has left out, a line each, and then the peers that failed and the remedies.
func explainRestore(e *control.RestoreError) error {
	var lines, remedies []string
	for _, m := range e.Missing {
		lines = append(lines, shown(m.Path)+": "+harmless(m.Cause))
		if remedy := harmless(m.Remedy); !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}
	if len(lines) > 1 || e.Restored > 0 {
		head := fmt.Sprintf("%s restored, %s missing:", formatCount(e.Restored, "file", "files"), thousands(len(e.Missing)))
		lines = slices.Insert(lines, 0, head)
	}
	for _, why := range e.Unasked {
		lines = append(lines, harmless(why))
	}
	return stateError{"", errors.New(lines[0]), strings.Join(append(lines[1:], remedies...), "\n  ")}
}

// parseTime reads a point in time as a user writes it: RFC 3339, a date and time in now's zone, or a duration
// before now. An empty string is the zero time.
func parseTime(s string, now time.Time) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return t, nil
	}
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, nil
		}
	}
	if d, err := parseDuration(s); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	return time.Time{}, errors.New("want a time such as 2026-01-02T15:04:05Z, \"2026-01-02 15:04\", or 2h for two hours ago")
}
