package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"resonate/cmd/resonate/internal/preview"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/folder"
	"resonate/internal/network/remotesetup"
	"resonate/internal/network/sshlogin"
	"resonate/internal/node"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

func serveCommand() command {
	return command{
		name:     "serve",
		operands: "-stdio -dir DIR",
		short:    "answer a peer that has logged in over SSH",
		page:     "advanced/ssh",
		example:  "resonate serve -stdio -dir shared",
		long:     `The peer runs this command for you, and becomes a member of the folder.`,
		takes:    noOperands,
		part:     always(makesFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			stdio := set.Bool("stdio", false, "use standard input and output")
			list := set.Bool("list", false, "only list the files, for a preview")
			streams := set.Bool("streams", false, "serve several requests over one login")
			onePass := set.Bool("one-pass", false, "the peer syncs only once")
			return func(ctx context.Context, operands []string) error {
				switch {
				case *list:
					return preview.Serve(ctx, c.dir, c.console)
				case *streams:
					defer survivePipe()()
					return sshlogin.Serve(ctx, c.In, c.Out, (&streamServer{call: c, onePass: *onePass}).answer)
				case *stdio:
					defer survivePipe()()
					return serveStdio(ctx, c, *onePass)
				}
				return c.usage("-stdio is required")
			}
		},
	}
}

// survivePipe lets a write fail if the peer hangs up. By default that kills the process, before it has saved the node's
// state.
func survivePipe() (undo func()) {
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	return func() { signal.Stop(brokenPipe) }
}

// A loginConn is a connection from a peer that has logged in.
type loginConn struct {
	io.Reader
	io.Writer
	onePass bool                                    // the peer ends it after one pass
	serve   func(context.Context, *node.Node) error // gives it to a node of this process
}

func serveStdio(ctx context.Context, c *call, onePass bool) error {
	return serveConn(ctx, c, loginConn{c.In, c.Out, onePass, func(up context.Context, n *node.Node) error {
		in, isFile := c.In.(*os.File)
		out, alsoFile := c.Out.(*os.File)
		if !isFile || !alsoFile {
			return errors.New("serve: standard input and output are not files")
		}
		return n.ServeStdio(up, in, out)
	}})
}

// A streamServer answers the streams of one login.
type streamServer struct {
	call    *call
	onePass bool
	own     atomic.Pointer[node.Node] // the temporary node that the first connection has started
}

func (s *streamServer) answer(ctx context.Context, kind sshlogin.Kind, stream net.Conn) error {
	c := s.call
	switch n := s.own.Load(); {
	case kind == sshlogin.List:
		console := c.console
		console.Out = stream
		return preview.Serve(ctx, c.dir, console)
	case kind != sshlogin.Node:
		return remotesetup.Answer(ctx, kind, c.dir, stream)
	case n != nil:
		return n.ServeLogin(ctx, stream)
	}
	return serveConn(ctx, c, loginConn{stream, stream, s.onePass, func(up context.Context, n *node.Node) error {
		s.own.Store(n)
		return n.ServeLogin(up, stream)
	}})
}

// serveConn serves a connection until it closes.
func serveConn(ctx context.Context, c *call, conn loginConn) error {
	for end := time.Now().Add(locate.AnswerTime); ; {
		err := serveLogin(ctx, c, conn)
		if !errors.Is(err, errNoGreeting) || time.Now().After(end) || timers.Sleep(ctx, 20*time.Millisecond) != nil {
			return err
		}
	}
}

// errNoGreeting means that the folder's node has failed before the login was used, so that another can serve it. The
// temporary node of a login stops when that ends, also while a second login is about to use it.
var errNoGreeting = errors.New("the folder's node does not answer")

// A watchedWriter notes whether it was written to.
type watchedWriter struct {
	io.Writer
	used bool
}

func (w *watchedWriter) Write(p []byte) (int, error) {
	w.used = true
	return w.Writer.Write(p)
}

// proxyLogin passes the login to a running node.
func proxyLogin(ctx context.Context, conn loginConn, client *control.Client) error {
	out := &watchedWriter{Writer: conn}
	st, err := client.Status(ctx)
	if st.SharedPort { // the peer may name no node
		st.Listen = ""
	}
	if err == nil {
		err = node.ProxyStdio(ctx, client, st, conn, out)
	}
	if err != nil && !out.used {
		return fmt.Errorf("%w: %w", errNoGreeting, err)
	}
	return err
}

// serveLogin serves the login with the folder's running node, or else with a temporary one.
func serveLogin(ctx context.Context, c *call, conn loginConn) error {
	proxy := func(client *control.Client) error { return proxyLogin(ctx, conn, client) }
	err := c.withDaemon(ctx, proxy)
	if h, _ := config.FindHomes(c.Env); errors.Is(err, locate.ErrMissing) && folder.WasHere(c.dir, h.State) {
		return preview.Gone(c.dir)
	}
	if !locate.IsStopped(err) {
		return err
	}
	f, err := runner.Open(c.dir, nil, runner.Temporary, c.Env)
	if err != nil {
		return err
	}
	f.ServesPass = conn.onePass
	return f.Use(ctx, c.console, proxy, func(up context.Context, n *node.Node) error {
		up, cancel := context.WithCancel(up)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return conn.serve(up, n)
	})
}
