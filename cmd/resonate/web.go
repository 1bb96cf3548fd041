package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/manage"
	"resonate/control"
	"resonate/folder"
	"resonate/replica"
	"resonate/web"
)

func webCommand() command {
	return command{
		name:    "web",
		short:   "show all your folders on a page in the browser",
		example: "resonate web",
		long: `Prints a link, which opens the page once, in one browser on this machine. The page shows all your synced folders,
stopped and missing ones too, and works until this command exits.`,
		takes: noOperands,
		define: func(set *flag.FlagSet, c *call) action {
			open := set.Bool("open", false, "open the page in the browser, and exit two minutes after it is closed")
			return func(ctx context.Context, operands []string) error {
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				lister := h.Lister(c.Env("HOME"))
				s, err := web.Listen(web.Options{
					Sockets: func() []string { return folder.ControlSockets(h.State, h.Runtime) },
					Past:    pastChanges,
					Folders: func(ctx context.Context) []web.Folder { return webFolders(ctx, lister) },
					Manager: manage.New(h, c.Env),
				})
				if err != nil {
					return err
				}
				if _, err := fmt.Fprintf(c.Out, "Open this link, which works once; Ctrl-C closes the page:\n\n  %s\n\n", s.Link()); err != nil {
					return err
				}
				if *open {
					return s.ServeInBrowser(ctx)
				}
				return s.Serve(ctx)
			}
		},
	}
}

// webFolders returns the user's folders, with the start command of those that have no daemon.
func webFolders(ctx context.Context, lister *config.Lister) []web.Folder {
	var all []web.Folder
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
		}
		all = append(all, f)
	}
	return all
}

// pastTime is how far back the page looks.
const pastTime = 24 * time.Hour

// pastChanges returns a limited number of the last day's audit records, the newest last.
func pastChanges(ctx context.Context, client *control.Client, most int) ([]control.Event, error) {
	place, err := client.Audit(ctx)
	if err != nil {
		return nil, err
	}
	var past []control.Event
	_, err = replica.ReadAudit(place.State, replica.AuditQuery{Since: time.Now().Add(-pastTime)}, func(a control.Audited) error {
		if a.Path == "" || strings.HasPrefix(a.Kind, "lock-") {
			return ctx.Err()
		}
		if past = append(past, a.Event); len(past) >= 2*most {
			past = append(past[:0], past[most:]...)
		}
		return ctx.Err()
	})
	return past, err
}
