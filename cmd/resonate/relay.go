package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"path/filepath"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/network/relay"
	"resonate/internal/ui/display"
)

func relayCommand() command {
	return command{
		name:     "relay",
		operands: "[-listen ADDRESS] [-host NAME]",
		short:    "connect machines that cannot reach each other, such as two behind NAT",
		page:     "advanced/relay",
		example:  "resonate relay -host relay.example.net",
		long: `Run it on a server that all machines can reach, and give the printed address to resonate invite -relay.
Anybody who has that address can use the relay.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			var s runner.RelaySettings
			set.StringVar(&s.Listen, "listen", ":7300", "listen on this `address`, as HOST:PORT or :PORT")
			set.StringVar(&s.Host, "host", "", "the `name` or address by which machines reach this server")
			set.StringVar(&s.State, "state", "", "keep the relay's key and secret in this `directory`")
			set.StringVar(&s.Metrics, "metrics", "", "serve /metrics for Prometheus at this `host:port`, without authentication")
			set.IntVar(&s.Limits.Nodes, "max-nodes", relay.DefaultLimits.Nodes, "admit at most this `number` of daemons")
			set.IntVar(&s.Limits.Pairs, "max-connections", relay.DefaultLimits.Pairs, "relay at most this `number` of connections")
			config.SizeVar(set, &s.Limits.Rate, "max-rate", "relay at most this `size` per second")
			set.TextVar(&s.LogLevel, "log-level", slog.LevelInfo, "the minimum log `level`: debug, info, warn or error")
			set.BoolVar(&s.LogJSON, "log-json", false, "log as JSON lines")
			return func(ctx context.Context, operands []string) error {
				return runRelay(ctx, s, c)
			}
		},
	}
}

func runRelay(ctx context.Context, s runner.RelaySettings, c *call) error {
	if s.Limits.Nodes < 2 || s.Limits.Pairs < 2 {
		return c.usage("-max-nodes and -max-connections must be at least 2")
	}
	if s.State == "" {
		h, err := config.FindHomes(c.Env)
		if err != nil {
			return err
		}
		s.State = filepath.Join(h.State, "resonate", "relay")
	}
	return runner.RunRelay(ctx, s, service.FromEnvironment(), c.console, func(address string) {
		fmt.Fprintf(c.Out, "On a machine that has a folder to share:\n\n  resonate invite -relay %s\n\n", addressWord(address))
	})
}

// addressWord formats an address for a command line. The brackets of an IPv6 address need quotes.
func addressWord(address string) string {
	if relay.IsAddress(address) {
		return display.ShellWord(address)
	}
	return address
}

// relayLine describes a node's relay for the status.
func relayLine(r control.Relay) string {
	switch {
	case r.Connected:
		return r.Address + ", connected"
	case r.Error == "":
		return r.Address + ", connecting"
	}
	return r.Address + ", not connected: " + display.Text(r.Error)
}

// routeWords describes the route to a connected peer.
func routeWords(p control.Peer, r control.Relay) string {
	switch p.Route {
	case "relay":
		return "by relay " + r.Address
	case "punched":
		return "direct through NAT"
	}
	return "direct"
}
