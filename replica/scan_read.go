package replica

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/spans"
	"resonate/replica/internal/core/peers/recent"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/mount/mountlock"
	"resonate/syncproto"
	"resonate/transfer"
)

// inlineData is the largest file whose bytes travel with its announcement.
const inlineData = syncproto.MaxInline

// A hashJob is one file to be read.
type hashJob struct {
	path string
	size int64 // as it was found
	scan bool  // found by a scan, not by an event
	seen int   // publishing.reports when it was queued

	recorded *spans.Recorded // what it held before a mount wrote to it; nil: not known

	subtree *subtree // that it is read with; nil: none
	at      int      // its place there
}

// A hashResult is what reading a file gave.
type hashResult struct {
	info   beneath.Info
	blocks merkle.BlockList
	data   []byte // of a small file
	stable bool   // it did not change meanwhile
	open   bool   // somebody had it open for writing
	begun  int64  // when reading began, nanoseconds since 1970
	err    error
	folder.Attributes
}

// hash queues the file at path for reading. One that is being read already is read again afterwards.
func (r *Replica) hash(path string, info beneath.Info, scan bool) {
	r.editors.Changed(path)
	if h := r.at(path).hashing; h != nil {
		h.again, h.event, h.closed, h.info = true, h.event || !scan, false, info
		if h.resting() && !r.busyWriting(path) {
			r.endRest(path)
		}
		return
	}
	if r.restsForRewrite(path, info) {
		return
	}
	r.paths.setHashing(path, &hashState{event: !scan, info: info, waiting: r.waitsForReading(path, info.Size)})
	job := hashJob{path: path, size: info.Size, scan: scan, seen: r.reports, recorded: r.recordedFor(path, info)}
	if !r.readAsEdit(job) {
		r.queueJobs(job)
	}
}

// readAsEdit hands a job to the reader of edits, if it is a small edit and other files wait for the readers of events.
func (r *Replica) readAsEdit(job hashJob) bool {
	kind := recent.NewFile
	if r.tree.Get(job.path).Live() {
		kind = recent.Changed
	}
	if job.scan || job.size > readBytes || len(r.eventLane.readers) == 0 || !r.reported.Note(job.path, kind, time.Now()) {
		return false
	}
	select {
	case r.editReader <- []hashJob{job}:
		return true
	default:
		return false
	}
}

// queueJobs queues jobs for the readers.
func (r *Replica) queueJobs(jobs ...hashJob) {
	for _, job := range jobs {
		if job.scan {
			r.scanLane.jobs = append(r.scanLane.jobs, job)
		} else {
			r.eventLane.jobs = append(r.eventLane.jobs, job)
		}
	}
	r.feedHashers()
}

// The limits of one batch of jobs.
const (
	readFiles = 32
	readBytes = 1 << 20
)

// feedHashers hands queued jobs to idle readers. Jobs from events are spread evenly over them.
func (r *Replica) feedHashers() {
	r.eventLane.feed(min(1+len(r.eventLane.jobs)/(2*hashers()), readFiles))
	r.scanLane.feed(readFiles)
}

// feed hands jobs to the readers while they take them, at most so many at a time.
func (l *lane) feed(most int) {
	for len(l.jobs) > 0 {
		n := 1
		for size := l.jobs[0].size; n < min(len(l.jobs), most) && size+l.jobs[n].size <= readBytes; n++ {
			size += l.jobs[n].size
		}
		select {
		case l.readers <- l.jobs[:n:n]:
			l.jobs = l.jobs[n:]
		default:
			return
		}
	}
}

// hashers is how many goroutines read the files that events report. As many again read the files that scans find.
func hashers() int { return max(2, runtime.NumCPU()) }

// hashFrom is one reader of a lane.
func (r *Replica) hashFrom(jobs <-chan []hashJob) {
	var buf []byte
	for {
		select {
		case <-r.ctx.Done():
			return
		case batch := <-jobs:
			var results []hashResult
			results, buf = r.readAll(batch, buf)
			r.loop.Post(func() {
				survey := r.root.Survey()
				defer survey.Close()
				for i, job := range batch {
					if job.subtree != nil {
						r.readInSubtree(job, results[i])
					} else {
						r.hashed(job, results[i], survey)
					}
				}
				r.feedHashers()
			})
		}
	}
}

// readAll reads a batch of files. Either a scan has found all of them, or none.
func (r *Replica) readAll(batch []hashJob, buf []byte) ([]hashResult, []byte) {
	if batch[0].scan {
		defer r.folder.Turn.Last()()
	}
	open := r.root.Open
	if batch[0].subtree != nil { // its files lie side by side
		survey := r.root.Survey()
		defer survey.Close()
		open = survey.Open
	}
	results := make([]hashResult, len(batch))
	for i, job := range batch {
		f, err := open(job.path)
		if results[i].err = err; err == nil {
			results[i], buf = r.read(f, job, buf)
			f.Close()
		}
	}
	return results, buf
}

// read reads a file into blocks, and reports whether it stayed the same meanwhile.
func (r *Replica) read(f *beneath.Reader, job hashJob, buf []byte) (res hashResult, _ []byte) {
	path := job.path
	var err error
	res.begun, res.open = time.Now().UnixNano(), r.root.BusyWritingTo(f)
	before := r.folder.Shown.Of(f.Opened()) // if a read-only mark is removed now, the read counts as unstable
	tracked := r.spans.BeginRead(f, job.recorded)
	switch source := r.folder.Reader(r.ctx, f, job.scan); {
	case before.Size <= inlineData:
		res.data, err = readShort(f, before.Size)
		res.blocks = transfer.BlocksIn(res.data)
	case tracked.IsPartial():
		res.blocks, err = tracked.Recut(source, before.Size)
	case before.Size < longFile:
		res.blocks, buf, err = merkle.Split(source, buf)
	default:
		res.blocks, err = r.blocks.SplitLong(path, source, before)
	}
	if err != nil {
		return hashResult{err: fmt.Errorf("read %s: %w", path, err)}, buf
	}
	if res.Attributes, err = r.folder.AttributesOf(before, f.Xattrs); err != nil {
		return hashResult{err: err}, buf
	}
	res.info, res.err = r.folder.Unmarked(f.Stat)
	res.stable = res.err == nil && before == res.info && res.blocks.Size() == res.info.Size
	res.stable = r.spans.EndRead(tracked, res.info, res.blocks, res.stable)
	return res, buf
}

// readShort reads a file of size bytes, or fewer if it has shrunk. If it has grown, a later stat shows that.
func readShort(f io.Reader, size int64) ([]byte, error) {
	data := make([]byte, size)
	n, err := io.ReadFull(f, data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return data[:n], err
}

// longFile is the size in bytes from which on several goroutines read a file.
const longFile = 8 << 20

// hashed continues with a file that was read.
func (r *Replica) hashed(job hashJob, res hashResult, survey *beneath.Survey) {
	h := r.at(job.path).hashing
	r.dropHashing(job.path)
	if h != nil {
		wasRead(h.waiting)
		job.scan = job.scan && !h.event
	}
	r.filesRead++
	r.noteOpen(job.path, res.open)
	r.editors.NoteRead(job.path, res.info.Inode, res.open)
	if res.err == nil && !res.stable {
		r.blocks.WithdrawOffer(job.path, res.info)
	}
	switch {
	case h == nil, r.at(job.path).hashing.resting():
	case folder.Absent(res.err), errors.Is(res.err, beneath.ErrNotRegular):
		r.scanPath(job.path, job.scan)
	case res.err != nil:
		if r.ctx.Err() == nil {
			r.reportUnread(job.path, res.err)
		}
	case r.restsForRewrite(job.path, res.info):
	case !res.stable && r.letRest(job, h, time.Since(time.Unix(0, res.begun))):
	case !res.stable || h.again || res.open && !r.busyWriting(job.path):
		r.hash(job.path, h.info, job.scan)
	case r.stillAsRead(job, &res, survey):
		r.foundContent(job, &res)
	default:
		r.scanPath(job.path, job.scan)
	}
}

// stillAsRead reports whether the file that was read is still at its path, unchanged.
func (r *Replica) stillAsRead(job hashJob, res *hashResult, survey *beneath.Survey) bool {
	if job.scan && job.seen == r.reports { // what happens to the name by now raises an event
		return true
	}
	now, err := survey.Lstat(job.path)
	if err != nil || now.Inode != res.info.Inode || now.CTime != res.info.CTime || now.Size != res.info.Size {
		return false
	}
	res.info = now
	return true
}

// foundContent notes the change of a file that was read.
func (r *Replica) foundContent(job hashJob, res *hashResult) {
	if !r.permits.IsParked(job.path) {
		r.problem(job.path, "", "")
	}
	r.reportLargeXattrs(job.path, res.Over)
	attrs, disk := r.contentRead(job.path, res)
	c := &change{
		path: job.path, attrs: &attrs, disk: disk, ctime: res.info.CTime, blocks: res.blocks, data: res.data, scan: job.scan,
		links: res.info.Links,
	}
	if c.blocks == nil {
		c.blocks = merkle.BlockList{}
	}
	attrs.MTime = r.metadata.UnroundedMTime(c.path, c.attrs, c.disk.MTime) // else a file that was only read again would ask for a lock
	r.changed(c)
}

// contentRead returns the attributes and the record of a file that was read.
func (r *Replica) contentRead(path string, res *hashResult) (merkle.Attributes, index.Disk) {
	info := res.info
	disk := folder.DiskOf(info)
	disk.Checked = res.begun
	res.On(&disk)
	r.readOnceMore(path, disk)
	if res.open && !r.tick.IsCoarse() {
		disk = catalog.Doubted(disk, catalog.ReadWhileOpen)
	}
	content := res.blocks.Root()
	r.offerContent(path, content, res.blocks)
	return merkle.Attributes{
		Kind: merkle.File, Mode: info.Mode, Size: info.Size, MTime: info.MTime, Content: content,
		Xattrs: res.Xattrs, Owner: r.folder.OwnerName(info),
	}, disk
}

// busyWriting reports whether a program has the file open for writing.
func (r *Replica) busyWriting(path string) bool {
	busy, err := r.root.BusyWriting(path)
	return busy && err == nil
}

// Opens is called by a mount before it opens a file for writing. file is a read-only descriptor.
func (r *Replica) Opens(file int) { r.spans.Opens(file) }

// Written is called by a mount after it has changed the bytes from start to end. The mount must call it before it
// closes the descriptor that it wrote to.
func (r *Replica) Written(file int, start, end int64) {
	r.spans.Written(file, merkle.Span{Start: start, End: end})
	r.events.Gather(mountlock.WritePause)
}

// recordedFor returns the blocks that a file had before the mount wrote to it, if the record surely has that state.
func (r *Replica) recordedFor(path string, info beneath.Info) *spans.Recorded {
	from, ok := r.spans.Wants(info)
	if !ok {
		return nil
	}
	known := r.knownAt(path)
	if known == nil || !known.Is(from) {
		return nil
	}
	list, err := r.catalog.BlockList(path)
	if err != nil || list.Size() != from.Size || list.Root() != known.Content {
		return nil
	}
	return &spans.Recorded{From: from, Blocks: list}
}

// A hashState is the state of a file that is being read.
type hashState struct {
	again   bool         // it changed meanwhile
	event   bool         // an event has reported it
	closed  bool         // no program had it open for writing since then
	info    beneath.Info // as it was found
	waiting []*change    // of new directories above it
	until   time.Time    // it is left alone until then; zero: it is being read
	dir     *newDir      // it is a new directory, whose files are read
	rests   int          // how often it was left alone because it changed during a read
}
