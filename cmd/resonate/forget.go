package main

import (
	"context"
	"flag"
	"fmt"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/folder"
)

func forgetFolderCommand() command {
	return command{
		name:     "forget-folder",
		operands: "[FOLDER] [-json]",
		short:    "make a folder one like any other again, which is not synced",
		example:  "resonate forget-folder ~/shared",
		long: `All files stay. What makes the folder a synced one is removed: its marker, and this node's key and state; so it may lie in
another synced folder, or around one. What is kept of deleted files stays in FOLDER/.resonate. End its daemon first, and its
service, which would begin anew: resonate service uninstall.`,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			return func(_ context.Context, operands []string) error {
				if len(operands) > 1 || len(operands) == 1 && *dir != "" {
					return failure.Usage{Command: "forget-folder", Cause: "want one folder"}
				}
				if len(operands) == 1 {
					*dir = operands[0]
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				was, err := locate.Forget(*dir, h.State)
				if err != nil {
					return err
				}
				if *asJSON {
					return printJSON(c.Out, was)
				}
				return tellForgotten(c, was)
			}
		},
	}
}

func tellForgotten(c console, was folder.Forgotten) error {
	_, err := fmt.Fprintf(c.Out, "%s is not synced any more; all files stay\n", display.Name(was.Path))
	if err == nil && was.Kept != "" {
		_, err = fmt.Fprintf(c.Out, "what was deleted or replaced is still in %s: remove that when you do not need it\n", display.Name(was.Kept))
	}
	if err == nil && was.Shared {
		_, err = fmt.Fprintf(c.Out, "on one of the others, have this node forgotten, too: resonate peers forget %s\n", was.Node)
	}
	return err
}
