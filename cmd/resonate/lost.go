package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/control"
	"resonate/folder"
)

func lostCommand() command {
	return command{
		name:     "lost",
		operands: "[list|accept] [PATH...] [-force] [-json]",
		verbs:    []string{"list", "accept"},
		alone:    true,
		short:    "list or give up versions whose content no machine has",
		example: `resonate lost
resonate lost accept plan.odt`,
		long: `A version is lost if every member has answered that it does not have the content, and unavailable if some
have not answered. "accept" ends the wait for lost versions: all machines keep the last good version of each file. A
file that has none is deleted. Without paths, it applies to all lost versions.`,
		takes: dirFromPaths,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			force := set.Bool("force", false, "also give up unavailable versions; a machine that has one moves it to its history")
			return func(ctx context.Context, operands []string) error {
				verb, rest := c.verb(operands)
				switch {
				case len(operands) > 0 && operands[0] != verb:
					return c.usage("want list or accept, not " + display.Name(operands[0]))
				case *force && (verb != "accept" || len(rest) == 0):
					return c.usage("-force needs accept and a path")
				}
				return c.withPaths(ctx, rest, func(paths []string, client *control.Client) error {
					if verb == "accept" {
						return acceptLost(ctx, c, client, paths, *force)
					}
					list, err := lostBelow(ctx, client, paths)
					if err != nil {
						return err
					}
					return printList(c, list, "nothing is lost\n", renderLost)
				})
			}
		},
	}
}

// lostBelow lists the versions at and below the given paths, or all.
func lostBelow(ctx context.Context, client *control.Client, paths []string) ([]control.LostFile, error) {
	list, err := client.Lost(ctx)
	named := folder.Below(paths...)
	return slices.DeleteFunc(list, func(f control.LostFile) bool { return len(paths) > 0 && !named(f.Path) }), err
}

func renderLost(f control.LostFile) string {
	line := fmt.Sprintf("%-11s  %s (%s)", f.State, display.Name(f.Path), display.Bytes(f.Size))
	if len(f.MayHave) > 0 {
		line += "; may be on " + display.Text(strings.Join(f.MayHave, ", "))
	}
	return line
}

func acceptLost(ctx context.Context, c *call, client *control.Client, paths []string, force bool) error {
	n, err := client.AcceptLost(ctx, paths, force)
	if err != nil {
		return err
	}
	if n > 0 {
		if st, err := client.Status(ctx); err == nil && st.Temporary && !c.asJSON {
			defer fmt.Fprintf(c.Out, "the next pass completes that: %s\n", passAdvice(ctx, c))
		}
		return c.printCount("accepted", n, "lost version")
	}
	switch left, err := lostBelow(ctx, client, paths); {
	case err != nil:
		return err
	case len(left) > 0:
		return failure.New(display.Name(left[0].Path), errors.New("another member may still have its content"),
			"connect all members, or give it up anyway with: resonate lost accept -force PATH")
	case len(paths) > 0:
		return failure.New(display.Name(strings.Join(paths, " ")), errors.New("nothing is lost at that path"),
			"list the lost versions with: resonate lost")
	}
	return c.printCount("accepted", 0, "lost version")
}
