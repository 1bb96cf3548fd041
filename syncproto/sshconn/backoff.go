package sshconn

import (
	"math/rand/v2"
	"time"
)

// backoff computes growing delays between attempts. The zero value is ready to use.
type backoff struct{ last time.Duration }

// span is the range of a backoff's delays.
type span struct{ least, most time.Duration }

// next returns the delay before the next attempt: 1.6 times the last one, clamped to within. It adds up to 20% of
// jitter either way, so that nodes that were disconnected at the same instant do not retry in step.
func (b *backoff) next(within span) time.Duration {
	b.last = min(max(b.last*8/5, within.least), within.most)
	return b.last*4/5 + rand.N(b.last*2/5+1)
}

func (b *backoff) reset() { b.last = 0 }
