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
	"resonate/service"
)

func serveCommand() command {
	return command{
		name:     "serve",
		operands: "-stdio -dir DIR",
		short:    "serve a connection from an ssh:// peer (started by ssh)",
		example:  "resonate -dir ~/shared -peer ssh://you@desktop/~/shared",
		long: `Connects standard input and output to the daemon of DIR. If no daemon is running, serve acts as one until
the connection closes. The SSH login replaces an invitation: the connecting node becomes a member.`,
		define: func(set *flag.FlagSet, c console) action {
			dir := dirFlag(set)
			stdio := set.Bool("stdio", false, "use standard input and output; required")
			list := set.Bool("list", false, "print the folder's files for a preview instead, and change nothing")
			return func(ctx context.Context, operands []string) error {
				if err := noOperands("serve", operands); err != nil {
					return err
				}
				if *list {
					return preview.Serve(ctx, *dir, c)
				}
				if !*stdio {
					return failure.Usage{Command: "serve", Cause: "-stdio is required"}
				}
				return serveStdio(ctx, *dir, c)
			}
		},
	}
}

func serveStdio(ctx context.Context, dir string, c console) error {
	folder, err := locate.Folder(dir)
	if err != nil {
		return err
	}
	client, err := locate.Dial(ctx, folder)
	if err == nil {
		defer client.Close()
		st, err := client.Status(ctx)
		if err != nil {
			return err
		}
		return node.ProxyStdio(ctx, client, st.Listen, c.In, c.Out)
	}
	if !errors.Is(err, control.ErrNoDaemon) {
		return err
	}
	s := config.New()
	s.Dir, s.Port, s.Listen, s.OverSSH = folder, 0, "127.0.0.1", true
	if err := s.Check(nil); err != nil {
		return err
	}
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	in, isFile := c.In.(*os.File)
	out, alsoFile := c.Out.(*os.File)
	if !isFile || !alsoFile {
		return errors.New("serve: standard input and output are not files")
	}
	return server.Run(ctx, s, h, service.FromEnvironment(), c, func(ctx context.Context, n *node.Node) error {
		if err := n.ServeStdio(ctx, in, out); err != nil {
			return err
		}
		return server.ErrDone
	})
}
