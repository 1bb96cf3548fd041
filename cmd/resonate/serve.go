package main

import (
	"context"
	"errors"
	"flag"
	"os"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/preview"
	"resonate/cmd/resonate/internal/server"
	"resonate/control"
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
	proxy := func(client *control.Client) error {
		st, err := client.Status(ctx)
		if err != nil {
			return err
		}
		return node.ProxyStdio(ctx, client, st.Listen, c.In, c.Out)
	}
	err := c.withDaemon(ctx, proxy)
	if h, homesErr := config.FindHomes(c.Env); homesErr == nil && errors.Is(err, locate.ErrMissing) && locate.WasSynced(c.dir, h.State) {
		return failure.New("", err, "it was synced before: mount its disk, or use its new path if it was moved")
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
