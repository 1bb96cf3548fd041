package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/state/hardlinks"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file handles the results of package fetcher: it continues with a version whose download or search has ended. It
// also starts prefetches, which download a large new file while its sender is still hashing it.

// collectFetched passes the result of each finished fetch or search to the version or script that has requested it.
func (rc *receiver) collectFetched(now time.Time) {
	for res := range rc.backlog.fetcher.Results() {
		queue := rc.at(res.Path).incoming
		if i := slices.IndexFunc(queue, func(in *incoming) bool { return &in.want == res.Want }); i >= 0 {
			rc.fetched(queue[i], res, now)
		} else if done := rc.forScripts[res.Want]; done != nil {
			delete(rc.forScripts, res.Want)
			rc.backlog.fetcher.Remove(res.Want)
			done(res.Job.Temp, res.Err)
		}
		rc.resume(res.Path)
	}
}

// fetched records the result of a fetch or search in the version: its content, or when to try again. The caller resumes
// the path. backlog_sources.go describes what follows if no peer had the content.
func (rc *receiver) fetched(in *incoming, res fetcher.Result, now time.Time) {
	if res.Err != nil && rc.ctx.Err() != nil {
		in.pause(reconcile.ForRetry, now.Add(waitAgain)) // the node is stopping, which is no problem of this version
		return
	}
	switch res.Outcome {
	case fetcher.Fetched:
		if res.Job.Patch != nil {
			rc.patch(in, res.Job)
			return
		}
		in.content = placer.Written(res.Job.Temp, res.Disk, res.Job.Blocks)
		rc.bases.Adopt(in.path, in.theirs.Content, res.Data)
	// No source had the content. Usually the peer has a newer version by now, and will announce it.
	case fetcher.Missing:
		in.tries++
		in.pause(reconcile.ForSource, now.Add(in.want.RetryAfter(now.Sub(in.receivedAt))))
		rc.backlog.withheld.missed(in, false)
		if rc.backlog.needsSearch(in) {
			rc.backlog.fetcher.Search(&in.want, in.receivedAt)
		}
		if in.tries > triesToReport || in.givenUp {
			rc.backlog.reportMissing(in)
		}
	case fetcher.Searched:
		if in.want.Local == "" {
			rc.backlog.withheld.missed(in, true)
		}
	case fetcher.OtherSource:
		in.endPause()
	case fetcher.Disconnected:
		in.pause(reconcile.ForRetry, now.Add(50*time.Millisecond))
	case fetcher.Failed:
		rc.applier.blocked(in, res.Err, now)
	case fetcher.NotHere:
		if rc.backlog.isLost(in) {
			rc.backlog.reportMissing(in)
		}
	}
}

// handleOffer handles p's offer of the first blocks of a file that p is still hashing, and so cannot announce yet. It
// starts or continues a prefetch if the file is wanted.
func (rc *receiver) handleOffer(p *peer, m *syncproto.Offer) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	if rc.backlog.fetcher.IsNew(m) && rc.wantsOffer(m) {
		if err := rc.backlog.fetcher.StartPrefetch(p, m); err != nil {
			rc.log.Debug("an offer is not prefetched", "path", m.Path, "cause", err)
		}
	}
	rc.backlog.fetcher.Offered(p, m)
	return nil
}

// wantsOffer reports whether to prefetch an offered file: it is new here, it is not ignored, and the disk has room for
// twice its size.
func (rc *receiver) wantsOffer(m *syncproto.Offer) bool {
	if rc.o.Lazy || rc.at(m.Path).is(inbound) || rc.tree.Get(m.Path).Live() || rc.catalog.Skips(m.Path, false) {
		return false
	}
	// The file may be a copy of a version in the history.
	if _, err := rc.root.Lstat(m.Path); !folder.Absent(err) || len(rc.history.KeptVersions(m.Path, 1)) > 0 {
		return false
	}
	free, err := rc.root.Free()
	return err == nil && uint64(m.Size) <= free/2
}

// handOver passes the fetched temporary file of a finished version to a queued version that differs only in its path,
// and reports whether there was one. That saves a second download if a file is renamed while it is being sent.
func (rc *receiver) handOver(in *incoming) bool {
	if in.theirs.Kind != merkle.File || in.theirs.Size == 0 || !in.theirs.Link.IsZero() {
		return false
	}
	for path := range rc.backlog.fetcher.Paths(in.theirs.Content) {
		other := rc.at(path).last()
		if other == nil || other == in || other.inProgress() || other.content.Ready() || !hardlinks.SameFile(other.theirs, in.theirs) {
			continue
		}
		other.content = in.content.Take()
		rc.resume(path)
		return true
	}
	return false
}
