package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/web"
	"resonate/pkg/sys/errkind"
)

func webCommand() command {
	return command{
		name:     "web",
		operands: "[-open] [-at PLACE] [-port N] [-sign-out]",
		short:    "show all your folders on a page in the browser",
		page:     "advanced/web",
		example:  "resonate web -open",
		long: `Prints a link that signs one browser on this machine in, for 30 days. If no folder runs in the
background, the command serves the page until you stop it.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			open := set.Bool("open", false, "open the page in the browser")
			place := set.String("at", "", "open this `place` on the page, such as /settings")
			signOut := set.Bool("sign-out", false, "sign all browsers out, and exit")
			var port config.Port
			set.Var(&port, "port", "serve the page from this command, at this loopback `port`")
			return func(ctx context.Context, operands []string) error {
				if *place != "" && !strings.HasPrefix(*place, "/") {
					return c.usage("-at takes a place that begins with /, such as /settings")
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				if *signOut {
					return signOutAll(c, h)
				}
				if !config.GivenFlags(set)["port"] {
					if err := linkToHost(ctx, c, h, *place, *open); !errors.Is(err, host.ErrNoHost) {
						return err
					}
					port = 0 // RESONATE_PORT is meant for a daemon
				}
				return servePage(ctx, c, h, port, *place, *open)
			}
		},
	}
}

func signOutAll(c *call, h config.Homes) error {
	if err := web.SignOutAll(h.Store().Dir()); err != nil {
		return err
	}
	_, err := fmt.Fprintln(c.Out, "All browsers are signed out. To sign in again, run: resonate web")
	return err
}

// linkToHost prints a link to the page of the host.
func linkToHost(ctx context.Context, c *call, h config.Homes, place string, open bool) error {
	link, err := host.Of(h).Link(ctx)
	if err != nil {
		return err
	}
	link += place
	if _, err := fmt.Fprintf(c.Out, "Open this link, which works once; the page stays open while the host runs:\n\n  %s\n\n", link); err != nil || !open {
		return err
	}
	return web.OpenInBrowser(ctx, link)
}

// servePage serves the page from this process.
func servePage(ctx context.Context, c *call, h config.Homes, port config.Port, place string, open bool) error {
	o := webOptions(h, c.Env)
	o.Address, o.Place = "127.0.0.1:"+port.String(), place
	s, err := web.Listen(o)
	if errkind.Is(err, syscall.EADDRINUSE) {
		return failure.New("", err, "choose another with -port; without -port you get the page of the host, if that is running")
	}
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c.Out, "Open this link, which works once; Ctrl-C closes the page:\n\n  %s\n\n", s.Link()); err != nil {
		return err
	}
	if open {
		return s.ServeInBrowser(ctx)
	}
	return s.Serve(ctx)
}

// webOptions returns what the page shows and manages.
func webOptions(h config.Homes, env func(string) string) web.Options {
	lister := h.Lister(env("HOME"))
	return web.Options{
		Sockets: func() []string { return folder.ControlSockets(h.State, h.Runtime) },
		Past:    pastChanges,
		Folders: func(ctx context.Context) []web.Folder { return webFolders(ctx, h, lister) },
		Manager: admin.New(h, env),
		SignIns: h.Store().Dir(),
	}
}

// webFolders returns the user's folders, with the start command of those that have no daemon.
func webFolders(ctx context.Context, h config.Homes, lister *config.Lister) []web.Folder {
	var all []web.Folder
	hosted, _ := host.Of(h).Status(ctx) // there may be no host
	for _, found := range lister.List(ctx) {
		facts := factsOf(found)
		f := web.Folder{
			Path: facts.Path, Socket: found.Socket, Start: facts.Start, Missing: facts.Missing, MovedTo: facts.MovedTo,
			Witness: facts.Witness, Failure: facts.Failure, Forget: facts.Forget,
		}
		if client, err := dialFolder(ctx, found); err == nil {
			client.Close()
			f.Start, f.Restart = "", facts.Start
		} else if !errors.Is(err, control.ErrNoDaemon) {
			f.Failure = err.Error()
		} else if hosted.At(found.Path).State == host.Starting { // it is not stopped
			f.Start, f.Restart = "", facts.Start
		}
		f.Failure = cmp.Or(hostFailure(hosted, found, f.Start == ""), f.Failure)
		all = append(all, f)
	}
	return all
}

// pastTime is how far back the page looks.
const pastTime = 24 * time.Hour

// pastChanges returns a limited number of the last day's audit records, the newest last.
func pastChanges(ctx context.Context, client *control.Client, most int) ([]control.Event, error) {
	place, err := control.FlushAudit(ctx, client)
	if err != nil {
		return nil, err
	}
	var past []control.Event
	err = replica.ReadAuditBackward(place.State, replica.AuditQuery{Since: time.Now().Add(-pastTime)}, func(a control.Audited) error {
		if a.Path == "" || a.Equal || strings.HasPrefix(a.Kind, "lock-") {
			return ctx.Err()
		}
		if past = append(past, a.Event); len(past) >= 2*most {
			return fs.SkipAll
		}
		return ctx.Err()
	})
	slices.Reverse(past)
	return past, err
}
