package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"

	"resonate/cmd/resonate/internal/tray"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/service"
)

func trayCommand() command {
	return command{
		name:     "tray",
		operands: "[-if-folders]",
		short:    "show the state of all folders as an icon in the panel",
		page:     "advanced/desktop",
		example:  "resonate tray &",
		takes:    noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			ifFolders := set.Bool(service.TrayFlag, false, "exit at once if you have no folder")
			return func(ctx context.Context, _ []string) error {
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				isFolder := func(f config.Folder) bool { return !f.Witness }
				if *ifFolders && !slices.ContainsFunc(h.Lister(c.Env("HOME")).List(ctx), isFolder) {
					return nil
				}
				program, err := os.Executable()
				if err != nil {
					return fmt.Errorf("find the program: %w", err)
				}
				return tray.Run(ctx, tray.Options{Homes: h, Env: c.Env, Program: service.CommandProgram(program), Page: webOptions(h, c.Env), Warn: c.warn})
			}
		},
	}
}
