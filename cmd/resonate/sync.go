package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/onepass"
	"resonate/cmd/resonate/internal/preview"
	"resonate/control"
	"resonate/internal/survey"
)

func syncCommand() command {
	return command{
		name:     "sync",
		operands: "[FOLDER] [-peer ADDRESS]... [-dry-run] [-yes] [-timeout T]",
		settings: true,
		short:    "sync a folder once, in both directions, and exit",
		example: `resonate sync ~/shared -peer you@desktop:shared
resonate sync ~/shared -dry-run`,
		long: `Syncs with the peers that -peer names, or else with all that the folder remembers. If the folder's daemon is running,
it does the work. Otherwise the folder's configuration file applies, if it has one. At a terminal, sync shows a preview and asks
before it merges two folders that both have files. It exits with 3 if a peer cannot be reached or is not in sync, as when changes are held.`,
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			s.LogLevel = slog.LevelWarn
			set.Lookup("dir").Usage = "the `folder` to sync; by default the one around the working directory"
			dry := set.Bool("dry-run", false, "list what would be sent, received and deleted, and change nothing")
			yes := yesFlag(set)
			var timeout config.Duration
			set.Var(&timeout, "timeout", "give up after this `time`, even while files are being transferred; 0: never")
			return func(ctx context.Context, operands []string) error {
				if len(operands) == 1 && s.Dir == "" {
					s.Dir, operands = operands[0], nil
				}
				if err := noOperands(set, operands); err != nil {
					return err
				}
				if timeout > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(timeout), timedOut(control.ErrTimeout, timeout))
					defer cancel()
				}
				p, err := passOf(s, c.console)
				if err != nil {
					return err
				}
				if *dry {
					return dryRun(ctx, p)
				}
				return syncOnce(ctx, p, *yes)
			}
		},
	}
}

// yesFlag adds the -yes that answers the questions of firstContact.
func yesFlag(set *flag.FlagSet) *bool {
	return set.Bool("yes", false, "merge two folders that both have files, and copy this program to an ssh peer that lacks it, without asking")
}

func firstContact(s *config.Settings, h config.Homes, yes bool, c console) preview.Contact {
	return preview.Contact{Settings: s, Homes: h, Console: c, Yes: yes, Render: renderPreview}
}

// passOf finds the folder, and completes the settings from its configuration file.
func passOf(s *config.Settings, c console) (p onepass.Pass, err error) {
	p = onepass.Pass{Settings: s, Console: c, Named: s.Peers}
	if p.Homes, err = config.FindHomes(c.Env); err != nil {
		return p, err
	}
	dir, err := locate.Folder(s.Dir)
	if errors.Is(err, locate.ErrMissing) && isFirst(s, p.Homes) {
		err = nil
	}
	if err != nil {
		return p, err
	}
	file, _ := p.Homes.FileFor(dir, c.Env("HOME"))
	if err := s.Load(file.Path, c.Env); err != nil {
		return p, err
	}
	s.Dir = dir
	if err := s.Check(); !errors.Is(err, locate.ErrMissing) {
		return p, err
	}
	return p, nil
}

var errNoPeers = failure.Usage{Cause: "the folder has no peer to sync with", Remedy: "name one: resonate sync -peer USER@HOST:PATH"}

func syncOnce(ctx context.Context, p onepass.Pass, yes bool) (err error) {
	s, c := p.Settings, p.Console
	if len(s.Peers) == 0 && !locate.HasMarker(s.Dir) && !locate.WasSynced(s.Dir, p.Homes.State) {
		return errNoPeers
	}
	undo := locate.Remember(s.Dir, p.Homes.State)
	defer func() {
		if err != nil {
			_ = undo() // err says more
		}
	}()
	err = cmp.Or(makeFirst(s, p.Homes), firstContact(s, p.Homes, yes, c).BeforeSync(ctx, p.Named))
	if errors.Is(err, preview.ErrUnreachable) {
		return failure.Exit{Code: exitTimeout, Err: err}
	}
	if err != nil {
		return err
	}
	r, err := p.Run(ctx)
	if errors.Is(err, control.ErrPaused) {
		return failure.New("sync "+display.Name(s.Dir), err, "resume it with: resonate resume")
	}
	if err != nil {
		return err
	}
	var t tally
	for _, peer := range r.Peers {
		name := display.Text(cmp.Or(peer.Name, peer.Address, "a peer"))
		if t.add(peer.InSync, peer.Optional, "not in sync with "+name+": "+peer.Cause) {
			fmt.Fprintf(c.Out, "in sync with %s: %s, %s\n", name, display.Count(r.Status.Files, "file", "files"), display.Bytes(r.Status.Bytes))
		}
	}
	if n := r.Status.Conflicts; n > 0 {
		fmt.Fprintf(c.Out, "%s (see: resonate conflicts)\n", display.Count(n, "conflict", "conflicts"))
	}
	if err = t.err(); err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%v: %w", context.Cause(ctx), err)
	}
	return err
}

func dryRun(ctx context.Context, p onepass.Pass) error {
	out := p.Console.Out
	var t tally
	err := preview.DryRun(ctx, p.Settings, p.Homes, p.Named, func(c survey.Change) error {
		_, err := fmt.Fprintf(out, "%-12s  %s\n", c.Action, display.Name(c.Path))
		return err
	}, func(o preview.Outcome) {
		if t.add(o.Err == nil, o.Optional, fmt.Sprintf("compare with %s: %v", display.Text(o.Peer), o.Err)) {
			fmt.Fprintf(out, "dry run with %s: %s\n", display.Text(o.Peer), renderOutcome(o))
		}
	})
	return cmp.Or(err, t.err())
}

func renderOutcome(o preview.Outcome) string {
	var parts []string
	for _, a := range []survey.Action{survey.Send, survey.Receive, survey.DeleteHere, survey.DeleteThere} {
		if n := o.Counts[a]; n > 0 {
			parts = append(parts, fmt.Sprintf("%s to %s", display.Number(n), a))
		}
	}
	if n := o.Counts[survey.Conflict]; n > 0 {
		parts = append(parts, display.Number(n)+" changed on both sides")
	}
	text := cmp.Or(strings.Join(parts, ", "), "nothing to do")
	if o.Live {
		return text + "; the daemon is connected to it"
	}
	return fmt.Sprintf("%s; %s the same", text, display.Number(o.Counts[survey.Same]))
}

// A tally turns the results for all peers into the error of the command.
type tally struct {
	done             int
	failed, optional []error
}

// add counts a peer, and returns ok. An optional peer matters only if no other is done.
func (t *tally) add(ok, optional bool, cause string) bool {
	switch {
	case ok:
		t.done++
	case optional:
		t.optional = append(t.optional, errors.New(cause))
	default:
		t.failed = append(t.failed, errors.New(cause))
	}
	return ok
}

func (t *tally) err() error {
	failed := t.failed
	if t.done == 0 {
		failed = append(failed, t.optional...)
	}
	switch {
	case len(failed) > 0:
		return failure.Exit{Code: exitTimeout, Err: errors.Join(failed...)}
	case t.done == 0:
		return errNoPeers
	}
	return nil
}
