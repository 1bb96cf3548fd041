package transfer

import (
	"slices"
	"sync"
	"time"
)

// A batch of small files has up to batchFiles files of one block each, and batchBytes bytes.
const (
	batchFiles = 64
	batchBytes = 2 << 20
)

// longTurns is how many large files are fetched in rotation. Each keeps its temporary file open from its first turn.
const longTurns = 64

// A work is a stream's next task: a batch of small files, or a piece of a large one. An empty work only opens the
// stream.
type work struct {
	batch  []*Job
	long   *Job
	blocks []int // the blocks to fetch; nil: prepare the large file
	bytes  int64 // of the batch or the blocks, that have not arrived yet
}

func (w *work) nothing() bool { return w.batch == nil && w.long == nil }

// A jobQueue distributes jobs to the streams of a peer. Large files take turns with each other and with batches of
// small ones. A large file may be in the queues of several peers. A jobQueue is safe for concurrent use.
type jobQueue struct {
	mu     sync.Mutex
	cond   sync.Cond
	jobs   []*Job
	fresh  []*Job // large files that no stream has started, and that are not in the rotation yet
	long   int    // the number of large files in jobs
	ahead  bool   // streams are opened before there is work for them
	closed bool
	window *window // nil: there is no line
}

func newJobQueue() *jobQueue {
	q := &jobQueue{}
	q.cond.L = &q.mu
	return q
}

// put adds a job, unless it is a long job that is queued already. It returns false if the queue is closed.
func (q *jobQueue) put(j *Job) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	switch {
	case j.long == nil:
		q.cond.Signal()
		q.add(j)
	case q.long >= longTurns && !j.hasBegun() && !j.hurried.Load():
		q.fresh = append(q.fresh, j)
	default:
		q.cond.Broadcast() // a long job has work for several streams
		q.takesTurns(j)
	}
	return true
}

// takesTurns adds a large file to the rotation, unless it is in it already.
func (q *jobQueue) takesTurns(j *Job) {
	if !slices.Contains(q.jobs, j) {
		q.add(j)
		q.long++
	}
}

// add adds a job at the end. A hurried one only follows the other hurried ones, and takes turns with them.
func (q *jobQueue) add(j *Job) {
	at := len(q.jobs)
	if j.hurried.Load() {
		for at = 0; at < len(q.jobs) && q.jobs[at].hurried.Load(); at++ {
		}
	}
	q.jobs = slices.Insert(q.jobs, at, j)
}

// advance adds a waiting job again, after it was hurried.
func (q *jobQueue) advance(j *Job) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(q.jobs, j); i >= 0 {
		q.jobs = slices.Delete(q.jobs, i, i+1)
		q.add(j)
	} else if i := slices.Index(q.fresh, j); i >= 0 {
		q.fresh = slices.Delete(q.fresh, i, i+1)
		q.takesTurns(j)
	}
	q.cond.Broadcast() // the window may admit it
}

// refill moves waiting large files into the rotation.
func (q *jobQueue) refill() {
	for q.long < longTurns && len(q.fresh) > 0 {
		q.takesTurns(q.fresh[0])
		q.fresh = q.fresh[1:]
	}
}

// openAhead makes all streams open now, without waiting for work.
func (q *jobQueue) openAhead() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ahead = true
	q.cond.Broadcast()
}

// take waits for work. It returns nil when the queue is closed. opened says that the caller has tried to open its
// stream.
func (q *jobQueue) take(opened bool) *work {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for q.refill(); len(q.jobs) > 0 && !q.closed && q.window.admits(q.jobs[0].hurried.Load()); q.refill() {
			j := q.jobs[0]
			if j.long == nil {
				return q.requested(q.batch())
			}
			q.jobs = q.jobs[1:]
			w, more := j.claim(q)
			if more {
				q.add(j)
			} else {
				q.long--
			}
			if w != nil {
				return q.requested(w)
			}
		}
		switch {
		case q.closed:
			return nil
		case q.ahead && !opened:
			return &work{}
		}
		q.cond.Wait()
	}
}

// batch removes and returns the small files at the front of the queue. Hurried ones wait for no others.
func (q *jobQueue) batch() *work {
	n, bytes := 0, int64(0)
	hurried := q.jobs[0].hurried.Load()
	joins := func(j *Job) bool { return j.long == nil && (!hurried || j.hurried.Load()) }
	for n < len(q.jobs) && n < batchFiles && joins(q.jobs[n]) && bytes < q.window.share(batchBytes) {
		bytes += q.jobs[n].Entry.Size
		n++
	}
	batch := q.jobs[:n:n]
	q.jobs = q.jobs[n:]
	return &work{batch: batch, bytes: bytes}
}

// requested counts the bytes of w as in flight, and returns it.
func (q *jobQueue) requested(w *work) *work {
	q.window.request(w.bytes, time.Now())
	return w
}

// arrived notes that some bytes of w have arrived.
func (q *jobQueue) arrived(w *work, bytes int) { q.release(w, min(int64(bytes), w.bytes), true) }

// finished notes that no more bytes of w will arrive.
func (q *jobQueue) finished(w *work) { q.release(w, w.bytes, false) }

func (q *jobQueue) release(w *work, bytes int64, arrived bool) {
	if w.bytes -= bytes; q.window == nil || bytes == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.window.release(bytes, arrived, time.Now()); len(q.jobs) > 0 && q.window.admits(q.jobs[0].hurried.Load()) {
		q.cond.Broadcast()
	}
}

// close makes take return, and returns the small files that were never taken. Large files are left for drain.
func (q *jobQueue) close() (small []*Job) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.cond.Broadcast()
	return q.dropSmall()
}

// takeSmall removes and returns the small files that no stream has started.
func (q *jobQueue) takeSmall() []*Job {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropSmall()
}

// dropSmall is takeSmall for a caller that holds the mutex.
func (q *jobQueue) dropSmall() (small []*Job) {
	for _, j := range q.jobs {
		if j.long == nil {
			small = append(small, j)
		}
	}
	q.jobs = slices.DeleteFunc(q.jobs, func(j *Job) bool { return j.long == nil })
	return small
}

// drain removes and returns the large files of a closed queue.
func (q *jobQueue) drain() []*Job {
	q.mu.Lock()
	defer q.mu.Unlock()
	left := append(q.jobs, q.fresh...)
	q.jobs, q.fresh, q.long = nil, nil, 0
	return left
}
