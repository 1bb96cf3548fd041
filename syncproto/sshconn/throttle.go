package sshconn

import (
	"context"
	"io"
	"math"
	"net"
	"sync/atomic"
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
type throttle struct {
	limiter *rate.Limiter // nil until set is called
	shared  *throttle     // a further limit, for several endpoints together; nil: none
}

// set sets the limit in bytes per second; 0 means none.
func (t *throttle) set(limit int64) {
	if t.limiter == nil {
		t.limiter = new(rate.Limiter)
	}
	if limit <= 0 {
		t.limiter.SetLimit(rate.Inf)
		return
	}
	limit = max(limit, minRate)
	t.limiter.SetBurst(int(min(limit/burstsPerSecond, 1<<30)))
	t.limiter.SetLimit(rate.Limit(limit))
}

// piece returns how many of n bytes fit into one burst.
func (t *throttle) piece(n int) int {
	if t.shared != nil {
		n = t.shared.piece(n)
	}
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
			return k, t.shared.waitAll(ctx, k)
		}
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		// The limit was lowered meanwhile, so retry with a smaller piece.
	}
}

// waitAll blocks until n bytes may pass. A nil throttle has no limit.
func (t *throttle) waitAll(ctx context.Context, n int) error {
	for t != nil && n > 0 {
		k, err := t.wait(ctx, n)
		if err != nil {
			return err
		}
		n -= k
	}
	return nil
}

// count charges n unthrottled bytes against the limit.
func (t *throttle) count(n int) {
	if t.shared != nil {
		t.shared.count(n)
	}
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
	room := math.MaxInt
	for ; t != nil; t = t.shared {
		if t.limiter.Limit() != rate.Inf {
			room = min(room, max(0, int(t.limiter.Tokens())))
		}
	}
	return room
}

// backlog returns by how many bytes recent writes have used up more than half of a burst, and the limit. Of two limits
// it takes the one that delays them longer.
func (t *throttle) backlog() (bytes, limit int64) {
	for ; t != nil; t = t.shared {
		if t.limiter.Limit() == rate.Inf {
			continue
		}
		b, l := int64(t.limiter.Burst()/2)-int64(t.limiter.Tokens()), int64(t.limiter.Limit())
		if b > 0 && (limit == 0 || float64(b)/float64(l) > float64(bytes)/float64(limit)) {
			bytes, limit = b, l
		}
	}
	return bytes, limit
}

// SetRates changes Config.MaxSend and MaxRecv, for all sessions, at once.
func (e *Endpoint) SetRates(send, recv int64) {
	e.rates.send.set(send)
	e.rates.recv.set(recv)
}

// rates are the limits of an endpoint, in both directions.
type rates struct {
	send, recv throttle

	own         *rates       // the same limiters without the shared limit; nil: there is no such limit
	sparesLocal *atomic.Bool // of that limit
}

// of returns the limits of a connection, which may be within the local networks. r may be nil.
func (r *rates) of(local bool) *rates {
	if local && r != nil && r.own != nil && r.sparesLocal.Load() {
		return r.own
	}
	return r
}

// read reads from a connection or channel. It throttles bulk data until ctx is done, and counts other data. r may be
// nil.
func (r *rates) read(ctx context.Context, from io.Reader, p []byte, bulk bool) (int, error) {
	if r == nil {
		return from.Read(p)
	}
	if !bulk {
		n, err := from.Read(p)
		r.recv.count(n)
		return n, err
	}
	n, err := from.Read(p[:r.recv.piece(len(p))])
	_ = r.recv.waitAll(ctx, n) // the data is already here, so this delays the next read
	return n, err
}

// write is the counterpart of read.
func (r *rates) write(ctx context.Context, to io.Writer, p []byte, bulk bool) (sent int, err error) {
	if r == nil {
		return to.Write(p)
	}
	if !bulk {
		sent, err = to.Write(p)
		r.send.count(sent)
		return sent, err
	}
	for sent < len(p) && err == nil {
		var n int
		if n, err = r.send.wait(ctx, len(p)-sent); err != nil {
			return sent, net.ErrClosed
		}
		n, err = to.Write(p[sent : sent+n])
		sent += n
	}
	return sent, err
}

// A Limit is a limit on the total rate of several endpoints. It applies in addition to their own.
//
// Endpoints that share a Limit also dial as one machine: see sharedDials.
type Limit struct {
	rates       rates
	sparesLocal atomic.Bool
	dials       sharedDials
	remote      remoteAddresses
}

// NewLimit returns a Limit that does not limit yet.
func NewLimit() *Limit {
	l := new(Limit)
	l.Set(0, 0)
	return l
}

// Set changes the limit. The values are those of Config.MaxSend and MaxRecv.
func (l *Limit) Set(send, recv int64) {
	l.rates.send.set(send)
	l.rates.recv.set(recv)
}

// SpareLocal says whether the sessions within the machine's local networks are exempt from the limit.
func (l *Limit) SpareLocal(spare bool) { l.sparesLocal.Store(spare) }

// share puts an endpoint's rates under a limit, which may be nil.
func (r *rates) share(l *Limit) {
	if l != nil {
		r.own, r.sparesLocal = &rates{send: r.send, recv: r.recv}, &l.sparesLocal
		r.send.shared, r.recv.shared = &l.rates.send, &l.rates.recv
	}
}
