package transfer

import (
	"errors"
	"io"
	"sync"
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// A Link is what a Source needs of its session.
type Link struct {
	Open   func() (io.ReadWriteCloser, error) // a block stream
	RTT    func() time.Duration
	Plain  func() bool // compression does not pay
	Cancel func(cause error)
}

// A Source is a connected peer from which contents are fetched.
type Source struct {
	Link
	jobs *jobQueue
	hearing
	searching sync.Mutex
}

// NewSource returns a source with nothing to do.
func NewSource(l Link) *Source { return &Source{Link: l, jobs: newJobQueue()} }

// Put queues a job for the source. It returns false if the source is closed.
func (p *Source) Put(j *Job) bool { return p.jobs.put(j) }

// OpenAhead makes all streams of the source open before there is work for them.
func (p *Source) OpenAhead() { p.jobs.openAhead() }

// Close makes FetchFrom return. The owner must hand notBegun to TakeBack.
func (p *Source) Close() (notBegun []*Job) { return p.jobs.close() }

// SilentLast orders sources by whether they have been silent for too long.
func SilentLast(a, b *Source) int { return int(a.mute.Load() - b.mute.Load()) }

// TakeBack ends jobs that no stream has begun. It is called on the owner's goroutine.
func TakeBack(jobs []*Job) {
	for _, j := range jobs {
		j.Ended(index.Disk{}, ErrNotBegun)
	}
}

// connect opens a block stream to a source.
func (r *Receiver) connect(p *Source) (*syncproto.Fetcher, *patientStream, error) {
	stream, err := p.Open()
	if err != nil {
		return nil, nil, err
	}
	s := &patientStream{ReadWriteCloser: stream, peer: p, limit: r.Silence}
	f := syncproto.NewFetcher(s)
	f.Plain = p.Plain()
	return f, s, nil
}

// FetchFrom works on the jobs for a peer over one block stream, until their queue is closed.
func (r *Receiver) FetchFrom(p *Source) {
	q := p.jobs
	var f *syncproto.Fetcher
	var s *patientStream // below f
	tried := false       // to open a stream
	for {
		w := q.take(tried)
		if w == nil {
			break
		}
		if f == nil {
			tried = true
			var err error
			if f, s, err = r.connect(p); err != nil {
				r.fetchedNothing(q, w, err)
				continue
			}
		}
		var err error
		switch {
		case w.nothing():
		case w.long == nil:
			err = r.fetchBatch(f, w.batch)
		case w.blocks == nil:
			s.limit += time.Duration(w.long.Entry.Size/listSpeed) * time.Second
			err = r.prepareLong(q, f, w.long)
			s.limit = r.Silence
		default:
			err = r.fetchPart(q, f, w.long, w.blocks)
		}
		if err != nil {
			f.Close()
			f = nil
		}
		if errors.Is(err, errSilent) {
			r.o.Post(func() { TakeBack(q.takeSmall()) }) // others may have it
		}
	}
	if f != nil {
		f.Close()
	}
	r.abandon(q)
}

// fetchedNothing gives work back for which there is no stream.
func (r *Receiver) fetchedNothing(q *jobQueue, w *work, err error) {
	if w.long != nil {
		r.release(q, w.long, w.blocks, err)
		return
	}
	r.o.Post(func() {
		for _, j := range w.batch {
			j.Ended(index.Disk{}, err)
		}
	})
}

// Search asks a source to look for a content in its whole folder and history: see syncproto.Fetcher.Search. One search
// runs at a time for each source.
func (r *Receiver) Search(p *Source, path string, file merkle.Attributes) (merkle.BlockList, error) {
	p.searching.Lock()
	defer p.searching.Unlock()
	f, s, err := r.connect(p)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	s.limit += time.Duration(file.Size/listSpeed) * time.Second
	return f.Search(path, file.Content, file.Size)
}
