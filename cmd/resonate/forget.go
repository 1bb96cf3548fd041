package main

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/web"
)

func forgetFolderCommand() command {
	return command{
		name:     "forget-folder",
		operands: "[FOLDER] [-yes] [-json]",
		short:    "delete a stopped folder's key and sync state, and keep its files",
		page:     "service",
		example:  "resonate forget-folder ~/shared",
		long:     `Usually you want resonate remove, which also notifies the other machines.`,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			yes := set.Bool("yes", false, "do not ask")
			return func(ctx context.Context, operands []string) error {
				if len(operands) > 1 || len(operands) == 1 && c.dir != "" {
					return c.usage("want one folder")
				}
				if len(operands) == 1 {
					c.dir = operands[0]
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				if err := c.confirmLastCopies(ctx, uncheckedCopies(ctx, h, c.dir), "Forget the folder anyway?", *yes); err != nil {
					return err
				}
				was, err := h.Forget(c.dir, c.Env("HOME"))
				if errors.Is(err, folder.ErrInUse) {
					return failure.New("", err, "or do both with: "+admin.RemoveAdvice(was.Path))
				}
				if err != nil {
					return err
				}
				return c.print(was, renderForgotten(was))
			}
		},
	}
}

// uncheckedCopies returns the warning for a shared folder that is stopped, and nil for any other.
func uncheckedCopies(ctx context.Context, h config.Homes, dir string) *control.LastCopies {
	top, err := locate.Folder(dir)
	if err != nil || locate.Running(ctx, top) || !locate.IsShared(top) {
		return nil
	}
	last := display.LastCopyWarning("", control.LastCopies{}, control.ErrNoDaemon)
	if !hasLeft(h, top) {
		last.Warning += " While the folder runs, resonate leave names them."
	}
	return last
}

// hasLeft reports whether the node of a stopped folder knows that it is no longer a member.
func hasLeft(h config.Homes, top string) bool {
	state, err := folder.StateOf(top, h.State)
	if err != nil {
		return false
	}
	contacts, err := node.ReadContacts(state, h.Config)
	return err == nil && contacts.Forgotten
}

func renderForgotten(was folder.Forgotten) string {
	text := renderRemoved(web.Removed{Path: was.Path, History: was.Kept})
	if was.Shared {
		text += fmt.Sprintf("unless the folder was a copy of one that is still synced, remove its node from the members:\n"+
			"  on another machine, run resonate peers forget %s\n", was.Node)
	}
	return text
}
