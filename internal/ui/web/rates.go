package web

import "time"

// maxRates is how many samples of the transfer rate the page draws: two minutes.
const maxRates = 60

// A rate is the bytes a second that were sent and received during one lookInterval.
type rate [2]int64

// rates samples the traffic counters of a daemon. The zero value is ready for use.
type rates struct {
	at             time.Time
	sent, received uint64
	samples        [maxRates]rate
}

// add takes a reading of the counters, and returns the samples, the oldest first. While the daemon is idle they stop
// changing, so nothing is sent to the page.
func (r *rates) add(now time.Time, sent, received uint64) []rate {
	elapsed := now.Sub(r.at)
	if elapsed >= lookInterval*9/10 {
		if !r.at.IsZero() {
			perSecond := func(now, was uint64) int64 { return int64(float64(max(now, was)-was) / elapsed.Seconds()) }
			copy(r.samples[:], r.samples[1:])
			r.samples[maxRates-1] = rate{perSecond(sent, r.sent), perSecond(received, r.received)}
		}
		r.at, r.sent, r.received = now, sent, received
	}
	samples := r.samples
	return samples[:]
}
