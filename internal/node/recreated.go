package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/locking"
	"resonate/pkg/timers"
)

// recreatedPeer handles two folders of one user on one machine, of which one was deleted, created again and started as
// a new node. The other one then forgets the previous node, as an inviter does when a machine joins again. With further
// members it does not, because two of them might take the locks over at once.
type recreatedPeer struct {
	n       *Node
	changed chan struct{} // the members may have changed
}

// The lock service knows whether it needs a take-over only when it has heard from the new node. It is asked at this
// interval, for this long.
const (
	takeOverInterval = 100 * time.Millisecond
	takeOverTime     = 30 * time.Second
)

func (r recreatedPeer) run(ctx context.Context) error {
	for {
		if old, ok := r.previous(); ok {
			if err := r.forget(ctx, old); err != nil && ctx.Err() == nil {
				r.n.o.Folder.Log.Warn("cannot remove a deleted folder from the members", "name", old.Label, "cause", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.changed:
		}
	}
}

// previous returns the member that the only other one has replaced.
func (r recreatedPeer) previous() (members.Member, bool) {
	set := r.n.replica.Members()
	others := slices.DeleteFunc(slices.Clone(set.List()), func(m members.Member) bool { return m.Forgotten || m.Key == set.Key() })
	if len(others) == 2 {
		for i, m := range others {
			if folder.Replacement(filepath.Join(filepath.Dir(r.n.replica.State()), m.ID.String())) == others[1-i].ID.String() {
				return m, true
			}
		}
	}
	return members.Member{}, false
}

func (r recreatedPeer) forget(ctx context.Context, old members.Member) error {
	n := r.n
	if err := n.forget(ctx, old.ID); err != nil {
		return err
	}
	n.o.Folder.Log.Info("a peer's folder was deleted and created again: the new one takes its place", "name", old.Label)
	for end := time.Now().Add(takeOverTime); time.Now().Before(end); {
		switch s := n.lockService.Status(); {
		case s.NeedsTakeOver:
			return n.lockService.TakeOver()
		case s.Leads != locking.NodeID{} && s.Leads != locking.NodeID(old.ID):
			return nil
		}
		if err := timers.Sleep(ctx, takeOverInterval); err != nil {
			return err
		}
	}
	return nil
}
