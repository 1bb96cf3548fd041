package main

import (
	"context"
	"flag"
	"fmt"
	"runtime/debug"

	"resonate/internal/daemon/buildinfo"
)

func versionCommand() command {
	return command{
		name:     "version",
		operands: "[-json]",
		short:    "print the version",
		example:  "resonate version",
		takes:    noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			c.jsonFlag(set)
			return func(_ context.Context, operands []string) error {
				info, _ := debug.ReadBuildInfo()
				v := buildinfo.Describe(info)
				return c.print(v, fmt.Sprintf("resonate %s %s %s\n", v.Version, v.Go, v.Platform))
			}
		},
	}
}
