package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
)

func selectCommand() command {
	return command{
		name:     "select",
		operands: "[list|only|add|remove|all|none] [DIR...] [-json]",
		verbs:    []string{"list", "only", "add", "remove", "all", "none"},
		short:    "keep only some directories on this machine",
		page:     "advanced/select",
		example:  "resonate select current photos/2026",
		long: `Other directories are removed from this disk once another machine has their files. Nothing is deleted
elsewhere. You can select before you join a folder. "add" and "remove" change the selection, "none" keeps only the
top-level files, and "all" selects everything again.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			return func(ctx context.Context, operands []string) error {
				if err := c.findFolder(); err != nil {
					return err
				}
				change, err := selectionChange(c, operands)
				if err != nil {
					return err
				}
				err = c.withDaemon(ctx, func(client *control.Client) error { return runSelect(ctx, c, client, change) })
				if !locate.IsStopped(err) || change == nil && !locate.HasMarker(c.dir) {
					return err
				}
				stopped, err := stoppedFolder(c)
				if err != nil {
					return err
				}
				return runSelect(ctx, c, stopped, change)
			}
		},
	}
}

// selectionChange returns the change that the operands ask for, or nil for a listing.
func selectionChange(c *call, operands []string) (*control.SelectionChange, error) {
	verb, names := c.verb(operands)
	if len(operands) > 0 && operands[0] != verb {
		verb = "only"
	}
	switch takesDirs := verb == "only" || verb == "add" || verb == "remove"; {
	case takesDirs && len(names) == 0:
		return nil, c.usage("name a directory")
	case !takesDirs && len(names) > 0:
		return nil, failure.Usage{Cause: verb + " takes no directory", Remedy: "for a directory of that name, write ./" + verb}
	}
	dirs, everything := make([]string, len(names)), []string{""}
	for i, name := range names {
		var err error
		if dirs[i], err = locate.Path(c.dir, name); err != nil {
			return nil, err
		}
	}
	return map[string]*control.SelectionChange{
		"only": {Remove: everything, Add: dirs}, "add": {Add: dirs}, "remove": {Remove: dirs},
		"all": {Add: everything}, "none": {Remove: everything},
	}[verb], nil
}

// runSelect makes a change, if there is one, and prints the result.
func runSelect(ctx context.Context, c *call, s control.Selector, change *control.SelectionChange) (err error) {
	var sel control.Selection
	if change == nil {
		sel, err = s.Selection(ctx, "")
	} else if err = s.Select(ctx, *change); err == nil {
		notice := time.AfterFunc(5*time.Second, func() { c.warn("still freeing the space; the daemon goes on if you press Ctrl-C") })
		sel, err = patterns.AwaitFreed(ctx, s)
		notice.Stop()
	}
	if err != nil {
		return err
	}
	return c.print(sel, selectionText(sel))
}

// selectionText describes a choice: the default, the exceptions, and what is still to be freed.
func selectionText(sel control.Selection) string {
	var b strings.Builder
	dirs := slices.Sorted(slices.Values(slices.Concat(sel.Selected, sel.Unselected)))
	switch {
	case sel.All && len(dirs) == 0:
		b.WriteString("this machine keeps all directories\n")
	case sel.All:
		b.WriteString("this machine keeps all directories, except:\n")
	case len(dirs) == 0:
		b.WriteString("this machine keeps only the files at the top of the folder\n")
	default:
		b.WriteString("this machine keeps the files at the top of the folder, and:\n")
	}
	for _, dir := range dirs {
		note := ""
		if selected := slices.Contains(sel.Selected, dir); selected == sel.All {
			note = map[bool]string{true: "  but it keeps ", false: "  but not "}[selected]
		}
		fmt.Fprintf(&b, "    %s%s\n", note, display.Name(dir))
	}
	for _, r := range sel.Remaining {
		fmt.Fprintf(&b, "%s is still on this disk: %s\n", display.Name(r.Path), display.Text(r.Cause))
	}
	return b.String()
}
