package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func lostCommand() command {
	return command{
		name:     "lost",
		operands: "[list|accept] [PATH...] [-force] [-json]",
		verbs:    []string{"list", "accept"},
		alone:    true,
		short:    "list or give up versions whose content no machine has",
		page:     "history",
		example:  "resonate lost accept plan.odt",
		long: `A version is lost if every member has answered that it lacks the content. After "accept", all machines
keep the last good version of each file. A file that has none is deleted. Without paths, it applies to all lost
versions.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			force := set.Bool("force", false, "do not wait for machines that have not answered")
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
	list, err := control.ListLost(ctx, client)
	named := folder.Below(paths...)
	return slices.DeleteFunc(list, func(f control.LostFile) bool { return len(paths) > 0 && !named(f.Path) }), err
}

func renderLost(f control.LostFile) string {
	line := fmt.Sprintf("%-11s  %s (%s)", f.State, display.Name(f.Path), display.Bytes(f.Size))
	if len(f.MayHave) > 0 {
		line += "; may be on " + display.Text(strings.Join(f.MayHave, ", "))
	}
	if f.NoEarlier {
		line += "; no earlier version"
	}
	return line
}

// An acceptResult is the output of lost accept -json.
type acceptResult struct {
	Accepted int      `json:"accepted"`
	Deleted  []string `json:"deleted,omitempty"`
}

// printAccepted prints that n versions are given up, and which files that deletes.
func printAccepted(ctx context.Context, c *call, client *control.Client, n int, list []control.LostFile) error {
	result := acceptResult{Accepted: n}
	label, advice := "deleted", ""
	if st, err := client.Status(ctx); err == nil && awaitsSync(st) {
		label = "to be deleted, unless a peer has an earlier version"
		advice = fmt.Sprintf("%s: %s\n", untilNextSync, passAdvice(ctx, c))
	}
	lines := []string{"accepted " + display.Count(n, "lost version", "lost versions")}
	for _, f := range list {
		if f.NoEarlier {
			result.Deleted = append(result.Deleted, f.Path)
			lines = append(lines, label+": "+display.Name(f.Path))
		}
	}
	return c.print(result, strings.Join(lines, "\n")+"\n"+advice)
}

func acceptLost(ctx context.Context, c *call, client *control.Client, paths []string, force bool) error {
	list, err := lostBelow(ctx, client, paths)
	if err != nil {
		return err
	}
	n, err := control.AcceptLost(ctx, client, paths, force)
	if err != nil {
		return err
	}
	if n > 0 {
		stays := func(f control.LostFile) bool { return f.State == "unavailable" && !force }
		return printAccepted(ctx, c, client, n, slices.DeleteFunc(list, stays))
	}
	switch {
	case len(list) > 0:
		return failure.New(display.Name(list[0].Path), errors.New("another member may still have its content"),
			"connect all members, or give it up anyway with: resonate lost accept -force PATH")
	case len(paths) > 0:
		return failure.New(display.Name(strings.Join(paths, " ")), errors.New("nothing is lost at that path"),
			"list the lost versions with: resonate lost")
	}
	return c.printCount("accepted", 0, "lost version")
}
