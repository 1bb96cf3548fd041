package replica_test

import (
	"context"

	"resonate/internal/engine/replica"
	"resonate/locking"
)

// These public names are aliases of internal types. .ci/api takes a move of such a type for a change, and so has to
// accept differences in what uses it. This file compiles only if programs written against the releases still do.
var (
	_ interface {
		AwaitReach(context.Context, string, replica.Reach) error
		FetchAhead(context.Context, string) (*replica.Coming, error)
		Hold(context.Context, []locking.Scope, bool) (*replica.Hold, error)
		HoldWith(context.Context, []locking.Scope, replica.HoldOptions) (*replica.Hold, error)
		Serve(context.Context, replica.Link) error
		SetOwnLock(locking.RequestID, replica.OwnLock)
	} = (*replica.Replica)(nil)

	_ = replica.Options{Met: func(context.Context, replica.Link) {}}
	_ = []replica.Reach{replica.ReachLocal, replica.ReachPeer, replica.ReachMost}
	_ = []error{new(replica.ByeError), new(replica.ForgottenError)}
)
