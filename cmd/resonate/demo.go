package main

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"resonate/cmd/resonate/internal/localnodes"
	"resonate/internal/daemon/config"
)

// demoRoot is the demo's directory, below the working directory.
const demoRoot = "resonate-demo"

func demoCommand() command {
	return command{
		name:     "demo",
		operands: "[-for TIME]",
		short:    "sync three folders on this machine, and watch them",
		example:  "resonate demo -for 20s",
		long: `Edits files in ./resonate-demo, and shows how long each edit takes to sync. Your own folders and keys
are not used. Without -for, it keeps running so that you can experiment. The next run deletes its files.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			var length config.Duration
			set.Var(&length, "for", "edit for this `time`, and exit with 0 if the folders are then equal")
			return func(ctx context.Context, operands []string) error {
				root, err := filepath.Abs(demoRoot)
				if err != nil {
					return fmt.Errorf("find %s: %w", demoRoot, err)
				}
				return localnodes.RunDemo(ctx, root, c.Out, time.Duration(length))
			}
		},
	}
}
