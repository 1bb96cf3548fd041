package replica

import (
	"slices"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/peers/fetcher"
	"resonate/replica/internal/core/state/hardlinks"
	"resonate/syncproto"
)

// collectFetched takes the results of the fetches and searches that have ended.
func (r *Replica) collectFetched(now time.Time) {
	for res := range r.fetcher.Results() {
		queue := r.at(res.Path).incoming
		if i := slices.IndexFunc(queue, func(in *incoming) bool { return &in.want == res.Want }); i >= 0 {
			r.fetched(queue[i], res, now)
		} else if done := r.forScripts[res.Want]; done != nil {
			delete(r.forScripts, res.Want)
			r.fetcher.Remove(res.Want)
			done(res.Job.Temp, res.Err)
		}
		r.resume(res.Path)
	}
}

// fetched continues with a version whose fetch or search has ended.
func (r *Replica) fetched(in *incoming, res fetcher.Result, now time.Time) {
	if res.Err != nil && r.ctx.Err() != nil {
		in.pause(reconcile.ForRetry, now.Add(waitAgain)) // the node is stopping, which is no problem of this version
		return
	}
	switch res.Outcome {
	case fetcher.Fetched:
		if res.Job.Patch != nil {
			r.patch(in, res.Job)
			return
		}
		in.content = placer.Written(res.Job.Temp, res.Disk, res.Job.Blocks)
		r.bases.Adopt(in.path, in.theirs.Content, res.Data)
	case fetcher.Missing: // usually the peer has another version by now, and will announce it
		in.tries++
		in.pause(reconcile.ForSource, now.Add(in.want.RetryAfter(now.Sub(in.came))))
		if r.needsSearch(in) {
			r.fetcher.Search(&in.want, in.came)
		}
		if in.tries > triesToReport || in.givenUp {
			r.reportMissing(in)
		}
	case fetcher.OtherSource:
		in.endPause()
	case fetcher.Disconnected:
		in.pause(reconcile.ForRetry, now.Add(50*time.Millisecond))
	case fetcher.Failed:
		r.blocked(in, res.Err, now)
	case fetcher.NotHere:
		if r.isLost(in) {
			r.reportMissing(in)
		}
	}
}

// handleOffer handles the blocks that a peer offers of a file that it is still reading.
func (r *Replica) handleOffer(p *peer, m *syncproto.Offer) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	if r.fetcher.IsNew(m) && r.wantsOffer(m) {
		if err := r.fetcher.StartPrefetch(p, m); err != nil {
			r.log.Debug("an offer is not prefetched", "path", m.Path, "cause", err)
		}
	}
	r.fetcher.Offered(p, m)
	return nil
}

// wantsOffer reports whether to prefetch an offered file: it is new here, it is not ignored, and the disk has room for
// twice its size.
func (r *Replica) wantsOffer(m *syncproto.Offer) bool {
	if r.o.Lazy || r.at(m.Path).is(inbound) || r.tree.Get(m.Path).Live() || r.catalog.Skips(m.Path, false) {
		return false
	}
	// The file may be a copy of a version in the history.
	if _, err := r.root.Lstat(m.Path); !folder.Absent(err) || len(r.folder.KeptVersions(m.Path, 1)) > 0 {
		return false
	}
	free, err := r.root.Free()
	return err == nil && uint64(m.Size) <= free/2
}

// handOver passes the fetched file that in no longer needs to a version that differs only in its path. That happens
// when a file is renamed while it is being sent.
func (r *Replica) handOver(in *incoming) bool {
	if in.theirs.Kind != merkle.File || in.theirs.Size == 0 || !in.theirs.Link.IsZero() {
		return false
	}
	for path := range r.fetcher.Paths(in.theirs.Content) {
		heir := r.at(path).last()
		if heir == nil || heir == in || heir.underWay() || heir.content.Ready() || !hardlinks.SameFile(heir.theirs, in.theirs) {
			continue
		}
		heir.content = in.content.Take()
		r.resume(path)
		return true
	}
	return false
}
