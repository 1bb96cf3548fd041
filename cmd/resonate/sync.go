package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"time"

	"resonate/cmd/resonate/internal/onepass"
	"resonate/cmd/resonate/internal/preview"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/sshlogin"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

func syncCommand() command {
	return command{
		name:     "sync",
		operands: "[FOLDER [DIR|USER@HOST:PATH]] [-peer ADDRESS]... [-dry-run] [-yes] [-timeout T]",
		settings: true,
		short:    "sync a folder once, in both directions, and exit",
		page:     "advanced/ssh",
		example: `resonate sync ~/shared you@desktop:shared
resonate sync ~/shared /media/usb/shared`,
		long: `Syncs with the peers that you name, or else with all that the folder remembers. It exits with 3 if one
cannot be reached or is not in sync. If the folder is running, its daemon does the work with its own settings.`,
		part: func(l commandLine) partRule {
			if l.grants() || l.namesPeer() {
				return makesFolder
			}
			return meansFolder
		},
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			s.LogLevel = slog.LevelWarn
			set.Lookup("dir").Usage = "the `folder` to sync; by default the one around the working directory"
			dry := set.Bool("dry-run", false, "list what would be sent, received and deleted, and change nothing")
			yes := yesFlag(set)
			c.gitignoreFlag(set)
			c.way.define(set)
			c.jsonFlag(set)
			var timeout config.Duration
			set.Var(&timeout, "timeout", "give up after this `time`")
			return func(ctx context.Context, operands []string) error {
				operands, err := s.TakeOperands(operands)
				if err == nil {
					operands, err = s.TakeDirectories(operands)
				}
				if err != nil {
					return c.usage(err.Error())
				}
				if err := noOperands(set, operands); err != nil {
					return err
				}
				if timeout > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(timeout), timedOut(control.ErrTimeout, timeout))
					defer cancel()
				}
				f, err := openNamed(s.Dir, s, runner.Pass, c.Env)
				if err != nil {
					return err
				}
				p := onepass.Pass{Folder: f, Console: c.console, Named: s.Peers}
				handled := []string{"peer", "exclude", "mode"} // a pass refuses another mode, and a dry run has a note
				if !*dry {
					handled = append(handled, "fresh")
				}
				if err := c.checkRunning(ctx, f.Settings.Dir, s, handled...); err != nil {
					return err
				}
				logins, err := c.newHandover(f.Settings.Dir, f.Homes, c.Env, s.Peers)
				if err != nil {
					return err
				}
				if *dry {
					return dryRun(logins.context(ctx), c, p)
				}
				return syncOnce(logins.context(ctx), c, p, logins, *yes)
			}
		},
	}
}

// yesFlag adds the -yes that answers the questions of firstContact.
func yesFlag(set *flag.FlagSet) *bool {
	return set.Bool("yes", false, "do not ask before merging folders, copying resonate to an SSH peer, or accepting a reinstalled peer")
}

func firstContact(s *config.Settings, h config.Homes, made *topdir.New, yes bool, c console) preview.Contact {
	return preview.Contact{Settings: s, Homes: h, Made: made, Console: c, Yes: yes, Render: renderPreview}
}

var errNoPeers = failure.Usage{Cause: "the folder has no peer to sync with", Remedy: "name one: resonate sync -peer USER@HOST:PATH"}

func syncOnce(ctx context.Context, c *call, p onepass.Pass, logins *handover, yes bool) (err error) {
	s := p.Settings
	if len(s.Peers) == 0 && !locate.HasMarker(s.Dir) && !locate.WasSynced(s.Dir, p.Homes.State) {
		return errNoPeers
	}
	undo := locate.Remember(s.Dir, p.Homes.State)
	defer func() {
		if err != nil {
			_ = undo() // err says more
		}
	}()
	if err := c.settleForPeers(ctx, s, yes); err != nil {
		return err
	}
	pool := sshlogin.Pool{OnePass: true}
	var checks preview.Checks
	ctx, cancel := context.WithCancel(sshlogin.NewContext(ctx, &pool))
	defer pool.Close()
	defer checks.Wait()
	defer cancel()
	made, err := makeFirst(s, p.Homes)
	if err != nil {
		return err
	}
	contact := firstContact(s, p.Homes, made, yes, c.console)
	if err := contact.BeforeSync(ctx, p.Named, &checks); err != nil {
		return reportNoContact(c, err)
	}
	if c.way.given() {
		err = logins.makeNode(s)
	}
	if err == nil && (logins.changed || locate.Running(ctx, s.Dir)) { // a pass from cron need not write them each time
		err = logins.deliver(ctx)
	}
	if err != nil {
		return err
	}
	p.Ready = checks.Await
	r, err := p.Run(ctx)
	if errors.Is(err, preview.ErrChanged) {
		if err := contact.Resolve(ctx, &checks); err != nil {
			return reportNoContact(c, err)
		}
		r, err = p.Run(ctx)
	}
	if errors.Is(err, control.ErrPaused) {
		err = failure.New("sync "+display.Name(s.Dir), err, "resume it with: resonate resume")
	}
	if err != nil {
		return reportNoPass(c, err)
	}
	c.warn(made.Note())
	return reportPass(ctx, c, r)
}

// reportNoContact ends a pass whose peers could not be prepared.
func reportNoContact(c *call, err error) error {
	if errors.Is(err, preview.ErrUnreachable) {
		return reportNoPass(c, failure.Exit{Code: exitTimeout, Err: err})
	}
	return err
}
