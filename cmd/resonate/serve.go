package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/signal"
	"syscall"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/preview"
	"resonate/cmd/resonate/internal/server"
	"resonate/control"
	"resonate/folder"
	"resonate/node"
)

func serveCommand() command {
	return command{
		name:     "serve",
		operands: "-stdio -dir DIR",
		short:    "serve a connection from an ssh:// peer (started by ssh)",
		example:  "resonate -dir ~/shared -peer ssh://you@desktop/~/shared",
		long: `Connects standard input and output to the daemon of DIR. If no daemon is running, serve runs a temporary node
with the folder's settings, until the connection closes or a daemon starts. The SSH login replaces an invitation: the connecting node becomes a member.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			stdio := set.Bool("stdio", false, "use standard input and output; required")
			list := set.Bool("list", false, "print the folder's files for a preview instead, and change nothing")
			return func(ctx context.Context, operands []string) error {
				if *list {
					return preview.Serve(ctx, c.dir, c.console)
				}
				if !*stdio {
					return c.usage("-stdio is required")
				}
				return serveStdio(ctx, c)
			}
		},
	}
}

func serveStdio(ctx context.Context, c *call) error {
	// The peer may hang up during a write. By default that kills the process, before it has saved the node's state.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	proxy := func(client *control.Client) error {
		st, err := client.Status(ctx)
		if err != nil {
			return err
		}
		if st.SharedPort { // the peer may name no node
			st.Listen = ""
		}
		return node.ProxyStdio(ctx, client, st.Listen, c.In, c.Out)
	}
	err := c.withDaemon(ctx, proxy)
	if h, _ := config.FindHomes(c.Env); errors.Is(err, locate.ErrMissing) && folder.WasHere(c.dir, h.State) {
		return preview.Gone(c.dir)
	}
	if !locate.IsStopped(err) {
		return err
	}
	in, isFile := c.In.(*os.File)
	out, alsoFile := c.Out.(*os.File)
	if !isFile || !alsoFile {
		return errors.New("serve: standard input and output are not files")
	}
	f, err := server.Open(c.dir, nil, server.Temporary, c.Env)
	if err != nil {
		return err
	}
	return f.Use(ctx, c.console, proxy, func(up context.Context, n *node.Node) error {
		up, cancel := context.WithCancel(up)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return n.ServeStdio(up, in, out)
	})
}
