// Package flush puts incoming files and their intents on the disk before they are renamed into the folder. After a
// power cut a path then has its old content or its new one, and the log of intents says what the new one is.
//
// Requests that arrive together share one flush. A few files are synced one by one and in parallel with the log, so a
// single edit never waits for what other programs have written. Many files are synced with one syncfs(2), where
// the system has that call. Recent edits are flushed beside all other groups.
package flush

import (
	"errors"
	"io/fs"
	"math"
	"slices"
	"sync"
	"time"

	"resonate/pkg/fs/safefs"
)

const (
	fewFiles   = 32      // a group of up to this many files is synced file by file
	editFiles  = 2       // the same during a bulk transfer, where each sync of a file commits a busy journal
	largeBytes = 8 << 20 // a request of more bytes must not delay a small edit
	editLanes  = 4       // groups of edits at a time: on a busy disk, waiting for an earlier group doubles the delay
	turnFiles  = 128     // about how many flushed files the owner is given at a time, so that it can serve edits in between
)

// bulkPause is how long after a bulk flush a bulk transfer counts as still running.
const bulkPause = 200 * time.Millisecond

// A Disk is the file system of the folder.
type Disk interface {
	SyncEach(paths []string) []error // of files or directories
	SyncFS() error
}

// A Log is the log of intents.
type Log interface {
	Sync() error
	Generation() uint64
}

// Options connect a Flusher with its owner.
type Options struct {
	Disk Disk
	Log  Log
	Go   func(func()) // starts a goroutine that the owner waits for
	Post func(func()) // runs a function on the owner's goroutine
	// Failed is called after a syncfs that failed, because the kernel reports that only once.
	Failed func()
}

// A Request asks that some paths, and all intents appended so far, be put on the disk.
type Request struct {
	Paths []string
	Bytes int64
	Edit  bool        // it is of a recent edit, which does not join bulk work
	Done  func(error) // called on the owner's goroutine

	generation uint64 // of the log, when it was added
}

// A Flusher flushes requests in groups. It belongs to one goroutine. A nil Flusher is for a folder that does not
// survive a power cut anyway: Now does nothing, and Add must not be called.
type Flusher struct {
	o           Options
	quick, bulk lane
	edits       [editLanes]lane
	bulkEnded   time.Time // when the bulk lane last finished a group
}

// A lane flushes one group at a time. Requests gather meanwhile.
type lane struct {
	waiting, running []Request
	outcomes         []error // of running, between the turns in which they are reported; otherwise nil
}

// New returns an idle Flusher.
func New(o Options) *Flusher { return &Flusher{o: o} }

// Add queues a request for the next Start.
func (f *Flusher) Add(r Request) {
	r.generation = f.o.Log.Generation()
	l := f.laneFor(r)
	l.waiting = append(l.waiting, r)
}

// laneFor returns the lane in which a request is to wait.
func (f *Flusher) laneFor(r Request) *lane {
	if r.Bytes > largeBytes || len(r.Paths) > fewFiles {
		return &f.bulk
	}
	if !r.Edit {
		return &f.quick
	}
	l := &f.edits[max(0, slices.IndexFunc(f.edits[:], func(l lane) bool { return l.running == nil }))]
	if countPaths(l.waiting)+len(r.Paths) > fewFiles {
		return &f.quick
	}
	return l
}

// Start begins to flush the queued requests, as far as their lanes are free. The owner calls it after each turn.
func (f *Flusher) Start() {
	if f == nil {
		return
	}
	most := fewFiles
	if f.bulk.running != nil || f.bulk.waiting != nil || time.Since(f.bulkEnded) < bulkPause {
		most = editFiles
	}
	if countPaths(f.quick.waiting) > most {
		f.bulk.waiting, f.quick.waiting = append(f.bulk.waiting, f.quick.waiting...), nil
	}
	for i := range f.edits {
		f.start(&f.edits[i], fewFiles)
	}
	f.start(&f.quick, most)
	f.start(&f.bulk, most)
}

// start flushes the requests that wait in a lane, if it is free. Up to most files are synced one by one.
func (f *Flusher) start(l *lane, most int) {
	if errs := l.outcomes; errs != nil {
		l.outcomes = nil
		f.o.Go(func() { f.o.Post(func() { f.report(l, errs) }) })
	}
	if l.running != nil || l.waiting == nil {
		return
	}
	group := l.waiting
	l.running, l.waiting = group, nil
	f.o.Go(func() {
		errs, whole := f.flush(group, most)
		f.o.Post(func() {
			if whole != nil {
				f.o.Failed()
			}
			f.report(l, errs)
		})
	})
}

// report ends the first requests of the group that a lane has flushed. The next Start continues with the rest.
func (f *Flusher) report(l *lane, errs []error) {
	n := 0
	for files := 0; n < len(l.running) && files < turnFiles; n++ {
		files += len(l.running[n].Paths)
	}
	ended := l.running[:n]
	if l.running, l.outcomes = l.running[n:], errs[n:]; len(l.running) == 0 {
		l.running, l.outcomes = nil, nil
	}
	if l == &f.bulk {
		f.bulkEnded = time.Now()
	}
	for i, r := range ended {
		r.Done(errs[i])
	}
}

// Now flushes some paths and the log, and waits for that.
func (f *Flusher) Now(paths ...string) error {
	if f == nil {
		return nil
	}
	errs, whole := f.flush([]Request{{Paths: paths}}, fewFiles)
	if whole != nil {
		f.o.Failed()
	}
	return errs[0]
}

// Oldest returns the oldest generation of the log that has the intents of an unfinished request. It must be kept.
func (f *Flusher) Oldest() uint64 {
	oldest := uint64(math.MaxUint64)
	if f == nil {
		return oldest
	}
	for _, l := range append([]lane{f.quick, f.bulk}, f.edits[:]...) {
		for _, r := range slices.Concat(l.running, l.waiting) {
			oldest = min(oldest, r.generation)
		}
	}
	return oldest
}

func countPaths(group []Request) (n int) {
	for _, r := range group {
		n += len(r.Paths)
	}
	return n
}

// flush returns the outcome of each request, and that of syncfs if it was used.
func (f *Flusher) flush(group []Request, most int) (errs []error, whole error) {
	var log sync.WaitGroup
	var logErr error
	log.Go(func() { logErr = f.o.Log.Sync() })
	errs = make([]error, len(group))
	if countPaths(group) > most && safefs.SyncFSWaits || !f.syncEach(group, errs) {
		whole = f.o.Disk.SyncFS()
	}
	log.Wait()
	for i := range errs {
		errs[i] = errors.Join(errs[i], whole, logErr)
	}
	return errs, whole
}

// syncEach syncs the paths one by one. It returns false if the mode of one forbids opening it, and SyncFS can
// make up for that. On a system without SyncFS, that is the error of its request.
func (f *Flusher) syncEach(group []Request, errs []error) (all bool) {
	var paths []string
	for _, r := range group {
		paths = append(paths, r.Paths...)
	}
	outcomes, all := f.o.Disk.SyncEach(paths), true
	for i, r := range group {
		for _, err := range outcomes[:len(r.Paths)] {
			if errors.Is(err, fs.ErrPermission) && safefs.HasSyncFS {
				all = false
			} else if err != nil {
				errs[i] = err
			}
		}
		outcomes = outcomes[len(r.Paths):]
	}
	return all
}
