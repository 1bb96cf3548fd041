// Package reader reads and hashes the files of a folder, on goroutines of its own.
//
// The loop queues jobs in a Pool, and collects their results in its next turn. The pool decides nothing: package
// evidence says whether a file must be read, and the replica what a result means.
//
// Jobs wait in three lanes, each with its own goroutines: what scans find, what events report, and single edits. So an
// event does not wait behind a scan, nor an edit behind an archive that is being unpacked.
package reader

import (
	"io"
	"runtime"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/dirtyranges"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The limits of a batch, which is what a goroutine reads at a time. A larger file is a batch by itself.
const (
	batchFiles = 32
	BatchBytes = 1 << 20
)

// How many batches may wait for the goroutines of a lane.
const (
	eventSlots = 64
	editSlots  = 32
)

// A Job is one file to be read.
type Job struct {
	Path     string
	Size     int64                 // as it was found
	Trigger  changecheck.Trigger   // what a scan has found is read at low priority
	Seen     int                   // how often the watcher had reported something when it was queued
	Recorded *dirtyranges.Recorded // what it held before a mount wrote to it; nil: not known
}

// A Result is a job with what its read gave. If Err is set, the other values mean nothing.
type Result struct {
	Job
	Info   safefs.Info // after the read
	Blocks merkle.BlockList
	Data   []byte // of a file that can travel with its announcement
	Stable bool   // it did not change meanwhile
	Open   bool   // a program had it open for writing
	Begun  int64  // when the read began, in nanoseconds since 1970
	Err    error
	folder.Attributes
}

// A Group is files of neighbouring directories whose results are wanted together.
type Group struct {
	Results []Result // in the order of the jobs. They belong to the pool until Done
	left    int
}

// Done reports whether all files of g have been read.
func (g *Group) Done() bool { return g.left == 0 }

// A task is a job, and the place of its result if it is part of a group.
type task struct {
	Job
	group *Group
	at    int
}

type lane struct {
	waiting []task
	batches chan []task
}

// A Splitter cuts a file of at least LongFile bytes into blocks. It must be safe for concurrent use.
type Splitter interface {
	SplitLong(path string, source io.ReaderAt, info safefs.Info) (merkle.BlockList, error)
}

// A Pool has the files that wait to be read, and the results that wait to be collected. The loop owns it.
type Pool struct {
	folder *folder.Folder
	loop   *loop.Loop
	spans  *dirtyranges.Tracker
	long   Splitter

	scans, events lane
	edits         chan []task
	results       []Result
	filesRead     int
}

// workers is the number of goroutines for scans, and also that for events.
func workers() int { return max(2, runtime.NumCPU()) }

// New returns a pool that queues its jobs until Start.
func New(fo *folder.Folder, l *loop.Loop, written *dirtyranges.Tracker, long Splitter) *Pool {
	return &Pool{
		folder: fo, loop: l, spans: written, long: long,
		scans:  lane{batches: make(chan []task, workers())}, // one slot for each, so that the rest gathers
		events: lane{batches: make(chan []task, eventSlots)},
		edits:  make(chan []task, editSlots),
	}
}

// Start starts the goroutines, which end with the loop.
func (p *Pool) Start() {
	for range workers() {
		p.loop.Go(func() { p.work(p.events.batches) })
		p.loop.Go(func() { p.work(p.scans.batches) })
	}
	p.loop.Go(func() { p.work(p.edits) })
}

// Read queues a job. Its result will be among Results.
func (p *Pool) Read(job Job) {
	p.queue(task{Job: job})
	p.feed()
}

// Delays reports whether job is a small file that would wait behind those of other events.
func (p *Pool) Delays(job Job) bool {
	return job.Trigger == changecheck.ByEvent && job.Size <= BatchBytes && len(p.events.batches) > 0
}

// ReadEdit is Read for a job that overtakes all others, unless too many do so already.
func (p *Pool) ReadEdit(job Job) {
	select {
	case p.edits <- []task{{Job: job}}:
	default:
		p.Read(job)
	}
}

// ReadGroup queues jobs whose results go to a group, and not to Results.
func (p *Pool) ReadGroup(jobs []Job) *Group {
	g := &Group{Results: make([]Result, len(jobs)), left: len(jobs)}
	for i, job := range jobs {
		p.queue(task{job, g, i})
	}
	p.feed()
	return g
}

// Results returns what was read since the last call. The loop takes a turn whenever there is more, or a group is done.
func (p *Pool) Results() []Result {
	results := p.results
	p.results = nil
	return results
}

// FilesRead returns how many reads have ended.
func (p *Pool) FilesRead() int { return p.filesRead }

func (p *Pool) queue(t task) {
	l := &p.events
	if t.Trigger == changecheck.ByScan {
		l = &p.scans
	}
	l.waiting = append(l.waiting, t)
}

// feed hands waiting jobs to the goroutines. Those of events are spread evenly over them.
func (p *Pool) feed() {
	p.events.feed(min(1+len(p.events.waiting)/(2*workers()), batchFiles))
	p.scans.feed(batchFiles)
}

// feed fills the free slots with batches of at most so many files.
func (l *lane) feed(most int) {
	for len(l.waiting) > 0 {
		n := 1
		for size := l.waiting[0].Size; n < min(len(l.waiting), most) && size+l.waiting[n].Size <= BatchBytes; n++ {
			size += l.waiting[n].Size
		}
		select {
		case l.batches <- l.waiting[:n:n]:
			l.waiting = l.waiting[n:]
		default:
			return
		}
	}
	l.waiting = nil // frees the memory
}

// work is one goroutine of a lane.
func (p *Pool) work(batches <-chan []task) {
	w := worker{pool: p}
	for {
		select {
		case <-p.loop.Context().Done():
			return
		case batch := <-batches:
			single := w.readBatch(batch)
			p.loop.Post(func() { p.finish(batch, single) })
		}
	}
}

// finish takes over a batch that was read. single has the results that belong to no group.
func (p *Pool) finish(batch []task, single []Result) {
	for _, t := range batch {
		if t.group != nil {
			t.group.left--
		}
	}
	if p.results == nil {
		p.results = single
	} else {
		p.results = append(p.results, single...)
	}
	p.filesRead += len(batch)
	p.feed()
}
