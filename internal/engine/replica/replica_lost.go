package replica

import (
	"context"
	"errors"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/folder"
)

// A version can be in the tree although no reachable machine has its content. This file has the commands that list
// these versions, and let the user give them up. backlog_lost.go detects them.

// withLost updates the list of versions whose content no reachable machine has, and then runs f on the loop. If no peer
// is connected, all versions that wait for a source are added to the list.
func (r *Replica) withLost(ctx context.Context, f func() error) error {
	if err := r.loop.Await(ctx, r.catalog.Scanned); err != nil {
		return err
	}
	return r.loop.Try(ctx, func() error {
		for _, path := range r.paths.sorted(inbound) {
			if in := r.at(path).first(); in.awaitsSource() && (in.reported || len(r.peers) == 0) {
				r.backlog.reportMissing(in)
			}
		}
		for _, v := range r.search.lost.All() {
			if r.backlog.isOver(v.Path) {
				r.search.lost.Resolve(v.Path)
			}
		}
		return f()
	})
}

// Lost implements control.Daemon.
func (r *Replica) Lost(ctx context.Context) (list []control.LostFile, err error) {
	list = []control.LostFile{}
	err = r.withLost(ctx, func() error {
		for _, v := range r.search.lost.All() {
			f := control.LostFile{Path: v.Path, Size: v.Size, State: string(v.State), NoEarlier: !r.backlog.hasLastGood(v.Path)}
			if in := r.at(v.Path).first(); in != nil {
				for _, id := range r.backlog.unasked(in) {
					f.MayHave = append(f.MayHave, r.sessions.MemberName(id))
				}
			}
			list = append(list, f)
		}
		return nil
	})
	return list, err
}

var errCannotAccept = errors.New("this node is receive-only, and cannot replace a version: run the command on " +
	"another machine, or change that with resonate config set mode=both")

// AcceptLost implements control.Daemon.
func (r *Replica) AcceptLost(ctx context.Context, paths []string, force bool) (n int, err error) {
	if r.o.Mode == Receive {
		return 0, errCannotAccept
	}
	covers := folder.Below(paths...)
	err = r.withLost(ctx, func() error {
		for _, v := range r.search.lost.All() {
			if len(paths) > 0 && !covers(v.Path) || v.State == replication.Unavailable && !force {
				continue
			}
			if err := r.search.lost.Accept(v); err != nil {
				return fmt.Errorf("give up %s: %w", v.Path, err)
			}
			if in := r.at(v.Path).first(); in.awaitsSource() && in.reported {
				r.backlog.reportMissing(in)
			}
			n++
		}
		return nil
	})
	return n, err
}
