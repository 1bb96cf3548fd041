package node_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"resonate/internal/engine/replica"
	"resonate/internal/node"
	"resonate/locking"
)

// Types of release deaa920 have moved, and aliases keep their names. apidiff reports that as a break (.ci/api-breaks).
// This file uses each of them as a program for that release does, so it fails to compile if one is really broken.

var (
	_ func(*node.Node, replica.Reach) *node.MountedFolder                                   = (*node.Node).Mounted
	_ func(*replica.Replica, context.Context, string, replica.Reach) error                  = (*replica.Replica).AwaitReach
	_ func(*replica.Replica, context.Context, string) (*replica.Coming, error)              = (*replica.Replica).FetchAhead
	_ func(*replica.Replica, context.Context, []locking.Scope, bool) (*replica.Hold, error) = (*replica.Replica).Hold
	_ func(*replica.Replica, context.Context, replica.Link) error                           = (*replica.Replica).Serve

	_ = replica.Options{Met: func(_ context.Context, l replica.Link) { _, _ = l.Peer(), l.Addr() }}
	_ = [...]replica.Reach{replica.ReachPeer, replica.ReachLocal, replica.ReachMost}

	_ interface {
		Valid() bool
		Sure() bool
		End()
	} = (*replica.Hold)(nil)

	_ interface {
		File() *os.File
		Size() int64
		Over() bool
		Await(ctx context.Context, offset, size int64) error
		Close()
	} = (*replica.Coming)(nil)
)

func TestErrorsOfAnEarlierRelease(t *testing.T) {
	err := errors.Join(&replica.ByeError{Reason: "paused"}, &replica.ForgottenError{Node: "a", By: "b", Self: true})
	bye, isBye := errors.AsType[*replica.ByeError](err)
	forgotten, isForgotten := errors.AsType[*replica.ForgottenError](err)
	if !isBye || !isForgotten || bye.Reason != "paused" || !forgotten.Self {
		t.Errorf("got %v and %v, want both errors", bye, forgotten)
	}
}
