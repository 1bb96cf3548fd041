package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/engine/replica"
	"resonate/internal/network/offers"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/terminal"
	"resonate/internal/ui/web"
)

func offerCommand() command {
	return command{
		name:     "offer",
		operands: "MACHINE [-read-only | -full] [-all] [-json]",
		short:    "offer this folder to a machine that is paired already",
		page:     "advanced/machines",
		example:  "resonate offer desktop -dir ~/photos",
		long: `No code is needed. Nothing is shared until somebody runs resonate offers accept on that machine, within
30 days. That machine becomes a full member, unless it is only a guest in your other folders.`,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.gitignoreFlag(set)
			all := set.Bool("all", false, "offer each folder that the machine does not have yet")
			readOnly := set.Bool("read-only", false, "make the other machine a guest, which can change nothing")
			full := set.Bool("full", false, "admit a full member, also if the machine is only a guest so far")
			return func(ctx context.Context, operands []string) error {
				var access web.Access
				switch {
				case len(operands) != 1:
					return c.usage("want the name of one machine")
				case *readOnly && *full:
					return c.usage("-read-only and -full exclude each other")
				case *readOnly:
					access = web.ReadOnly
				case *full:
					access = web.Full
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				if *all {
					return offerAll(ctx, c, h, operands[0], access)
				}
				return offerOne(ctx, c, h, operands[0], access)
			}
		},
	}
}

func offerOne(ctx context.Context, c *call, h config.Homes, machine string, access web.Access) error {
	top, err := locate.Folder(c.dir)
	if err != nil {
		return err
	}
	starts := terminal.IsInteractive(c.console) && !locate.HasDaemon(ctx, top)
	if starts || locate.Running(ctx, top) { // otherwise the offer fails
		if _, err := admin.NewMachines(h, c.Env).Find(ctx, machine); err != nil {
			return err
		}
		if err := c.settleGitignore(ctx, top, true); err != nil {
			return err
		}
	}
	if starts {
		if err := handToHost(ctx, c, top, config.New()); err != nil {
			return err
		}
	}
	made, err := admin.New(h, c.Env).Offer(ctx, top, machine, access)
	if err != nil {
		return err
	}
	return c.print(made, offeredLine(made)+fmt.Sprintf("To accept it there:\n\n  resonate offers accept %s -dir %s\n\n", made.ID, fromHome(top, c.Env("HOME")))+offerRights(made, access))
}

// offerRights says what an offer grants, and why if the user has not chosen that.
func offerRights(o control.Offer, chosen web.Access) string {
	if o.ReadOnly && chosen == "" {
		return display.Name(o.Machine) + " is a guest, so the offer is read-only; for full access, repeat it with -full.\n" + rightsLine(true)
	}
	return rightsLine(o.ReadOnly)
}

func offeredLine(o control.Offer) string {
	return fmt.Sprintf("offered %s to %s: %s\n", display.Name(o.Path), display.Name(cmp.Or(o.Machine, o.Peer)), display.OfferState(o))
}

func offerAll(ctx context.Context, c *call, h config.Homes, machine string, access web.Access) error {
	if c.dir != "" {
		return c.usage("-all and -dir exclude each other")
	}
	m := admin.New(h, c.Env)
	batch, err := m.Lacking(ctx, machine)
	if err != nil {
		return err
	}
	for _, top := range batch.Folders {
		if !locate.HasDaemon(ctx, top) { // its offer fails
			continue
		}
		if err := c.settleGitignore(ctx, top, true); err != nil {
			return err
		}
	}
	all, err := m.OfferAll(ctx, batch, access)
	if err != nil {
		return err
	}
	defer c.warn(batch.To.Advice)
	for _, top := range batch.LeftOut {
		c.warn(fmt.Sprintf("left out %s, because %s was removed from it; to offer it anyway: resonate offer %s -dir %s",
			display.Name(top), display.Name(batch.To.Name), display.ShellWord(machine), display.ShellPath(top)))
	}
	made, text := []control.Offer{}, ""
	for _, o := range all {
		if o.Err != nil {
			printError(c.Err, withHints(o.Err, c.Env))
			continue
		}
		made, text = append(made, o.Offer), text+offeredLine(o.Offer)
	}
	if len(all)+len(batch.LeftOut) == 0 {
		text = display.Name(machine) + " has all folders already\n"
	} else if len(made) > 0 {
		text += "To accept them there, each into a directory of its name:\n\n  resonate offers accept -all -dir ~\n\n" + offerRights(made[0], access)
	}
	return cmp.Or(c.print(made, text), someFailed(len(all)-len(made), len(all), "offered"))
}

// someFailed returns the error of a command that has reported why some folders failed, or nil.
func someFailed(failed, all int, done string) error {
	if failed == 0 {
		return nil
	}
	return fmt.Errorf("%d of %s could not be %s", failed, display.Count(all, "folder", "folders"), done)
}

func offersCommand() command {
	return command{
		name:     "offers",
		operands: "[list | accept OFFER|-all -dir DIR | decline OFFER | withdraw OFFER]",
		verbs:    []string{"list", "accept", "decline", "withdraw"},
		short:    "list, accept or decline the folders that paired machines offer",
		page:     "advanced/machines",
		example:  "resonate offers accept photos -dir ~/photos",
		long: `OFFER is an ID or a folder's name from the list. "accept" joins the folder and starts it. "withdraw"
cancels an offer of yours.`,
		part: always(makesFolder),
		define: func(set *flag.FlagSet, c *call) action {
			o := &offersOptions{call: c, settings: web.Settings{}}
			set.StringVar(&o.dir, "dir", "", "with accept: the `folder` on this machine; it is created if it is missing")
			set.Func("exclude", "with accept: ignore this `pattern` on this machine; may be repeated", func(p string) error {
				o.exclude = append(o.exclude, p)
				return nil
			})
			set.BoolVar(&o.all, "all", false, "with accept: accept every offer, into -dir")
			o.settingFlags(set)
			c.gitignoreFlag(set)
			set.BoolVar(&o.yes, "yes", false, "with accept: merge a folder that is not empty without asking")
			set.BoolVar(&o.asJSON, "json", false, "with list: print JSON")
			return o.run
		},
	}
}

// offersOptions are the flags of the offers command.
type offersOptions struct {
	*call
	exclude  []string
	settings web.Settings // of an accepted folder
	all, yes bool
}

// settingFlags adds the daemon's flags that must be in force before an accepted folder first syncs.
func (o *offersOptions) settingFlags(set *flag.FlagSet) {
	checked := config.New()
	for _, key := range []string{"mode", "history-age", "history-size", "lazy", "mount", "cache-size"} {
		f, define := checked.Flags.Lookup(key), set.Func
		if key == "lazy" {
			f.Usage, define = "download a file only when it is read in the mount, by default DIR-resonate", set.BoolFunc
		}
		define(key, "with accept: "+f.Usage, func(value string) error {
			o.settings[key] = value
			return f.Value.Set(value)
		})
	}
}

func (o *offersOptions) run(ctx context.Context, operands []string) error {
	h, err := config.FindHomes(o.Env)
	if err != nil {
		return err
	}
	ctx = offers.WithSizeReport(ctx, o.showSize)
	m, done := admin.New(h, o.Env), ""
	switch n := len(operands); {
	case o.all && n == 1 && operands[0] == "accept":
		return o.acceptAll(ctx, m)
	case o.all:
		return o.usage("-all is for accept, in place of an offer")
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

func (o *offersOptions) list(ctx context.Context, m *admin.Manager) error {
	list, err := m.Offers(ctx)
	if err != nil {
		return err
	}
	return o.print(list, cmp.Or(display.Offers(list), "no offers\n"))
}

// newFolder returns the folder that the flags describe.
func (o *offersOptions) newFolder() (f web.NewFolder, err error) {
	if o.dir == "" {
		return f, failure.Usage{Command: "offers", Cause: "no folder is named", Remedy: "choose where it goes on this machine with -dir DIR"}
	}
	f.Exclude, f.Settings = o.exclude, o.settings
	f.Path, err = locate.Abs(o.dir)
	return f, err
}

// decide shows the preview for a folder that is not empty, and asks.
func (o *offersOptions) decide(ctx context.Context, top string, p node.Preview) (bool, error) {
	o.warn(runner.FirstWarning(top))
	return (&joinRun{call: o.call, yes: o.yes, oneWay: oneWayNotes[o.mode()]}).decide(ctx, p)
}

func (o *offersOptions) mode() (mode replica.Mode) {
	_ = mode.UnmarshalText([]byte(o.settings["mode"])) // the flag was checked, or is not set
	return mode
}

// questions returns what is asked before a directory accepts an offer. With named, a preview begins with its path.
func (o *offersOptions) questions(ctx context.Context, named bool) admin.Questions {
	return admin.Questions{
		Sending: func(top string) error { return o.settleForJoin(ctx, top, o.mode(), o.yes) },
		Merge: func(top string, p node.Preview) (bool, error) {
			if named {
				fmt.Fprintf(o.Out, "%s:\n", display.Name(top))
			}
			return o.decide(ctx, top, p)
		},
	}
}

func (o *offersOptions) accept(ctx context.Context, m *admin.Manager, offer string) (err error) {
	if o.dir == "" && terminal.IsInteractive(o.console) {
		if o.dir, err = m.PlaceAtHome(offer); err != nil {
			return err
		}
	}
	f, err := o.newFolder()
	if err != nil {
		return err
	}
	for i, p := range f.Exclude {
		if f.Exclude[i], err = patterns.FromOperand(f.Path, p); err != nil {
			return err
		}
	}
	return o.report(ctx, m, m.AcceptAsking(ctx, f, offer, o.questions(ctx, false)))
}

// report prints that an offer was accepted, or returns why it was not.
func (o *offersOptions) report(ctx context.Context, m *admin.Manager, a admin.Accepted) error {
	if errors.Is(a.Err, node.ErrDeclined) {
		return failure.New("", node.ErrDeclined, "the offer is still valid")
	}
	if a.Err != nil {
		return a.Err
	}
	_, err := fmt.Fprintf(o.Out, "joined %s; %s now syncs in the background\n", display.Text(a.Peer), display.Name(a.Path))
	if a.ReadOnly {
		fmt.Fprintln(o.Out, guestNote)
	}
	o.warn(a.Note, m.WhyIdle(ctx, a.Path))
	return err
}

func (o *offersOptions) acceptAll(ctx context.Context, m *admin.Manager) error {
	f, err := o.newFolder()
	if err != nil {
		return err
	}
	if mount := f.Settings["mount"]; mount != "" && mount != config.MountAuto {
		return o.usage("with -all, -mount can only be auto")
	}
	failed := 0
	all, err := m.AcceptAll(ctx, f, o.questions(ctx, true), func(a admin.Accepted) {
		if err := o.report(ctx, m, a); err != nil {
			failed++
			printError(o.Err, err)
		}
	})
	if err == nil && len(all) == 0 {
		return failure.New("", errors.New("no folder is offered"), "on the other machine, run: resonate offer MACHINE -all")
	}
	return cmp.Or(err, someFailed(failed, len(all), "accepted"))
}
