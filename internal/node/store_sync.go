package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/node/pass"
	"resonate/internal/node/storesync"
	"resonate/pkg/timers"
)

const (
	// publishTime limits the wait for changes to be published before a round. They may need a lock that cannot be had.
	publishTime = 15 * time.Second
	// firstDialTime is how long a pass with a store waits for the first attempt to reach a peer.
	firstDialTime = 5 * time.Second
	dialInterval  = 20 * time.Millisecond
	// summaryTime limits the end of a pass, which may be after its deadline.
	summaryTime = 2 * time.Second
)

// SyncStore implements control.StoreUser.
func (s *folderStore) SyncStore(ctx context.Context) error {
	f := passFolder{s.replica}
	if err := f.Scan(ctx); err != nil {
		return err
	}
	publishing, cancel := context.WithTimeout(ctx, publishTime)
	defer cancel()
	unpublished := f.Publish(publishing)
	failure := s.client.Sync(ctx)
	if failure == nil {
		_ = s.replica.AwaitBases(ctx) // the node may exit next; a missing base only turns a merge into a conflict copy
	}
	status, err := s.replica.Status(ctx)
	switch {
	case failure != nil && !errors.Is(failure, storesync.ErrNotApplied), err != nil:
		return cmp.Or(failure, err)
	case status.Store != nil && status.Store.Blocked != "":
		return errors.New(status.Store.Blocked)
	case status.Blocked != "":
		return errors.New(status.Blocked)
	case failure != nil:
		return failure
	case unpublished != nil && status.Store != nil && !status.Store.Uploaded:
		return errors.New("some changes still wait, as for a lock (see: resonate status)")
	}
	return nil
}

// runPass is the pass of a folder that has a store. Its peers are expected to be off, so each is dialled only
// once, and one that is away is no failure.
func (s *folderStore) runPass(ctx context.Context) ([]control.PeerSync, error) {
	begun := time.Now()
	failure := s.SyncStore(ctx)
	if errors.Is(failure, control.ErrPaused) || errors.Is(ctx.Err(), context.Canceled) {
		return nil, cmp.Or(failure, ctx.Err())
	}
	present, results := s.sortPeers(ctx, begun.Add(firstDialTime))
	if failure != nil { // their absence is not the cause
		results = slices.DeleteFunc(results, func(p control.PeerSync) bool { return p.Optional })
	}
	if len(present) > 0 && ctx.Err() == nil {
		direct, err := pass.Run(ctx, presentPeers{passFolder{s.replica}, present}, s.openPass, nil)
		if err != nil {
			return nil, err
		}
		results = append(direct, results...)
		if failure == nil {
			failure = s.SyncStore(ctx) // for what the peers have sent
		}
	}
	return append(results, s.passResult(ctx, begun, failure)), nil
}

// sortPeers waits until each peer has been dialled, or until a time. It returns the IDs of those that are connected,
// and the results for the others.
func (s *folderStore) sortPeers(ctx context.Context, until time.Time) (present []string, absent []control.PeerSync) {
	dialling := func(p control.Peer) bool { return p.State == "connecting" }
	status, _ := s.replica.Status(ctx) // at the deadline, only the store is reported
	for slices.ContainsFunc(status.Peers, dialling) && time.Now().Before(until) && timers.Sleep(ctx, dialInterval) == nil {
		status, _ = s.replica.Status(ctx)
	}
	for _, p := range status.Peers {
		switch {
		case p.Witness || p.State == "self":
		case p.State == "connected":
			present = append(present, p.ID)
		default:
			absent = append(absent, control.PeerSync{
				Name: p.Called(), Address: p.Address, Cause: cmp.Or(p.Error, "not connected"), Optional: p.State != "refused" || p.Paused,
			})
		}
	}
	return present, absent
}

// presentPeers is a folder that has only the peers with some IDs.
type presentPeers struct {
	passFolder
	ids []string
}

func (f presentPeers) BriefStatus(ctx context.Context) (control.Status, error) {
	status, err := f.passFolder.BriefStatus(ctx)
	status.Peers = slices.DeleteFunc(status.Peers, func(p control.Peer) bool { return !slices.Contains(f.ids, p.ID) })
	return status, err
}

// passResult returns the store's part in the result of a pass.
func (s *folderStore) passResult(ctx context.Context, begun time.Time, failure error) control.PeerSync {
	store := cmp.Or(s.client.Status(), new(control.Store))
	result := control.PeerSync{Name: StoreName, Address: store.Address, InSync: failure == nil}
	if s.sendOnly {
		result.Name += " (upload only)"
	}
	if failure != nil && ctx.Err() != nil {
		result.Cause = errStoreBehind.Error()
	} else if failure != nil {
		result.Cause = failure.Error()
	}
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), summaryTime)
		defer cancel()
	}
	if here, err := s.replica.AfterPass(ctx, store.ID, begun); err == nil {
		result.Details = &control.PassDetails{Here: &here, There: new(control.PassSide)}
		result.Details.There.Shorten(0) // the store leaves nothing out, and an empty list is not null
	}
	return result
}
