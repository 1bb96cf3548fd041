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
		short:    "run three nodes on this machine and watch them",
		example:  "resonate demo -for 20s",
		long: `Starts three daemons on ./resonate-demo/a, b and c, and copies a tree into one of them (Go's sources, if
they are installed; on Windows a small one). It edits files on all three, and shows how long each edit takes to sync. Then it
keeps running until Ctrl-C, so that you can experiment. With -for it edits for that long, and exits with 0
only if the three folders are equal. State and keys are stored in ./resonate-demo/state; your own are not
used. The files remain afterwards, until the next run deletes them.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			var length config.Duration
			set.Var(&length, "for", "edit for this `time`, compare the folders, and exit; 0: run until Ctrl-C")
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
