package main

import (
	"context"
	"flag"
	"fmt"
	"runtime/debug"

	"resonate/cmd/resonate/internal/buildinfo"
)

func versionCommand() command {
	return command{
		name:     "version",
		operands: "[-json]",
		short:    "print the version",
		example:  "resonate version -json",
		define: func(set *flag.FlagSet, c console) action {
			asJSON := jsonFlag(set)
			return func(_ context.Context, operands []string) error {
				if err := noOperands("version", operands); err != nil {
					return err
				}
				info, _ := debug.ReadBuildInfo()
				v := buildinfo.Describe(info)
				if *asJSON {
					return printJSON(c.Out, v)
				}
				_, err := fmt.Fprintf(c.Out, "resonate %s %s %s\n", v.Version, v.Go, v.Platform)
				return err
			}
		},
	}
}
