package main

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/localnodes"
)

// demoRoot is the demo's directory, below the working directory.
const demoRoot = "resonate-demo"

func demoCommand() command {
	return command{
		name:     "demo",
		operands: "[-for TIME]",
		short:    "run three nodes on this machine and watch them",
		example:  "resonate demo -for 20s",
		long: `Starts three daemons on ./resonate-demo/a, b and c, puts a real tree into one of them (the sources of Go, if they
are installed), and edits files on all three, telling how long each edit took to be everywhere. Then it stays
up to be played with until Ctrl-C. With -for it edits for that long, ends by itself, and exits 0 only if all
three folders are equal. State and keys go to ./resonate-demo/state; your own are not touched. Nothing is removed
at the end; the next run starts anew.`,
		define: func(set *flag.FlagSet, c console) action {
			var length config.Duration
			set.Var(&length, "for", "edit for this `time`, compare the folders, and end; 0: stay up until Ctrl-C")
			return func(ctx context.Context, operands []string) error {
				if err := noOperands("demo", operands); err != nil {
					return err
				}
				root, err := filepath.Abs(demoRoot)
				if err != nil {
					return fmt.Errorf("find %s: %w", demoRoot, err)
				}
				return localnodes.RunDemo(ctx, root, c.Out, time.Duration(length))
			}
		},
	}
}
