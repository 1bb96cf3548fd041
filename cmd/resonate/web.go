package main

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/control"
	"resonate/folder"
	"resonate/replica"
	"resonate/web"
)

func webCommand() command {
	return command{
		name:     "web",
		operands: "",
		short:    "show all your folders on a page in the browser",
		example:  "resonate web",
		long: `Prints a link, which opens the page once, in one browser on this machine. The page has the folders of all your daemons that
run here, and goes when this command ends.`,
		define: func(_ *flag.FlagSet, c console) action {
			return func(ctx context.Context, operands []string) error {
				if err := noOperands("web", operands); err != nil {
					return err
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				s, err := web.Listen(web.Options{
					Sockets: func() []string { return folder.ControlSockets(h.State, h.Runtime) },
					Past:    pastChanges,
				})
				if err != nil {
					return err
				}
				if _, err := fmt.Fprintf(c.Out, "Open this link, which serves once; Ctrl-C ends the page:\n\n  %s\n\n", s.Link()); err != nil {
					return err
				}
				return s.Serve(ctx)
			}
		},
	}
}

// pastTime is how far back the page looks.
const pastTime = 24 * time.Hour

// pastChanges returns what the audit of a daemon tells of the last day, the newest last, at most so much.
func pastChanges(ctx context.Context, client *control.Client, most int) ([]control.Event, error) {
	place, err := client.Audit(ctx)
	if err != nil {
		return nil, err
	}
	var past []control.Event
	_, err = replica.ReadAudit(place.State, replica.AuditQuery{Since: time.Now().Add(-pastTime)}, func(a control.Audited) error {
		if a.Path == "" || strings.HasPrefix(a.Kind, "lock-") {
			return nil
		}
		if past = append(past, a.Event); len(past) >= 2*most {
			past = append(past[:0], past[most:]...)
		}
		return nil
	})
	return past, err
}
