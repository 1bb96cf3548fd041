package main

import (
	"context"
	"errors"
	"flag"
	"io"

	"resonate/cmd/resonate/internal/filemanager"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/folder"
	"resonate/pkg/sys/sessionbus"
)

func fileManagerCommand() command {
	return command{
		name:    "file-manager",
		short:   "answer the file manager's extension, which starts this command",
		page:    "advanced/file-manager",
		example: "resonate file-manager",
		takes:   noOperands,
		define: func(_ *flag.FlagSet, c *call) action {
			return func(ctx context.Context, _ []string) error {
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				defer survivePipe()()
				var desktop sessionbus.Link
				defer desktop.Close()
				return filemanager.Serve(ctx, inputUntil(ctx, c.In), c.Out, filemanager.Options{
					Sockets:  func() []string { return folder.ControlSockets(h.State, h.Runtime) },
					User:     userName(c.Env),
					OpenPage: func(ctx context.Context, place string) error { return openPageAt(ctx, *c, h, place) },
					Notify:   func(ctx context.Context, title, text string) { notifyUser(ctx, c, &desktop, title, text) },
				})
			}
		},
	}
}

// inputUntil returns a reader of in that ends with ctx at the latest. A read of standard input cannot be interrupted.
func inputUntil(ctx context.Context, in io.Reader) io.Reader {
	r, w := io.Pipe()
	stop := context.AfterFunc(ctx, func() { w.Close() })
	go func() {
		defer stop()
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	return r
}

// openPageAt is "resonate web -open -at place", without its output.
func openPageAt(ctx context.Context, c call, h config.Homes, place string) error {
	c.Out = io.Discard
	if err := linkToHost(ctx, &c, h, place, true); !errors.Is(err, host.ErrNoHost) {
		return err
	}
	return servePage(ctx, &c, h, 0, place, true)
}

// notifyUser shows a notification on the desktop, or else prints it.
func notifyUser(ctx context.Context, c *call, desktop *sessionbus.Link, title, text string) {
	bus, err := desktop.Bus(ctx, c.Env(sessionbus.Variable))
	if err == nil {
		_, err = bus.Notify(ctx, sessionbus.Notification{Title: title, Text: text})
	}
	if err != nil {
		c.warn(title + ": " + text)
	}
}
