package replica

import (
	"slices"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/syncproto"
	"resonate/transfer"
)

// A node prefetches what a peer offers: as a long file, from that peer alone, into a temporary file that becomes a kept
// part. When the file is announced, the prefetch ends and the fetch goes on in the same temporary file. The node trusts
// an offer for nothing else. It checks each block by its hash. If the file is never announced, the node drops the
// blocks like any other part.

// A prefetch is the running download of an offered file. Each peer has at most one.
type prefetch struct {
	*transfer.Job
	from  *peer
	since time.Time
}

// handleOffer handles the blocks that a peer offers of a file that it is still reading.
func (r *Replica) handleOffer(p *peer, m *syncproto.Offer) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	if j := r.prefetches[p]; j != nil && (j.Path != m.Path || j.Entry.Content != m.Name) {
		r.endPrefetch(j)
		delete(r.prefetches, p)
	}
	if r.prefetches[p] == nil && m.From == 0 && len(m.Blocks) > 0 && r.wantsOffer(m) {
		r.startPrefetch(p, m)
	}
	j := r.prefetches[p]
	if j == nil {
		return nil
	}
	if len(m.Blocks) == 0 || m.From != uint64(len(j.Blocks)) || !j.Extend(m.Blocks) {
		r.endPrefetch(j)
		delete(r.prefetches, p)
		return nil
	}
	p.Source.Put(j.Job) // if the source is closed, the session ends
	return nil
}

// wantsOffer reports whether to prefetch an offered file: it is new here, nothing of it was kept, it is not ignored,
// and the disk has room for twice its size.
func (r *Replica) wantsOffer(m *syncproto.Offer) bool {
	if r.o.Lazy || r.at(m.Path).prefetch != nil || r.parts.Has(m.Path) || len(r.at(m.Path).incoming) > 0 ||
		r.tree.Get(m.Path).Live() || r.catalog.Skips(m.Path, false) {
		return false
	}
	// The file may be a copy of a version in the history.
	if _, err := r.root.Lstat(m.Path); !folder.Absent(err) || len(r.folder.KeptVersions(m.Path, 1)) > 0 {
		return false
	}
	for _, queue := range r.paths.queues() {
		if slices.ContainsFunc(queue, func(in *incoming) bool { return in.theirs.Size == m.Size }) {
			return false // it may be the same under another name
		}
	}
	free, err := r.root.Free()
	return err == nil && uint64(m.Size) <= free/2
}

func (r *Replica) startPrefetch(p *peer, m *syncproto.Offer) {
	job, err := r.receiver.Prefetch(p.Source, m)
	if err != nil {
		r.log.Debug("an offer is not prefetched", "path", m.Path, "cause", err)
		return
	}
	j := &prefetch{job, p, time.Now()}
	j.Ended = func(_ index.Disk, err error) { r.prefetched(j, err) }
	r.paths.setPrefetch(j.Path, j)
	r.prefetches[p] = j
}

// endPrefetch stops asking for blocks. Those already asked for still come, and then prefetched runs.
func (r *Replica) endPrefetch(j *prefetch) { r.loop.Go(r.receiver.EndPrefetch(j.Job)) }

// awaitPrefetch ends the prefetch of path, or of the same content elsewhere. It returns a waitError until that is over.
func (r *Replica) awaitPrefetch(path string, content merkle.Hash) error {
	j := r.at(path).prefetch
	for _, other := range r.paths.with(beingPrefetched) {
		if j == nil && !content.IsZero() && other.prefetch.Offered() == content {
			j = other.prefetch
		}
	}
	if j == nil {
		return nil
	}
	if r.prefetches[j.from] == j {
		delete(r.prefetches, j.from)
		r.endPrefetch(j)
	}
	return waitError{j.Path}
}

// prefetched keeps what a prefetch has brought for the fetch.
func (r *Replica) prefetched(j *prefetch, err error) {
	r.paths.setPrefetch(j.Path, nil)
	if r.prefetches[j.from] == j {
		delete(r.prefetches, j.from)
	}
	r.parts.KeepOffered(j.Job, err)
	r.resume(j.Path)
}
