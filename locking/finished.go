package locking

// This file makes requests idempotent: the Table remembers the IDs of those that have ended.

// finished records the requests that have ended, so that a late duplicate has no effect. Beyond maxFinished, the oldest
// are forgotten. A duplicate of a forgotten request creates an unwanted claim, which its node releases when it learns
// of it.
type finished struct {
	reasons map[RequestID]Reason
	order   []RequestID // oldest first, starting at begin
	begin   int
}

func (f *finished) add(id RequestID, r Reason) {
	if _, ok := f.reasons[id]; ok {
		return
	}
	f.reasons[id] = r
	f.order = append(f.order, id)
	for len(f.order)-f.begin > maxFinished {
		delete(f.reasons, f.order[f.begin])
		f.begin++
	}
	if f.begin > maxFinished {
		f.order = append([]RequestID(nil), f.order[f.begin:]...)
		f.begin = 0
	}
}
