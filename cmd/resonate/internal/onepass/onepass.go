// Package onepass runs the pass of "resonate sync": in the folder's daemon if one runs, or else in a node of its own.
package onepass

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/server"
	"resonate/cmd/resonate/internal/terminal"
	"resonate/control"
	"resonate/internal/sleep"
	"resonate/node"
)

// A Pass is one pass over a folder.
type Pass struct {
	Settings *config.Settings // checked
	Homes    config.Homes
	Console  terminal.Console
	Named    []string // the addresses to wait for; none: all peers
}

// A Result is the outcome of a pass, with the folder's status after it.
type Result struct {
	Peers  []control.PeerSync
	Status control.Status
}

// turns limits how often Run starts over. Passes that overlap, as from cron, use each other as the daemon, and the
// other one may start or exit at any moment.
const turns = 4

// Run makes the pass. At the deadline of ctx it returns the result so far.
func (p Pass) Run(ctx context.Context) (r Result, err error) {
	for range turns {
		client, dialErr := locate.Dial(ctx, p.Settings.Dir)
		switch {
		case dialErr == nil:
			r, err = p.inDaemon(ctx, client)
			client.Close()
		case errors.Is(dialErr, control.ErrNoDaemon):
			r, err = p.alone(ctx)
		default:
			return r, dialErr
		}
		if err == nil || errors.Is(err, errStopped) || errors.Is(err, control.ErrPaused) || !p.daemonChanges(ctx, dialErr == nil) {
			break
		}
	}
	return r, err
}

// daemonChanges reports whether a daemon that was running has exited, or one that was not has started. It waits a
// moment for that.
func (p Pass) daemonChanges(ctx context.Context, was bool) bool {
	for range 10 {
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return false
		}
		if was != locate.Running(ctx, p.Settings.Dir) {
			return true
		}
	}
	return false
}

// answerTime is how long a daemon may take to report its status.
const answerTime = 30 * time.Second

func (p Pass) inDaemon(ctx context.Context, client *control.Client) (r Result, err error) {
	if err := p.adjust(ctx, client); err != nil {
		return r, err
	}
	defer terminal.ShowProgress(ctx, p.Console.Err, client)()
	r, err = p.sync(ctx, client, client)
	if errors.Is(err, errors.ErrUnsupported) {
		err = failure.New("", errors.New("the folder's daemon is of an earlier release"), "restart it, or use: resonate wait")
	}
	return r, err
}

// adjust handles the settings that decide which files are synced. A running daemon keeps all its other settings.
func (p Pass) adjust(ctx context.Context, client *control.Client) error {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	s := p.Settings
	status, err := client.Status(ctx)
	switch {
	case err != nil:
		return err
	case s.Fresh || s.Given("mode") && s.Mode.String() != status.Mode:
		return failure.New("", errors.New("-fresh and -mode cannot be applied to the running daemon"), "stop it first: resonate stop "+display.ShellWord(s.Dir))
	case len(s.Exclude) > 0:
		_, err = client.Ignore(ctx, s.Exclude)
	}
	return err
}

// errStopped means that the pass was cut short from outside.
var errStopped = errors.New("stopped before the folder was in sync")

func (p Pass) alone(ctx context.Context) (r Result, err error) {
	s := p.Settings.Clone()
	s.Mount.Path, s.HTTP, s.File = "", "", config.File{} // no mount, no scripts, no reload

	// The node outlives ctx, so that the result can be read from it.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var pass sync.WaitGroup
	runErr := server.Run(running, s, p.Homes, nil, p.Console, func(up context.Context, n *node.Node) error {
		pass.Go(func() {
			defer stop()
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(up, cancel)()
			if r, err = p.sync(ctx, n, n.Replica().Served()); err != nil && up.Err() != nil {
				err = errStopped
			}
		})
		return nil
	})
	pass.Wait()
	return r, cmp.Or(runErr, err)
}

func (p Pass) sync(ctx context.Context, y control.Syncer, d control.Daemon) (r Result, err error) {
	if r.Peers, err = y.Sync(ctx, p.Named); err != nil {
		if errors.Is(ctx.Err(), context.Canceled) {
			err = errStopped
		}
		return r, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTime)
	defer cancel()
	if r.Status, err = d.Status(ctx); err == nil {
		r.Status.Conflicts, err = d.CountConflicts(ctx)
	}
	return r, err
}
