package transfer

import "time"

// The order of a queue takes effect only if little is requested ahead: buffers on the way hold many megabytes, and a
// file that a program waits for would come behind them all.
const (
	windowSlack = 100 * time.Millisecond // beyond two round trips: for the peer's disk, and for uneven compression
	minWindow   = 256 << 10              // some blocks
	firstWindow = 1 << 20
	// A line that needs more is not limited: it carries what all streams can request within a few seconds.
	maxWindow = 8 << 20

	leastSample = 100 * time.Millisecond // over which a rate is measured, unless a whole window arrives sooner
)

// A window limits the bytes that are requested from a peer and have not arrived. It follows the rate at which they do.
type window struct {
	rtt      func() time.Duration
	size     int64
	inFlight int64

	// The current sample of the rate.
	since   time.Time
	arrived int64
	filled  bool // work has waited for room, so the line was the limit
}

// admits reports whether more may be requested. Urgent work has a window of its own on top. A nil window admits
// everything.
func (w *window) admits(urgent bool) bool {
	if w == nil || w.size >= maxWindow {
		return true
	}
	w.filled = w.filled || w.inFlight >= w.size
	return w.inFlight < w.size || urgent && w.inFlight < 2*w.size
}

// share returns how many bytes one stream is to request at a time, given that it would like to request most.
func (w *window) share(most int64) int64 {
	if w == nil || w.size >= maxWindow {
		return most
	}
	return min(most, w.size/2)
}

// bulkTurn returns after how many bytes of urgent work bulk work gets a turn.
func (w *window) bulkTurn() int64 {
	if w == nil {
		return maxWindow
	}
	return 4 * w.size
}

// request notes that bytes are requested.
func (w *window) request(bytes int64, now time.Time) {
	if w == nil {
		return
	}
	if w.inFlight == 0 && !w.filled { // a pause says nothing about the line
		w.since, w.arrived = now, 0
	}
	w.inFlight += bytes
}

// release notes that requested bytes have arrived, or will not arrive.
func (w *window) release(bytes int64, arrived bool, now time.Time) {
	if w.inFlight -= bytes; !arrived {
		return
	}
	w.arrived += bytes
	took, rtt := now.Sub(w.since), w.rtt()
	if w.arrived < min(w.size, maxWindow) && took < max(leastSample, 2*rtt) {
		return
	}
	carried := int64(float64(w.arrived) * (2*rtt + windowSlack).Seconds() / max(took, time.Microsecond).Seconds())
	carried = min(carried, 2*w.size) // blocks of several streams may end in the same moment, also on a slow line
	if w.filled || w.inFlight >= maxWindow/2 {
		w.size = w.size * 3 / 4
	}
	w.size = min(max(w.size, carried, minWindow), 2*maxWindow)
	w.since, w.arrived, w.filled = now, 0, false
}
