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

// A lane is the jobs of one priority. Within it, large files take turns with each other and with batches of small ones.
type lane int

const (
	urgentLane lane = iota // a program or a lock waits for them
	editLane               // recent edits of which little has to be fetched, the newest first
	tinyLane               // other tiny files: they take no time, and deletions or git refs may wait for them
	bulkLane
	lanes
)

const (
	maxEdits   = 32 // in editLane; older ones become bulk work
	editBlocks = 16 // the most that an edit may still have to fetch: about 2 MiB
	tinyFile   = 4 << 10
)

// lane returns the lane in which j belongs now.
func (j *Job) lane() lane {
	switch {
	case j.urgent.Load():
		return urgentLane
	case j.Edit && (j.long == nil || j.unclaimed() <= editBlocks):
		return editLane
	case j.isTiny():
		return tinyLane
	}
	return bulkLane
}

func (j *Job) isTiny() bool { return j.long == nil && j.Entry.Size <= tinyFile }

// A jobQueue decides what is fetched next from a peer, and distributes that to its streams. A large file may be in the
// queues of several peers. A jobQueue is safe for concurrent use.
type jobQueue struct {
	mu     sync.Mutex
	cond   sync.Cond
	spare  sync.Cond // for takeTiny
	idle   int       // the streams that wait in take
	jobs   [lanes][]*Job
	passed int64  // bytes of urgent work that were requested since bulk work last had a turn
	fresh  []*Job // large files that no stream has started, and that are not in the rotation yet
	long   int    // the number of large files in jobs
	ahead  bool   // streams are opened before there is work for them
	closed bool
	window *window // nil: there is no line
}

func newJobQueue() *jobQueue {
	q := &jobQueue{}
	q.cond.L, q.spare.L = &q.mu, &q.mu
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
	case q.long >= longTurns && !j.hasBegun() && j.lane() == bulkLane:
		q.fresh = append(q.fresh, j)
	default:
		q.cond.Broadcast() // a long job has work for several streams
		q.takesTurns(j)
	}
	return true
}

// takesTurns adds a large file to the rotation, unless it is in it already.
func (q *jobQueue) takesTurns(j *Job) {
	if !slices.ContainsFunc(q.jobs[:], func(jobs []*Job) bool { return slices.Contains(jobs, j) }) {
		q.add(j)
		q.long++
	}
}

// add adds a job to its lane.
func (q *jobQueue) add(j *Job) {
	l := j.lane()
	if j.isTiny() {
		q.spare.Signal()
	}
	if l != editLane {
		q.jobs[l] = append(q.jobs[l], j)
		return
	}
	if q.jobs[l] = slices.Insert(q.jobs[l], 0, j); len(q.jobs[l]) > maxEdits {
		q.jobs[l], q.jobs[bulkLane] = q.jobs[l][:maxEdits], append(q.jobs[bulkLane], q.jobs[l][maxEdits])
	}
}

// remove takes a job out of its lane, and reports whether it was in one.
func (q *jobQueue) remove(j *Job) bool {
	for l, jobs := range q.jobs {
		if i := slices.Index(jobs, j); i >= 0 {
			q.jobs[l] = slices.Delete(jobs, i, i+1)
			return true
		}
	}
	return false
}

// next returns the lane to take work from. ok is false if there is none, or the window has no room for it.
func (q *jobQueue) next() (l lane, ok bool) {
	l = lane(slices.IndexFunc(q.jobs[:], func(jobs []*Job) bool { return len(jobs) > 0 }))
	if l < 0 || !q.window.admits(l < tinyLane) {
		return 0, false
	}
	if q.passed >= q.window.bulkTurn() && len(q.jobs[bulkLane]) > 0 {
		return bulkLane, true
	}
	return l, true
}

// advance adds a waiting job again, after it was prioritized.
func (q *jobQueue) advance(j *Job) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.remove(j) {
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
		for q.refill(); !q.closed; q.refill() {
			l, ok := q.next()
			if !ok {
				break
			}
			if w := q.takeFrom(l); w != nil {
				q.spare.Signal() // this may have been the last idle stream, or the last room in the window
				return q.requested(l, w)
			}
		}
		switch {
		case q.closed:
			return nil
		case q.ahead && !opened:
			return &work{}
		}
		q.idle++
		q.cond.Wait()
		q.idle--
	}
}

// takeTiny is take for a spare stream. That fetches the tiny files that no other stream can take now, because large
// files have filled them all, or the window. On a slow line one of their blocks takes seconds.
func (q *jobQueue) takeTiny() *work {
	q.mu.Lock()
	defer q.mu.Unlock()
	for ; !q.closed; q.spare.Wait() {
		if _, hasRoom := q.next(); hasRoom && q.idle > 0 {
			continue
		}
		for l := range bulkLane {
			if len(q.jobs[l]) > 0 && q.jobs[l][0].isTiny() {
				return q.requested(l, q.batch(l, (*Job).isTiny))
			}
		}
	}
	return nil
}

// takeFrom returns the work at the front of a lane, or nil if that is a large file of which nothing is left.
func (q *jobQueue) takeFrom(l lane) *work {
	j := q.jobs[l][0]
	if j.long == nil {
		return q.batch(l, func(j *Job) bool { return j.long == nil })
	}
	q.jobs[l] = q.jobs[l][1:]
	w, more := j.claim(q)
	if more {
		q.add(j)
	} else {
		q.long--
	}
	return w
}

// batch removes and returns the files at the front of a lane that are small enough.
func (q *jobQueue) batch(l lane, isSmall func(*Job) bool) *work {
	jobs, n, bytes := q.jobs[l], 0, int64(0)
	for n < len(jobs) && n < batchFiles && isSmall(jobs[n]) && bytes < q.window.share(batchBytes) {
		bytes += jobs[n].Entry.Size
		n++
	}
	q.jobs[l] = jobs[n:]
	return &work{batch: jobs[:n:n], bytes: bytes}
}

// requested counts the bytes of w, which is from lane l, as in flight. It returns w.
func (q *jobQueue) requested(l lane, w *work) *work {
	if q.passed += w.bytes; l == bulkLane || len(q.jobs[bulkLane]) == 0 {
		q.passed = 0
	}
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
	q.window.release(bytes, arrived, time.Now())
	if _, ok := q.next(); ok {
		q.cond.Broadcast()
	}
}

// close makes take return, and returns the small files that were never taken. Large files are left for drain.
func (q *jobQueue) close() (small []*Job) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.cond.Broadcast()
	q.spare.Broadcast()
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
	for l, jobs := range q.jobs {
		for _, j := range jobs {
			if j.long == nil {
				small = append(small, j)
			}
		}
		q.jobs[l] = slices.DeleteFunc(jobs, func(j *Job) bool { return j.long == nil })
	}
	return small
}

// drain removes and returns the large files of a closed queue.
func (q *jobQueue) drain() []*Job {
	q.mu.Lock()
	defer q.mu.Unlock()
	left := append(slices.Concat(q.jobs[:]...), q.fresh...)
	q.jobs, q.fresh, q.long = [lanes][]*Job{}, nil, 0
	return left
}
