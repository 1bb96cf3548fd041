package main

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/node"
	"resonate/pkg/fs/private"
)

func witnessCommand() command {
	return command{
		name:     "witness",
		operands: "[HOST:PORT CODE] [-port N] [-peer HOST:PORT]...",
		short:    "keep locks available as a third machine, without storing files",
		page:     "advanced/locks",
		example:  "resonate witness desktop.local:7373 7J3K-...",
		long: `With two machines and a witness, locks work while any one of the three is off. Only the first start
needs an address and a code from resonate invite.`,
		define: func(set *flag.FlagSet, c *call) action {
			s := config.New()
			for _, name := range []string{"port", "listen", "peer", "relay", "discover", "session", "fresh", "log-level", "log-json"} {
				f := s.Flags.Lookup(name)
				set.Var(f.Value, f.Name, f.Usage)
			}
			set.Lookup("fresh").Usage = "discard the state, to join another folder"
			return func(ctx context.Context, operands []string) error {
				return runWitness(ctx, s, operands, c)
			}
		},
	}
}

func runWitness(ctx context.Context, s *config.Settings, operands []string, c *call) error {
	var begin func(context.Context, *node.Node) error
	if len(operands) == 2 {
		j := &joinRun{call: c, yes: true}
		if err := j.parse(operands[0], operands[1]); err != nil {
			return err
		}
		begin = j.join
	} else if len(operands) > 0 {
		return c.usage("want an address and a code, as resonate invite prints them, or neither")
	}
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	s.Witness, s.Dir = true, filepath.Join(h.WitnessDir(), s.Port.String())
	if err := private.MkdirAll(s.Dir); err != nil {
		return fmt.Errorf("create the witness's state: %w", err)
	}
	f, err := runner.Open("", s, runner.Daemon, c.Env)
	if err != nil {
		return err
	}
	f.Manager = service.FromEnvironment()
	return f.Run(ctx, c.console, begin)
}
