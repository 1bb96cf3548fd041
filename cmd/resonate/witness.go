package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/server"
	"resonate/members"
	"resonate/node"
	"resonate/service"
)

func witnessCommand() command {
	return command{
		name:     "witness",
		operands: "[HOST:PORT CODE] [-port N] [-peer HOST:PORT]...",
		short:    "vote on locks, without storing any files",
		example:  "resonate witness desktop.local:7373 7J3K-...",
		long: `With two machines and a witness, locks stay available when any one of the three is offline. A witness
stores no files, only a little state in the user's state directory. On a separate machine, start it once
with the address and code that resonate invite prints; later starts need neither.`,
		define: func(set *flag.FlagSet, c console) action {
			s := config.New()
			for _, name := range []string{"port", "listen", "peer", "relay", "discover", "session", "fresh", "log-level", "log-json"} {
				f := s.Flags.Lookup(name)
				set.Var(f.Value, f.Name, f.Usage)
			}
			set.Lookup("fresh").Usage = "start as a new node, to join a different cluster"
			return func(ctx context.Context, operands []string) error {
				return runWitness(ctx, s, operands, c)
			}
		},
	}
}

func runWitness(ctx context.Context, s *config.Settings, operands []string, c console) error {
	begin, err := witnessBegin(operands, c)
	if err != nil {
		return err
	}
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	s.Witness, s.Dir = true, filepath.Join(h.State, "resonate", "witness", s.Port.String())
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return fmt.Errorf("create the witness's state: %w", err)
	}
	if err := s.Check(nil); err != nil {
		return err
	}
	return server.Run(ctx, s, h, service.FromEnvironment(), c, begin)
}

// witnessBegin returns the function that joins the witness to a cluster, or nil without a code.
func witnessBegin(operands []string, c console) (func(context.Context, *node.Node) error, error) {
	switch len(operands) {
	case 0:
		return nil, nil
	case 2:
	default:
		return nil, failure.Usage{Command: "witness", Cause: "want an address and a code, as resonate invite prints them, or neither"}
	}
	if err := config.CheckJoinAddress(operands[0]); err != nil {
		return nil, failure.Usage{Command: "witness", Cause: fmt.Sprintf("address %s: %v", display.Name(operands[0]), err)}
	}
	code, err := members.ParseCode(operands[1])
	if err != nil {
		return nil, failure.Usage{Command: "witness", Cause: err.Error(), Remedy: "to get a new code, run there: resonate invite"}
	}
	j := &joining{console: c, address: operands[0], code: code, yes: true}
	return j.join, nil
}
