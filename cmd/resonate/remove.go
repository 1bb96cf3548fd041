package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/web"
)

func removeCommand() command {
	return command{
		name:     "remove",
		operands: "FOLDER [-yes] [-json]",
		short:    "stop syncing a folder for good, and keep its files",
		page:     "guide",
		example:  "resonate remove ~/shared",
		long:     `The files stay on all machines. To sync the folder again, join it again.`,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			set.Lookup("dir").Usage = "the synced `folder`, in place of the operand"
			yes := set.Bool("yes", false, "do not ask")
			return func(ctx context.Context, operands []string) error {
				named := cmp.Or(operands...)
				if len(operands) > 1 || (named == "") == (c.dir == "") {
					return c.usage("want one folder")
				}
				c.dir = cmp.Or(named, c.dir)
				return removeFolder(ctx, c, *yes)
			}
		},
	}
}

// A removeResult is the output of remove -json.
type removeResult struct {
	web.Removed
	LastCopies *control.LastCopies `json:"last_copies,omitempty"`
}

func removeFolder(ctx context.Context, c *call, yes bool) error {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	if err := c.findFolder(); err != nil && !errors.Is(err, locate.ErrMissing) {
		return err
	}
	last := ownLastCopies(ctx, c.dir)
	if err := c.confirmLastCopies(ctx, last, "Remove the folder anyway?", yes); err != nil {
		return err
	}
	removed, err := admin.New(h, c.Env).Remove(ctx, c.dir)
	if err != nil {
		return err
	}
	return c.print(removeResult{removed, last}, renderRemoved(removed))
}

// ownLastCopies returns the warning about the files of a shared folder that only this machine stores, or nil.
func ownLastCopies(ctx context.Context, top string) *control.LastCopies {
	if !locate.IsShared(top) {
		return nil
	}
	var found control.LastCopies
	err := locate.WithDaemon(ctx, top, func(client *control.Client) (err error) {
		found, err = askLastCopies(ctx, client, "")
		return err
	})
	return display.LastCopyWarning("", found, err)
}

func renderRemoved(r web.Removed) string {
	text := display.Name(r.Path) + " is no longer synced; all files are kept\n"
	if r.History != "" {
		text += fmt.Sprintf("deleted and replaced files are still in %s: remove it when you no longer need them\n", display.Name(r.History))
	}
	if folder.HasIgnored(r.Path) {
		text += fmt.Sprintf("what this machine ignores is recorded in %s: keep that if you may sync the folder again\n",
			display.Name(filepath.Join(r.Path, folder.StateDir)))
	}
	if r.Config != "" {
		text += fmt.Sprintf("kept %s, which you have edited\n", display.Name(r.Config))
	}
	if len(r.Guests) > 0 {
		text += "these guests were not connected, and do not know that the sharing has ended: " + display.Text(strings.Join(r.Guests, ", ")) + "\n"
	}
	if r.Forget != "" {
		text += "no other machine was connected. Unless you join again, run on another machine: resonate peers forget " + r.Forget + "\n"
	}
	return text
}
