package transfer

import (
	"os"
	"slices"
	"sync"

	"resonate/internal/folder"
	"resonate/syncproto"
)

// enter keeps a long fetch from ending until release. It returns false if the fetch is not prepared, or has ended.
func (l *longFetch) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.have == nil || l.ended {
		return false
	}
	l.active++
	return true
}

// wake notifies waiting readers that blocks have arrived, or can be claimed. The caller holds the mutex.
func (l *longFetch) wake() {
	if l.came != nil {
		close(l.came)
		l.came = nil
	}
}

// A StreamingReader reads a large file while it is being fetched. It fetches the blocks that its reader needs
// immediately, over its own stream.
type StreamingReader struct {
	File *os.File // the temporary file, open for reading

	r   *Receiver
	job *Job

	mu      sync.Mutex // held during a request to a source
	source  *Source
	fetcher *syncproto.Fetcher
	over    bool
}

// ReadAhead opens the file of a long job. It returns nil if no stream has prepared the job yet, or the job has ended.
// The file of a patch cannot be read either.
func (r *Receiver) ReadAhead(j *Job) *StreamingReader {
	if !j.long.enter() {
		return nil
	}
	defer r.release(nil, j, nil, nil)
	if j.long.own.patch != nil {
		return nil
	}
	file, err := r.o.Folder.Root.OpenFile(j.Temp + folder.Partial)
	if err != nil {
		return nil
	}
	return &StreamingReader{File: file, r: r, job: j}
}

// Want claims the missing blocks in a range of bytes that no stream is fetching. The caller must pass them to Ask.
// lacks reports whether any block of the range is missing. If streams are fetching all the missing ones, came is closed
// when a block arrives.
func (a *StreamingReader) Want(offset, size int64) (taken []int, lacks bool, came <-chan struct{}) {
	l := a.job.long
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := slices.BinarySearch(l.offsets, offset+1)
	end, _ := slices.BinarySearch(l.offsets, offset+size)
	wanted := func(i int) bool { return i >= first-1 && i < end && !l.have[i] }
	for i := max(first-1, 0); i < end; i++ {
		lacks = lacks || wanted(i)
	}
	if !lacks || l.ended {
		return nil, lacks, nil
	}
	for _, i := range l.todo {
		if wanted(i) {
			taken = append(taken, i)
		}
	}
	for _, c := range l.repeats { // these would be copied only at the end
		if wanted(c.block) {
			taken = append(taken, c.block)
		}
	}
	if len(taken) > 0 {
		l.todo = slices.DeleteFunc(slices.Clone(l.todo), wanted)
		l.repeats = slices.DeleteFunc(slices.Clone(l.repeats), func(c blockCopy) bool { return wanted(c.block) })
		l.active++
		return taken, true, nil
	}
	if l.came == nil {
		l.came = make(chan struct{})
	}
	return nil, true, l.came
}

// Ask fetches blocks from a source. If p is nil, or after HangUp, it leaves the blocks to the other streams.
func (a *StreamingReader) Ask(p *Source, blocks []int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.over || p == nil {
		a.r.release(nil, a.job, blocks, nil)
		return
	}
	if a.fetcher == nil || a.source != p {
		a.closeStream()
		var err error
		if a.fetcher, _, err = a.r.connect(p); err != nil {
			a.r.release(p.jobs, a.job, blocks, err)
			return
		}
		a.source = p
	}
	if a.r.fetchPart(p.jobs, blockStream{Fetcher: a.fetcher}, &work{long: a.job, blocks: blocks}) != nil {
		a.closeStream()
	}
}

// HangUp closes the stream as soon as it is idle. File stays open.
func (a *StreamingReader) HangUp() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.over = true
	a.closeStream()
}

func (a *StreamingReader) closeStream() {
	if a.fetcher != nil {
		a.fetcher.Close()
		a.fetcher = nil
	}
}
