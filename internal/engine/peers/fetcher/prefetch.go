package fetcher

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file downloads a large file while its writer is still hashing it, and so cannot announce it yet.
//
// The peer offers the blocks that it has hashed so far. This node fetches them from that peer alone, into a partial
// download. When the file is announced, the prefetch ends, and the fetch continues in the same temporary file. An offer
// changes nothing in the tree or the folder, and each block is verified by its hash. If the file is never announced,
// the partial download expires like any other.

// A Prefetch is the download of a large file that a peer offers while it is still hashing it, before the file is
// announced. Each peer has at most one that is not ending.
type Prefetch struct {
	*transfer.Job
	Since time.Time

	from   *session.Peer
	ending bool // stop was called, so no more blocks are requested
}

// Prefetches returns the running downloads of files that peers have offered ahead of their announcements. The caller
// must not change the list.
func (t *Table) Prefetches() []*Prefetch { return t.prefetches }

func (t *Table) findPrefetch(match func(*Prefetch) bool) *Prefetch {
	if i := slices.IndexFunc(t.prefetches, match); i >= 0 {
		return t.prefetches[i]
	}
	return nil
}

// PrefetchAt returns the download of path that has begun ahead of the file's announcement, or nil.
func (t *Table) PrefetchAt(path string) *Prefetch {
	return t.findPrefetch(func(j *Prefetch) bool { return j.Path == path })
}

// prefetchFrom returns the prefetch from p that is not ending, or nil.
func (t *Table) prefetchFrom(p *session.Peer) *Prefetch {
	return t.findPrefetch(func(j *Prefetch) bool { return j.from == p && !j.ending })
}

// IsNew reports whether an offer is the first for its file, and no download of that file is running or was kept. It
// returns false if a wanted content has the same size, because that may be the same file under another name.
func (t *Table) IsNew(m *syncproto.Offer) bool {
	if m.From != 0 || len(m.Blocks) == 0 || t.PrefetchAt(m.Path) != nil || t.c.Parts.Has(m.Path) {
		return false
	}
	for _, r := range t.rows {
		if len(r.wants) > 0 && r.wants[0].entry.Size == m.Size {
			return false
		}
	}
	return true
}

// StartPrefetch starts to download the file that p offers in m while it is still hashing it, and ends the previous
// early download from p. The caller must then pass the same offer to Offered.
func (t *Table) StartPrefetch(p *session.Peer, m *syncproto.Offer) error {
	t.EndPrefetchFrom(p)
	job, err := t.c.Receiver.Prefetch(p.Source, m)
	if err != nil {
		return err
	}
	j := &Prefetch{Job: job, Since: time.Now(), from: p}
	job.Ended = func(_ index.Disk, err error) {
		t.prefetches = slices.DeleteFunc(t.prefetches, func(other *Prefetch) bool { return other == j })
		t.c.Parts.KeepOffered(job, err)
		t.ended = append(t.ended, func() Result { return Result{Outcome: Released, Path: job.Path} })
	}
	t.prefetches = append(t.prefetches, j)
	return nil
}

// Offered adds the blocks in m to the running download of a file that p is still hashing, if there is one. An offer
// that does not continue that download ends it.
func (t *Table) Offered(p *session.Peer, m *syncproto.Offer) {
	j := t.prefetchFrom(p)
	if j == nil {
		return
	}
	continues := j.Path == m.Path && j.Entry.Content == m.Name && len(m.Blocks) > 0 && m.From == uint64(len(j.Blocks))
	if !continues || !j.Extend(m.Blocks) {
		t.stop(j)
		return
	}
	p.Source.Put(j.Job) // this fails only if the session is ending
}

// EndPrefetch stops the download that has begun ahead of the announcement of path, or else one of the same content
// under another path. It returns the path of that download while it is still ending, and "" once there is none.
func (t *Table) EndPrefetch(path string, content merkle.Hash) string {
	j := t.PrefetchAt(path)
	if j == nil && !content.IsZero() {
		j = t.findPrefetch(func(j *Prefetch) bool { return j.Offered() == content })
	}
	if j == nil {
		return ""
	}
	t.stop(j)
	return j.Path
}

// EndPrefetchFrom stops the download of the file that p has offered ahead of its announcement, if there is one.
func (t *Table) EndPrefetchFrom(p *session.Peer) {
	if j := t.prefetchFrom(p); j != nil {
		t.stop(j)
	}
}

// stop makes a prefetch ask for no more blocks. Those already asked for still come.
func (t *Table) stop(j *Prefetch) {
	if !j.ending {
		j.ending = true
		t.c.Loop.Go(t.c.Receiver.EndPrefetch(j.Job))
	}
}
