package node

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/members"
	"resonate/internal/network/remotesetup"
	"resonate/pkg/timers"
)

// A disposable node may be thrown away at any moment. It says so in its profile (members.Member.Disposable), and no
// member then lets it vote. That does not depend on how it was admitted. This file has the rest of -disposable, for a
// node at the address of a login: it is set up again when it is gone, and takes the patterns of the node that logs in.

// disposables looks after the disposable machines to which this node logs in.
type disposables struct {
	n        *Node
	renewals chan renewal
	greeted  chan greeted
}

// A renewal asks for the machine at an address to be set up.
type renewal struct {
	addr string
	done chan error // has room for the result
}

// greeted is a login that has passed on this node's patterns.
type greeted struct {
	addr     string
	patterns []string
	conn     io.Closer
}

// patternInterval is how soon a disposable node gets changed patterns.
const patternInterval = 2 * time.Second

// run does the renewals, which may take longer than a dial. It ends a login whose patterns are outdated.
func (d *disposables) run(ctx context.Context) error {
	logins := make(map[string]greeted)
	for {
		var tick <-chan time.Time
		if len(logins) > 0 {
			tick = time.After(timers.UntilTick(patternInterval))
		}
		select {
		case <-ctx.Done():
			return nil
		case r := <-d.renewals:
			r.done <- remotesetup.Renew(ctx, r.addr, topdir.ModeOf(d.n.o.Folder.Dir))
		case g := <-d.greeted:
			logins[g.addr] = g
		case <-tick:
			now, err := d.ownPatterns(ctx)
			for addr, g := range logins {
				if err == nil && !slices.Equal(now, g.patterns) {
					g.conn.Close()
					delete(logins, addr)
				}
			}
		}
	}
}

func (d *disposables) ownPatterns(ctx context.Context) (patterns []string, _ error) {
	list, err := d.n.replica.Ignored(ctx)
	for _, p := range list {
		patterns = append(patterns, p.Pattern)
	}
	return patterns, err
}

// dial connects to the disposable node at an address. If that does not start, it first sets the machine up.
func (d *disposables) dial(ctx context.Context, addr string) (net.Conn, error) {
	patterns, err := d.ownPatterns(ctx)
	if err != nil {
		return nil, err
	}
	own := control.Login{Disposable: true, Patterns: patterns}
	conn, err := d.n.logIn(ctx, addr, own)
	if remotesetup.LoggedIn(err) {
		if err = d.renew(ctx, addr); err == nil {
			conn, err = d.n.logIn(ctx, addr, own)
		}
	}
	if err == nil {
		select {
		case d.greeted <- greeted{addr, patterns, conn}:
		case <-ctx.Done(): // the dialler closes conn
		}
	}
	return conn, err
}

func (d *disposables) renew(ctx context.Context, addr string) error {
	r := renewal{addr, make(chan error, 1)}
	for requests := d.renewals; ; {
		select {
		case requests <- r:
			requests = nil
		case err := <-r.done:
			return err
		case <-ctx.Done():
			return fmt.Errorf("the machine is still being set up: %w", context.Cause(ctx))
		}
	}
}

// become makes this node disposable, and replaces the patterns that it has taken before.
func (d *disposables) become(ctx context.Context, patterns []string) error {
	r := d.n.replica
	if err := d.n.sign(ctx, func(set *members.Set) (bool, error) { return set.MakeDisposable(time.Now()) }); err != nil {
		return err
	}
	text, err := statefile.TakenPatterns.Read(r.State())
	before := splitPatterns(text)
	if err != nil || slices.Equal(before, patterns) {
		return err
	}
	if _, err := r.Ignore(ctx, patterns); err != nil {
		return err
	}
	if _, err := r.Unignore(ctx, slices.DeleteFunc(before, func(p string) bool { return slices.Contains(patterns, p) })); err != nil {
		return err
	}
	return statefile.TakenPatterns.Write(r.State(), []byte(strings.Join(patterns, "\n")))
}
