// Package onepass runs the pass of "resonate sync": in the folder's daemon if one runs, or else in a node of its own.
package onepass

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/runner"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
	"resonate/pkg/timers"
)

// A Pass is one pass over a folder.
type Pass struct {
	*runner.Folder
	Console terminal.Console
	Named   []string // the addresses to wait for; none: all peers

	Ready func() error // is called when the folder's node runs; an error ends the pass. It may be nil
}

// A Result is the outcome of a pass, with the folder's status after it.
type Result struct {
	Peers  []control.PeerSync
	Status control.Status
}

// turns limits how often Run starts over after its node has gone. Passes that overlap, as from cron, use each other's
// node, and that may exit at any moment.
const turns = 4

// Run makes the pass. At the deadline of ctx it returns the result so far.
func (p Pass) Run(ctx context.Context) (r Result, err error) {
	for failures := 0; failures < turns; {
		var other *control.Status // nil: the pass has had its own node
		err = p.Use(ctx, p.Console, func(client *control.Client) (err error) {
			other = new(control.Status)
			r, err = p.inOther(ctx, client, other)
			return err
		}, func(up context.Context, n *node.Node) (err error) {
			r, err = p.inOwn(ctx, up, n)
			return err
		})
		switch {
		case errors.Is(err, runner.ErrYielded):
		case errors.Is(err, errUnsuitable):
			if err := p.awaitExit(ctx, *other); err != nil {
				return r, err
			}
		case errors.Is(err, context.Canceled) && ctx.Err() != nil:
			return r, errStopped
		case err == nil || other == nil || errors.Is(err, errStopped) || errors.Is(err, control.ErrPaused) || !p.exits(ctx, *other):
			return r, err
		default:
			failures++
		}
	}
	return r, err
}

// current returns the status of the node that had the status was, or nil if that node has gone.
func (p Pass) current(ctx context.Context, was control.Status) *control.Status {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	now, err := locate.Status(ctx, p.Settings.Dir)
	if err != nil || !now.Started.Equal(was.Started) {
		return nil
	}
	return now
}

// exits reports whether a node has gone. It waits a moment for that.
func (p Pass) exits(ctx context.Context, was control.Status) bool {
	for range 10 {
		if timers.Sleep(ctx, 100*time.Millisecond) != nil {
			return false
		}
		if p.current(ctx, was) == nil {
			return true
		}
	}
	return false
}

// idleTime is how long a pass waits for a temporary node that does nothing. That may serve a login which stays for
// days.
const idleTime = 2 * time.Minute

// awaitExit waits until a temporary node that cannot make this pass has gone.
func (p Pass) awaitExit(ctx context.Context, other control.Status) error {
	busy := fmt.Sprintf("another resonate sync or an SSH login (pid %d) is using %s with -mode %s", other.PID, display.Name(p.Settings.Dir), display.Text(other.Mode))
	if terminal.Is(p.Console.Err) {
		fmt.Fprintf(p.Console.Err, "waiting: %s\n", busy)
	}
	var last string
	for active := time.Now(); time.Since(active) < idleTime && ctx.Err() == nil; _ = timers.Sleep(ctx, 100*time.Millisecond) {
		now := p.current(ctx, other)
		if now == nil && ctx.Err() == nil {
			return nil
		}
		if now != nil {
			if activity := fmt.Sprint(now.BytesSent, now.BytesReceived, now.Progress); activity != last {
				last, active = activity, time.Now()
			}
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return errStopped
	}
	return failure.New("", fmt.Errorf("%w: %s", control.ErrTimeout, busy), "try again when it has finished, or stop it: resonate stop "+display.ShellPath(p.Settings.Dir))
}

// answerTime is how long a daemon may take to report its status.
const answerTime = 30 * time.Second

// inOther makes the pass in another process's node, and stores that node's first status.
func (p Pass) inOther(ctx context.Context, client *control.Client, status *control.Status) (r Result, err error) {
	if err := p.adjust(ctx, client, status); err != nil {
		return r, err
	}
	defer terminal.ShowProgress(ctx, p.Console.Err, client.Status)()
	return p.sync(ctx, client, client)
}

// errUnsuitable means that the folder has a temporary node that would not do what this pass is to do.
var errUnsuitable = errors.New("the folder's temporary node has other settings")

// adjust handles the settings that decide which files are synced. A running daemon keeps all its other settings.
func (p Pass) adjust(ctx context.Context, client *control.Client, status *control.Status) (err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	s := p.Settings
	*status, err = client.Status(ctx)
	switch {
	case err != nil:
		return err
	case status.Temporary && (s.Fresh || s.Mode.String() != status.Mode):
		return errUnsuitable
	case s.Fresh || s.Given("mode") && s.Mode.String() != status.Mode:
		return failure.New("", errors.New("-fresh and -mode cannot be applied to the running daemon"), "stop it first: resonate stop "+display.ShellPath(s.Dir))
	case len(s.Exclude) > 0:
		_, err = client.Ignore(ctx, s.Exclude)
	}
	return err
}

// errStopped means that the pass was cut short from outside.
var errStopped = errors.New("stopped before the folder was in sync")

// inOwn makes the pass in this process's node, which runs until up is done.
func (p Pass) inOwn(ctx, up context.Context, n *node.Node) (r Result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(up, cancel)()
	if r, err = p.sync(ctx, n, n.Replica()); err != nil && up.Err() != nil {
		err = errStopped
	}
	return r, err
}

// A reporter is a replica, or a client of its daemon.
type reporter interface {
	Status(ctx context.Context) (control.Status, error)
	CountConflicts(ctx context.Context) (int, error)
}

func (p Pass) sync(ctx context.Context, y control.Syncer, d reporter) (r Result, err error) {
	if p.Ready != nil {
		if err := p.Ready(); err != nil {
			return r, err
		}
	}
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
