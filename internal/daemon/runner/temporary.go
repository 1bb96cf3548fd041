package runner

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/node"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
	"resonate/locking"
	"resonate/pkg/timers"
)

var (
	// ErrYielded means that a temporary node has stopped, because a daemon has asked for its folder.
	ErrYielded = errors.New("the folder's daemon has started meanwhile")

	// errOtherNode means that a temporary node is not needed, because another node has the folder and answers.
	errOtherNode = errors.New("another node has the folder")
)

const (
	// claimTime is how long a folder may be locked by a process that does not answer. It may be starting or stopping.
	claimTime = 20 * time.Second
	// claimInterval is the pause between two attempts to claim a folder.
	claimInterval = 10 * time.Millisecond
	// handOverTime is how long a node that has yielded keeps its process from claiming the folder again.
	handOverTime = 2 * time.Second
)

// Use calls other with the node that has the folder. If none has, it calls own with a temporary node, and stops that
// when own returns. The context of own ends when the node stops; the node outlives ctx, so that own can read a result.
func (f *Folder) Use(ctx context.Context, c terminal.Console, other func(*control.Client) error, own func(context.Context, *node.Node) error) error {
	for {
		err := locate.WithDaemon(ctx, f.Settings.Dir, other)
		if locate.IsStopped(err) {
			err = f.runFor(ctx, c, own)
		}
		if !errors.Is(err, errOtherNode) {
			return err
		}
	}
}

// runFor runs a temporary node until work returns.
func (f *Folder) runFor(ctx context.Context, c terminal.Console, work func(context.Context, *node.Node) error) error {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	outlive := context.AfterFunc(ctx, stop)
	defer outlive()
	var worker sync.WaitGroup
	var begun bool
	var err error
	runErr := f.Run(running, c, func(up context.Context, n *node.Node) error {
		if begun = outlive(); !begun {
			return ErrDone
		}
		worker.Go(func() {
			defer stop()
			err = work(up, n)
		})
		return nil
	})
	worker.Wait()
	switch {
	case !begun:
		return cmp.Or(runErr, context.Cause(ctx))
	case errors.Is(runErr, ErrYielded) && err == nil:
		return nil
	case errors.Is(runErr, ErrYielded):
		f.awaitSuccessor(ctx)
	}
	return cmp.Or(runErr, err)
}

// awaitSuccessor waits a moment for the daemon to which this node has yielded.
func (f *Folder) awaitSuccessor(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	for !locate.Running(ctx, f.Settings.Dir) && timers.Sleep(ctx, claimInterval) == nil {
	}
}

// claim opens the node. A daemon makes temporary nodes yield until it has the folder: a peer may log in again at once.
func (f *Folder) claim(ctx context.Context, log *slog.Logger) (*node.Node, error) {
	if err := f.checkWanted(); err != nil {
		return nil, err
	}
	foreign, err := findAndWarn(f.Settings.Dir, log)
	if err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(claimTime); ; {
		n, err := f.openNode(foreign, log)
		if !errors.Is(err, folder.ErrInUse) || time.Now().After(deadline) {
			return n, err
		}
		if !f.role.temporary() {
			switch refusal := f.askToYield(ctx, deadline); {
			case refusal == nil:
				deadline = time.Now().Add(claimTime)
			case errors.Is(refusal, errors.ErrUnsupported):
				return nil, err
			}
		} else if locate.Running(ctx, f.Settings.Dir) {
			return nil, errOtherNode
		}
		if err := timers.Sleep(ctx, claimInterval); err != nil {
			return nil, err
		}
	}
}

func (f *Folder) askToYield(ctx context.Context, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return locate.WithDaemon(ctx, f.Settings.Dir, func(client *control.Client) error {
		return control.Yield(ctx, client)
	})
}

// rulesInterval is how often the node of a login looks for changed rules.
const rulesInterval = 2 * time.Second

// awaitNewRules returns when the folder's rules have changed, or ctx is done. A login may last for days, and nobody
// restarts it. Its peer logs in again when it ends.
func (f *Folder) awaitNewRules(ctx context.Context) error {
	for timers.Sleep(ctx, timers.UntilTick(rulesInterval)) == nil {
		if now, _, err := f.resolve(f.source); err == nil && !now.SameRules(f.Settings) {
			break
		}
	}
	return nil
}

// WithNode calls do with the node that has the folder, or with a temporary one that has found the folder's changes.
func (f *Folder) WithNode(ctx context.Context, c terminal.Console, do func(*control.Client) error) error {
	return f.Use(ctx, c, do, func(up context.Context, n *node.Node) error {
		scanning, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(up, cancel)()
		if err := settle(scanning, n); err != nil {
			return err
		}
		err := locate.WithDaemon(ctx, f.Settings.Dir, do)
		_ = settle(scanning, n) // what is not published now is found by the next scan
		return err
	})
}

// publishTime limits the wait for changes to be published, which may need a lock that cannot be had.
const publishTime = 10 * time.Second

// settle waits until a node has read the folder's changes, and has published or held them.
func settle(ctx context.Context, n *node.Node) error {
	everything := locking.Scope{Kind: locking.Tree}
	if n.Replica().AwaitRead(ctx, everything) == nil { // it fails for a file that is written all the time
		bounded, cancel := context.WithTimeout(ctx, publishTime)
		defer cancel()
		_ = n.Replica().AwaitPublished(bounded, []locking.Scope{everything})
	}
	return ctx.Err()
}
