package sshconn

import "context"

// WaitSend blocks until n bytes may be sent within the endpoint's limits. It is for traffic that does not go through
// the endpoint, and fails only if ctx is done.
func (e *Endpoint) WaitSend(ctx context.Context, n int) error { return e.rates.send.waitAll(ctx, n) }

// WaitReceive is WaitSend for received bytes.
func (e *Endpoint) WaitReceive(ctx context.Context, n int) error { return e.rates.recv.waitAll(ctx, n) }
