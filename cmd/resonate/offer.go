package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/manage"
	"resonate/cmd/resonate/internal/patterns"
	"resonate/cmd/resonate/internal/server"
	"resonate/node"
)

func offerCommand() command {
	return command{
		name:     "offer",
		operands: "MACHINE [-json]",
		short:    "offer this folder to a machine that another folder is paired with",
		example:  "resonate offer desktop -dir ~/photos",
		long: `MACHINE is a peer of another running folder of yours: its host, its name or its ID, as resonate peers shows them.
No code is needed. Nothing is shared until the offer is accepted there, with resonate offers accept. An offer is valid for
30 days, and is delivered when the machine is next connected. The daemon of the offered folder must be running.`,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			return func(ctx context.Context, operands []string) error {
				if len(operands) != 1 {
					return c.usage("want the name of one machine")
				}
				top, err := locate.Folder(c.dir)
				h, homesErr := config.FindHomes(c.Env)
				if err := cmp.Or(err, homesErr); err != nil {
					return err
				}
				made, err := manage.New(h, c.Env).Offer(ctx, top, operands[0])
				if err != nil {
					return err
				}
				return c.print(made, fmt.Sprintf("offered %s to %s: %s\nTo accept it there:\n\n  resonate offers accept %s -dir %s\n\n",
					display.Name(top), display.Name(made.Peer), display.OfferState(made), made.ID, fromHome(top, c.Env("HOME"))))
			}
		},
	}
}

func offersCommand() command {
	return command{
		name:     "offers",
		operands: "[list | accept OFFER -dir DIR | decline OFFER | withdraw OFFER]",
		verbs:    []string{"list", "accept", "decline", "withdraw"},
		short:    "list, accept or decline the folders that paired machines offer",
		example: `resonate offers
resonate offers accept photos -dir ~/photos`,
		long: `Lists the offers that you have received and made. OFFER is an ID from the list, or the folder's name. "accept" joins
the folder as resonate join does, with a preview if DIR is not empty. It then starts the daemon in the background, as a
service if there is systemd. "withdraw" cancels an offer of yours.`,
		define: func(set *flag.FlagSet, c *call) action {
			o := &offersOptions{call: c}
			set.StringVar(&o.dir, "dir", "", "with accept: the `folder` on this machine; it is created if it is missing")
			set.Func("exclude", "with accept: ignore this `pattern` on this machine; may be repeated", func(p string) error {
				o.exclude = append(o.exclude, p)
				return nil
			})
			set.BoolVar(&o.yes, "yes", false, "with accept: merge a folder that is not empty without asking")
			set.BoolVar(&o.asJSON, "json", false, "with list: print JSON")
			return o.run
		},
	}
}

// offersOptions are the flags of the offers command.
type offersOptions struct {
	*call
	exclude []string
	yes     bool
}

func (o *offersOptions) run(ctx context.Context, operands []string) error {
	h, err := config.FindHomes(o.Env)
	if err != nil {
		return err
	}
	m, done := manage.New(h, o.Env), ""
	switch n := len(operands); {
	case n == 0, n == 1 && operands[0] == "list":
		return o.list(ctx, m)
	case n == 2 && operands[0] == "accept":
		return o.accept(ctx, m, operands[1])
	case n == 2 && operands[0] == "decline":
		done, err = "declined", m.Decline(ctx, operands[1])
	case n == 2 && operands[0] == "withdraw":
		done, err = "withdrew", m.Withdraw(ctx, operands[1])
	default:
		return o.usage("want list, or one of accept, decline and withdraw with an offer")
	}
	if err == nil {
		_, err = fmt.Fprintf(o.Out, "%s the offer %s\n", done, display.Name(operands[1]))
	}
	return err
}

func (o *offersOptions) list(ctx context.Context, m *manage.Manager) error {
	list, err := m.Offers(ctx)
	if err != nil {
		return err
	}
	return o.print(list, cmp.Or(display.Offers(list), "no offers\n"))
}

func (o *offersOptions) accept(ctx context.Context, m *manage.Manager, offer string) error {
	if o.dir == "" {
		return failure.Usage{Command: "offers", Cause: "no folder is named", Remedy: "choose where it goes on this machine with -dir DIR"}
	}
	top, err := filepath.Abs(o.dir)
	if err != nil {
		return err
	}
	for i, p := range o.exclude {
		if o.exclude[i], err = patterns.FromOperand(top, p); err != nil {
			return err
		}
	}
	o.warn(server.FirstWarning(top))
	asker := &joining{call: o.call, yes: o.yes}
	peer, err := m.AcceptAsking(ctx, top, o.exclude, offer, func(p node.Preview) (bool, error) { return asker.decide(ctx, p) })
	if errors.Is(err, node.ErrDeclined) {
		return failure.New("", node.ErrDeclined, "the offer is still valid")
	}
	if err == nil {
		_, err = fmt.Fprintf(o.Out, "joined %s; %s now syncs in the background\n", display.Text(peer), display.Name(top))
	}
	return err
}
