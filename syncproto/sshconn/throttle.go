package sshconn

import (
	"context"
	"math"
	"time"

	"golang.org/x/time/rate"
)

const (
	// minRate is the lowest limit. Below it, one of many connections that share it would look dead to its peer.
	minRate = 16 << 10
	// burstsPerSecond sets the granularity of throttling: a burst is the data of 1/burstsPerSecond seconds.
	burstsPerSecond = 20
	// maxDebt is how many seconds small messages, which are not throttled, may run ahead of the limit. Bulk data never
	// waits longer than that because of them.
	maxDebt = 3
)

// throttle limits the total rate of an endpoint's connections in one direction. Bulk data waits. Small messages never
// wait, but count against the limit. It is safe for concurrent use.
type throttle struct{ limiter rate.Limiter }

// set sets the limit in bytes per second; 0 means none.
func (t *throttle) set(limit int64) {
	if limit <= 0 {
		t.limiter.SetLimit(rate.Inf)
		return
	}
	limit = max(limit, minRate)
	t.limiter.SetBurst(int(limit / burstsPerSecond))
	t.limiter.SetLimit(rate.Limit(limit))
}

// piece returns how many of n bytes fit into one burst.
func (t *throttle) piece(n int) int {
	if t.limiter.Limit() == rate.Inf {
		return n
	}
	return min(n, t.limiter.Burst())
}

// wait blocks until some of n bytes may pass, and returns how many. It fails only if ctx is done.
func (t *throttle) wait(ctx context.Context, n int) (int, error) {
	for {
		k := t.piece(n)
		err := t.limiter.WaitN(ctx, k)
		if err == nil {
			return k, nil
		}
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		// The limit was lowered meanwhile, so retry with a smaller piece.
	}
}

// count charges n unthrottled bytes against the limit.
func (t *throttle) count(n int) {
	for now := time.Now(); n > 0; {
		if limit := t.limiter.Limit(); limit == rate.Inf || t.limiter.TokensAt(now) < -maxDebt*float64(limit) {
			return
		}
		k := t.piece(n)
		t.limiter.ReserveN(now, k)
		n -= k
	}
}

// room returns how many bytes may pass now without waiting.
func (t *throttle) room() int {
	if t.limiter.Limit() == rate.Inf {
		return math.MaxInt
	}
	return max(0, int(t.limiter.Tokens()))
}

// backlog returns the limit, and by how many bytes recent writes have used up more than half of a burst.
func (t *throttle) backlog() (bytes, limit int64) {
	if t.limiter.Limit() == rate.Inf {
		return 0, 0
	}
	if bytes = int64(t.limiter.Burst()/2) - int64(t.limiter.Tokens()); bytes <= 0 {
		return 0, 0
	}
	return bytes, int64(t.limiter.Limit())
}

// SetRates changes Config.MaxSend and MaxRecv, for all sessions, at once.
func (e *Endpoint) SetRates(send, recv int64) {
	e.rates.send.set(send)
	e.rates.recv.set(recv)
}

// rates are the limits of an endpoint, in both directions.
type rates struct{ send, recv throttle }
