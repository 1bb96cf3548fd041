package transfer

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// A Link is the part of a session that a Source uses.
type Link struct {
	Open   func() (io.ReadWriteCloser, error) // opens a block stream
	RTT    func() time.Duration
	Plain  func() bool // reports that compression is not worthwhile
	Cancel func(cause error)

	Differences func() bool // reports that the peer is to send differences within blocks; may be nil
	Metered     func() bool // reports that the connection is metered now; may be nil
}

// A Source is a connected peer from which contents are fetched.
type Source struct {
	Link
	jobs      *jobQueue
	searching sync.Mutex

	// All block streams to the peer share these.
	heard atomic.Pointer[time.Time] // when content last arrived; nil: never
	mute  atomic.Int32              // 1: a read has timed out, and nothing has arrived since
}

// NewSource returns a source with an empty queue.
func NewSource(l Link) *Source {
	q := newJobQueue()
	if l.RTT != nil {
		q.window = &window{rtt: l.RTT, size: firstWindow}
	}
	return &Source{Link: l, jobs: q}
}

// Put queues a job for the source. It returns false if the source is closed.
func (p *Source) Put(j *Job) bool { return p.jobs.put(j) }

// Advance moves an urgent job to the front of the source's queue, if it waits there.
func (p *Source) Advance(j *Job) { p.jobs.advance(j) }

// OpenAhead makes all streams of the source open before there is work for them.
func (p *Source) OpenAhead() { p.jobs.openAhead() }

// Close makes FetchFrom return. The owner must pass notBegun to TakeBack.
func (p *Source) Close() (notBegun []*Job) { return p.jobs.close() }

// SilentLast is a comparison function that sorts sources that have timed out last.
func SilentLast(a, b *Source) int { return int(a.mute.Load() - b.mute.Load()) }

// TakeBack ends jobs that no stream has started. It must be called on the owner's goroutine.
func TakeBack(jobs []*Job) {
	for _, j := range jobs {
		j.Ended(index.Disk{}, ErrNotBegun)
	}
}

// connect opens a block stream to a source.
func (r *Receiver) connect(p *Source) (*syncproto.Fetcher, *timeoutStream, error) {
	stream, err := p.Open()
	if err != nil {
		return nil, nil, err
	}
	s := &timeoutStream{ReadWriteCloser: stream, peer: p, limit: r.Silence}
	f := syncproto.NewFetcher(s)
	f.Plain = p.Plain()
	return f, s, nil
}

// FetchFrom works on the jobs for a peer over one block stream, until their queue is closed.
func (r *Receiver) FetchFrom(p *Source) { r.fetchFrom(p, p.jobs.take) }

// FetchTinyFrom is FetchFrom for one spare stream, which is only opened if tiny files would have to wait otherwise.
func (r *Receiver) FetchTinyFrom(p *Source) {
	r.fetchFrom(p, func(bool) *work { return p.jobs.takeTiny() })
}

func (r *Receiver) fetchFrom(p *Source, take func(opened bool) *work) {
	q := p.jobs
	var f *syncproto.Fetcher
	var s *timeoutStream // the stream that f uses
	tried := false       // whether opening a stream was attempted
	for w := take(tried); w != nil; w = take(tried) {
		if f == nil {
			tried = true
			var err error
			if f, s, err = r.connect(p); err != nil {
				r.fetchedNothing(q, w, err)
				continue
			}
		}
		var err error
		stream := blockStream{f, p.Differences != nil && p.Differences(), nil}
		if p.Metered != nil {
			stream.isMetered = sync.OnceValue(p.Metered)
		}
		switch {
		case w.nothing():
		case w.long == nil:
			err = r.fetchBatch(q, stream, w)
		case w.blocks == nil:
			s.limit += time.Duration(w.long.Entry.Size/listSpeed) * time.Second
			err = r.prepareLong(q, stream, w.long)
			s.limit = r.Silence
		default:
			err = r.fetchPart(q, stream, w)
		}
		if q.finished(w); err != nil {
			f.Close()
			f = nil
		}
		if errors.Is(err, errSilent) {
			r.o.Post(func() { TakeBack(q.takeSmall()) }) // other peers may have these files
		}
	}
	if f != nil {
		f.Close()
	}
	r.abandon(q)
}

// fetchedNothing releases work for which no stream could be opened.
func (r *Receiver) fetchedNothing(q *jobQueue, w *work, err error) {
	if q.finished(w); w.long != nil {
		r.release(q, w.long, w.blocks, err)
		return
	}
	r.endBatch(w.batch, func(int) (index.Disk, error) { return index.Disk{}, err })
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
