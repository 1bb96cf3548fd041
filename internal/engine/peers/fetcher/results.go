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

// An Outcome says how a fetch or a search has ended.
type Outcome uint8

// The outcomes.
const (
	Released     Outcome = iota // a prefetch, or the work for a removed want, has ended
	Fetched                     // Job.Temp has the content, or the blocks for Job.Patch
	Missing                     // the source does not have the content
	OtherSource                 // another source can be tried at once
	Disconnected                // the session has ended
	Failed                      // for another reason
	Searched                    // Search has found nothing new on this disk; a peer may have
	NotHere                     // SearchHere has found nothing
)

// A Result is the end of a fetch or a search. Whatever waits for its Path can go on.
type Result struct {
	Outcome Outcome
	Path    string
	Want    *Want // nil if Released

	// Of a fetch.
	Job  *transfer.Job
	Disk index.Disk // of Job.Temp, which now belongs to the caller
	Data []byte     // the content of a small file
	Err  error
}

// Results returns what has ended since the last call.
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
	want       *Want
	job        *transfer.Job
	source     Source
	unsupplied bool // see Plan
}

// finish enters the end of a download in the table.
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
	case w.full != nil: // no fault of the source
		w.job = nil
	case errors.Is(err, transfer.ErrMetered): // nor is this
		w.job, w.Blocks = nil, job.Blocks
	case outcome == Missing, outcome == Failed:
		w.countFailure()
	}
	if errors.Is(err, syncproto.ErrWrongHash) { // perhaps the list that was announced
		w.Blocks = nil
	}
	return Result{Outcome: outcome, Path: w.path, Want: w, Job: job, Disk: disk, Data: data, Err: err}
}

func (d download) outcome(err error) Outcome {
	switch {
	case err == nil:
		return Fetched
	case errors.Is(err, syncproto.ErrGone), errors.Is(err, context.Canceled):
		return Missing
	case errors.Is(err, transfer.ErrNoSource) && d.source == Copy: // the file has changed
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

// endDownload lets other wants download the content that w will not bring.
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

// RetryAfter returns the pause before a content that has been missed for some time is asked for again. No peer
// announces a file that its user moved away and back, so the pause stays a small part of that time.
func (w *Want) RetryAfter(missed time.Duration) time.Duration {
	return min(20*time.Millisecond<<min(w.failuresSinceJoin, 12), max(time.Second, missed/8), time.Minute)
}
