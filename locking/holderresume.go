package locking

import "time"

// Resumed is Doubt for a suspend that the clock has not counted. Answers to earlier KeepAlives no longer give a lease.
func (h *Holder) Resumed(now time.Duration) {
	h.Doubt()
	h.resumed = now
}
