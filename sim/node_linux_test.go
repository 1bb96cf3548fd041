package sim

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"resonate/beneath"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/replica"
)

// A node is a folder with its state, and the daemon that ran on it last.
type node struct {
	c      *cluster
	name   string
	site   string
	dir    string
	daemon atomic.Pointer[daemon]
}

// A daemon is one run of a node, until it is killed.
type daemon struct {
	replica *replica.Replica
	desk    *desk.Desk // nil: the cluster has no locks
	ctx     context.Context
	kill    context.CancelFunc // from then on nothing of it reaches the folder or the index
	parts   sync.WaitGroup
}

var errKilled = errors.New("killed")

// start runs a daemon until it is killed, or the cluster ends.
func (n *node) start() error {
	d := new(daemon)
	d.ctx, d.kill = context.WithCancel(n.c.ctx)
	o := replica.Options{
		Dir: n.dir, StateHome: n.dir + ".state", Site: n.site, Log: n.log(), Events: n.c.openKernel,
		Fault: func(l beneath.Label) error { return n.atLabel(d, l) }, Met: d.met,
	}
	var err error
	if d.replica, err = replica.Open(o); err != nil {
		return err
	}
	runs := []func(context.Context) error{d.replica.Run}
	if n.c.locks {
		if d.desk, err = n.openDesk(d.replica); err != nil {
			d.replica.Close()
			return err
		}
		d.replica.UseLocks(d.desk)
		runs = append(runs, d.desk.Run)
	}
	n.daemon.Store(d)
	for _, run := range runs {
		d.parts.Go(func() {
			if err := run(d.ctx); d.ctx.Err() == nil {
				n.c.t.Errorf("%s has ended by itself: %v", n.name, err)
			}
		})
	}
	return nil
}

func (n *node) openDesk(r *replica.Replica) (*desk.Desk, error) {
	return desk.Open(desk.Config{
		Dir: filepath.Join(r.State(), "locks"), Node: locking.NodeID(r.Node()), Host: n.name, Leave: r.Left, Log: n.log(),
		Lends: n.site != "", Clock: func() (time.Duration, error) { return time.Hour + time.Since(n.c.begun), nil },
	})
}

func (d *daemon) met(ctx context.Context, l replica.Link) {
	if d.desk != nil {
		d.desk.Meet(ctx, locking.NodeID(l.Peer()), l.(*link).openLocks)
	}
}

// atLabel is called before each file operation of a daemon.
func (n *node) atLabel(d *daemon, l beneath.Label) error {
	if hook := n.c.atLabel.Load(); hook != nil && n.daemon.Load() == d && d.ctx.Err() == nil {
		(*hook)(n, l)
	}
	if d.ctx.Err() != nil {
		return errKilled
	}
	return nil
}

// keepUp starts the daemon again a while after each kill, until the cluster ends.
func (n *node) keepUp() {
	for {
		n.daemon.Load().parts.Wait()
		if !sleep(n.c.ctx.Done(), n.c.dice.upTo(2*time.Second)) {
			return
		}
		n.c.note("%s starts", n.name)
		if err := n.start(); err != nil {
			n.c.t.Errorf("start %s: %v", n.name, err)
			return
		}
	}
}

func (n *node) log() *slog.Logger {
	if !*simLogs {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(&n.c.script, &slog.HandlerOptions{Level: slog.LevelDebug})).With("at", n.name)
}

// read returns what a file of the folder holds; "" if there is none.
func (n *node) read(path string) string {
	text, _ := os.ReadFile(filepath.Join(n.dir, path))
	return string(text)
}
