package replica

import "time"

// A file that a program writes all the time, such as a download or the disk of a virtual machine, changes during every
// read. After a long read such a file rests, and keeps its hashState. The node reads it again later, or as soon as an
// event finds it without a writer. All other work goes on meanwhile.

const (
	shortRead     = 50 * time.Millisecond // after which a file is read again at once
	restFor       = 3                     // times as long as the read took
	longestRest   = 30 * time.Second
	ruleRest      = 100 * time.Millisecond // of a rule file that may not be completely saved
	restsToReport = 3                      // after this many, the status shows a problem
)

// letRest lets a file rest that changed during a read of length took, if that was long. It reports whether it did.
func (r *Replica) letRest(job hashJob, h *hashState, took time.Duration) bool {
	if took < shortRead || !r.busyWriting(job.path) {
		return false
	}
	rest(r, job.path, &hashState{info: h.info, rests: h.rests + 1}, min(restFor*took, longestRest))
	if h.rests+1 >= restsToReport {
		r.problem(job.path, "it is written continuously, and changes while it is read", "no action is needed: it is sent as soon as it can be read completely")
	}
	return true
}

// rest schedules another read of a file after wait. h becomes its state.
func rest(r *Replica, path string, h *hashState, wait time.Duration) {
	h.until = time.Now().Add(wait)
	r.paths.setHashing(path, h)
	r.paths.mark(path, unsteady)
	r.loop.WakeIn(wait)
}

// endRest ends the rest of a file, so that it is read in this turn.
func (r *Replica) endRest(path string) {
	if h := r.at(path).hashing; h.resting() {
		h.until = time.Now()
		r.loop.WakeIn(0)
	}
}

// readUnsteady reads the files again whose rest is over.
func (r *Replica) readUnsteady(now time.Time) {
	r.readAgain(now)
	for path, p := range r.paths.with(unsteady) {
		h := p.hashing
		if h.until.After(now) {
			r.loop.WakeIn(h.until.Sub(now))
			continue
		}
		r.dropHashing(path)
		r.hash(path, h.info, false)
		r.at(path).hashing.rests = h.rests
	}
}

// dropHashing forgets that a file is read, or rests. Versions that have waited for that go on.
func (r *Replica) dropHashing(path string) {
	r.paths.setHashing(path, nil)
	r.paths.unmark(path, unsteady)
	r.resume(path)
}

// resting reports whether a file is left alone for a time.
func (h *hashState) resting() bool { return h != nil && !h.until.IsZero() }
