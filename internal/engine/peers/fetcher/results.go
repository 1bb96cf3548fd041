package fetcher

import (
	"context"
	"errors"
	"iter"
	"time"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/pkg/fs/diskspace"
	"resonate/syncproto"
)

// This file turns the end of a download into a Result. A job's callback only queues a function in Table.ended. The want
// changes its state when the replica collects the result with Results.

// An Outcome says how a fetch or a search has ended.
type Outcome uint8

// The outcomes.
const (
	Released     Outcome = iota // a prefetch, or the work for a removed want, has ended
	Fetched                     // Job.Temp has the content, or the blocks for Job.Patch
	Missing                     // the source does not have the content
	OtherSource                 // another source can be tried at once
	Disconnected                // the session has ended
	Failed                      // the fetch has failed for another reason
	Searched                    // Search has found nothing new on this disk; a peer may have
	NotHere                     // SearchHere has found nothing
)

// A Result reports the end of a fetch or a search. Work that waits for its Path can continue.
type Result struct {
	Outcome Outcome
	Path    string
	Want    *Want // nil if Released

	// These are set only for a fetch.
	Job  *transfer.Job
	Disk index.Disk // describes the file Job.Temp, which now belongs to the caller
	Data []byte     // the content of a small file
	Err  error
}

// Results yields the results of the downloads, and of the searches for a content by its hash (search.go), that have
// ended since the last call.
func (t *Table) Results() iter.Seq[Result] {
	return func(yield func(Result) bool) {
		for len(t.ended) > 0 {
			finish := t.ended[0]
			t.ended = t.ended[1:]
			if !yield(finish()) {
				return
			}
		}
		t.ended = nil
	}
}

// A download is a job that was started for a want.
type download struct {
	want   *Want
	job    *transfer.Job
	source Source
	// unsupplied is true if the version was announced, but by no connected peer that has the content.
	unsupplied bool
}

// finish updates the table and the want after a download has ended, and returns the result. If the want was removed
// meanwhile, it deletes the fetched file.
func (t *Table) finish(d download, disk index.Disk, err error) Result {
	w, job, data := d.want, d.job, d.job.Data
	w.state, w.Data, job.Data = Idle, nil, nil
	if job.IsLong() {
		t.c.Parts.Keep(job, err)
	}
	if err != nil || !w.listed {
		t.endDownload(w)
	}
	if !w.listed {
		if job.IsLong() {
			t.canceling--
		}
		if err == nil {
			t.c.Temps.RemoveOrRetry("apply.unneeded", job.Temp)
		}
		return Result{Outcome: Released, Path: w.path}
	}
	outcome := d.outcome(err)
	w.full, _ = errors.AsType[*diskspace.FullError](err)
	switch {
	case outcome == Fetched && job.Patch == nil:
		w.job = nil
	case w.full != nil: // a full disk does not count as a failure of the source
		w.job = nil
	case errors.Is(err, transfer.ErrMetered): // neither does a metered connection
		w.job, w.Blocks = nil, job.Blocks
	case outcome == Missing, outcome == Failed:
		w.countFailure()
	}
	if errors.Is(err, syncproto.ErrWrongHash) { // the announced block list may be wrong, so the next try requests it
		w.Blocks = nil
	}
	return Result{Outcome: outcome, Path: w.path, Want: w, Job: job, Disk: disk, Data: data, Err: err}
}

// outcome classifies the error with which a download has ended.
func (d download) outcome(err error) Outcome {
	switch {
	case err == nil:
		return Fetched
	case errors.Is(err, syncproto.ErrGone), errors.Is(err, context.Canceled):
		return Missing
	case errors.Is(err, transfer.ErrNoSource) && d.source == Copy: // the local file has changed
		return Missing
	case errors.Is(err, syncproto.ErrWrongHash) && (d.unsupplied || d.want.failures < AnnouncerTries):
		return Missing // the peer may not have noticed a write yet
	case errors.Is(err, transfer.ErrOtherBytes), errors.Is(err, transfer.ErrNotBegun):
		return OtherSource
	case errors.Is(err, syncproto.ErrClosed):
		return Disconnected
	}
	return Failed
}

// endDownload records that w no longer downloads its content, so that another version with the same content may
// download it.
func (t *Table) endDownload(w *Want) {
	if r := t.rows[w.entry.Content]; r.download == w {
		r.download = nil
		t.store(w.entry.Content, r)
	}
}

func (w *Want) countFailure() {
	w.failures++
	w.failuresSinceSupplier++
	w.failuresSinceJoin++
}

// RetryAfter returns the delay before the next try for a content that has been unavailable for the duration missed. The
// delay doubles with each failure, up to a minute. It is also limited to an eighth of missed, or a second if that is
// more, because no peer announces a file that its user has moved away and back.
func (w *Want) RetryAfter(missed time.Duration) time.Duration {
	return min(20*time.Millisecond<<min(w.failuresSinceJoin, 12), max(time.Second, missed/8), time.Minute)
}
