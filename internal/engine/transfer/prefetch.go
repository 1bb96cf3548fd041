package transfer

import (
	"sync"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// MaxOffer limits the offered blocks of a file, to about 38 GB. The rest is fetched when the file is announced.
const MaxOffer = 1 << 18

// Prefetch returns a job for a file that a source offers. Extend adds its blocks. The name of the offer is used in
// place of the file's hash. The job ends after EndPrefetch, or when its source disconnects. Parts.KeepOffered then
// keeps the fetched blocks.
func (r *Receiver) Prefetch(p *Source, m *syncproto.Offer) (j *Job, err error) {
	j = &Job{
		Path: m.Path, Named: m.Path, Temp: r.o.Folder.TempName() + "-" + partTag(m.Path),
		Entry: &merkle.Entry{Kind: merkle.File, Size: m.Size, Content: m.Name},
		long:  &longFetch{sources: []*jobQueue{p.jobs}, begun: true, open: true, have: []bool{}, seen: make(map[merkle.Hash]bool)},
	}
	if err := r.limits.of(m.Path).err; err != nil {
		return j, err
	}
	j.long.tested = sync.OnceValue(func() error { return r.testAllocating(j, m.Size) })
	if err := r.claimRoom(j, m.Size); err != nil {
		return j, err
	}
	if j.file, err = r.o.Folder.Root.Create("offer.create", j.Temp+folder.Partial, 0o600); err != nil {
		j.room.Release()
	}
	return j, err
}

// Offered returns the hash of a prefetched file, once all of it was offered. Only the owner's goroutine may call it.
func (j *Job) Offered() merkle.Hash { return j.long.content }

// EndPrefetch stops asking for blocks. finish ends the job once the requested blocks have arrived. finish may wait for
// the owner's goroutine, so it must run on another.
func (r *Receiver) EndPrefetch(j *Job) (finish func()) {
	j.long.mu.Lock()
	defer j.long.mu.Unlock()
	j.long.open, j.long.todo = false, nil
	return func() { r.goOnLong(j) }
}

// Extend adds blocks to a prefetch. It returns false if no file of that size can have them. A repeated block is fetched
// once.
func (j *Job) Extend(list merkle.BlockList) bool {
	l := j.long
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(j.Blocks)+len(list) > MaxOffer {
		return false
	}
	at := int64(0)
	if n := len(j.Blocks) - 1; n >= 0 {
		at = l.offsets[n] + int64(j.Blocks[n].Size)
	}
	for _, b := range list {
		n := len(j.Blocks)
		// Only the last block may be this short.
		if at+int64(b.Size) > j.Entry.Size || n > 0 && j.Blocks[n-1].Size <= merkle.MinBlock {
			return false
		}
		j.Blocks, l.offsets, l.have = append(j.Blocks, b), append(l.offsets, at), append(l.have, folder.IsHole(b))
		if !l.have[n] && !l.seen[b.Hash] {
			l.seen[b.Hash] = true
			l.todo = append(l.todo, n)
		}
		at += int64(b.Size)
	}
	if at == j.Entry.Size {
		l.content = j.Blocks.Root()
	}
	return true
}
