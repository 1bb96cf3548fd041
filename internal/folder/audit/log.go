package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"resonate/pkg/fs/durable"
)

// The default limits of a Log.
const (
	defaultMaxAge      = 365 * 24 * time.Hour
	defaultMaxSize     = 128 << 20
	defaultSegmentSize = 8 << 20
)

// maxPending is how many unwritten records are kept in memory. Further ones are counted and reported as lost.
const maxPending = 1 << 16

// maxWrite is about how many bytes are written at once.
const maxWrite = 1 << 20

// A Log buffers records, and appends them to the files in Dir when Flush is called. Its methods are safe for concurrent
// use. Only one Log may write to a directory at a time. The first Flush opens the files, so a problem with them never
// prevents adding records.
type Log struct {
	Dir         string           // created if missing
	MaxAge      time.Duration    // roughly how long records are kept; 0 means defaultMaxAge
	MaxSize     int64            // roughly how many bytes are kept; 0 means defaultMaxSize
	SegmentSize int64            // how many bytes are dropped at a time; 0 means defaultSegmentSize
	Clock       func() time.Time // nil means time.Now

	mu      sync.Mutex
	pending []Record
	lost    uint64 // records that did not fit in pending

	emptied sync.Pool // of *[]Record that were written, for pending to use again

	writing sync.Mutex // guards what follows
	file    *os.File   // nil until it is opened
	number  uint64     // of the segment
	named   uint64     // the segment whose directory entry is on stable storage
	size    int64      // valid bytes in file; anything after them must be truncated
	torn    bool       // there may be bytes after size
	begun   time.Time  // when the segment was started
	count   uint64     // number of the last record written
	head    Hash       // its hash
}

func (l *Log) now() time.Time {
	if l.Clock != nil {
		return l.Clock()
	}
	return time.Now()
}

// Add queues a record for the next Flush. It does not wait for the disk.
func (l *Log) Add(r Record) {
	if r.Time.IsZero() {
		r.Time = l.now()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pending) >= maxPending {
		l.lost++
		return
	}
	if l.pending == nil {
		if empty, ok := l.emptied.Get().(*[]Record); ok {
			l.pending = *empty
		}
	}
	if n := len(l.pending); n == cap(l.pending) {
		l.pending = slices.Grow(l.pending, 3*n) // thousands come at once; append would copy them a dozen times
	}
	l.pending = append(l.pending, r)
}

// Waiting returns how many records wait to be written.
func (l *Log) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending)
}

// Flush appends the queued records with few calls of write(2). Once it returns, they survive a crash of the process.
// They survive a power loss only after Sync, or when the system has written them to disk. After an error, the records
// stay queued for the next Flush.
func (l *Log) Flush() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	batch := l.take()
	if len(batch) == 0 {
		return nil
	}
	all, err := batch, l.open()
	for len(batch) > 0 && err == nil {
		var n int
		n, err = l.write(batch)
		batch = batch[n:]
	}
	if err != nil {
		l.giveBack(batch)
		return fmt.Errorf("write the audit log in %s: %w", l.Dir, err)
	}
	clear(all)
	l.emptied.Put(new(all[:0]))
	return nil
}

// Sync puts the records that Flush has written on stable storage.
func (l *Log) Sync() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.file == nil {
		return nil
	}
	err := l.file.Sync()
	if err == nil && l.named != l.number {
		err = durable.SyncDir(l.Dir)
	}
	if err != nil {
		return fmt.Errorf("sync the audit log in %s: %w", l.Dir, err)
	}
	l.named = l.number
	return nil
}

// take returns the queued records, followed by a record of any that were lost.
func (l *Log) take() []Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	batch := l.pending
	l.pending = nil
	if l.lost > 0 {
		batch = append(batch, Record{Kind: Lost, Time: l.now(), Count: l.lost, Cause: "they could not be written in time"})
		l.lost = 0
	}
	return batch
}

// giveBack puts records back at the front of the queue.
func (l *Log) giveBack(batch []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(batch, l.pending...)
}

// write appends as many records as fit in one call of write(2) and in the segment, and returns their number.
func (l *Log) write(batch []Record) (int, error) {
	if err := l.cutTail(); err != nil {
		return 0, err
	}
	if l.size >= l.segmentSize() || l.now().Sub(l.begun) > l.maxAge()/12 { // so that old records go a part at a time
		if err := l.rotate(); err != nil {
			return 0, err
		}
	}
	var message []byte
	frames := make([]byte, 0, min(maxWrite, 200*len(batch))) // a typical record size
	hash, n := l.head, 0
	for n == 0 || n < len(batch) && len(frames) < maxWrite && l.size+int64(len(frames)) < l.segmentSize() {
		message = appendRecord(message[:0], &batch[n])
		frames, hash = appendFrame(frames, message, hash)
		n++
	}
	if err := l.append(frames); err != nil {
		return 0, err
	}
	l.count += uint64(n)
	l.head = hash
	return n, nil
}

// append writes bytes to the end of the segment, all or none.
func (l *Log) append(b []byte) error {
	if _, err := l.file.WriteAt(b, l.size); err != nil {
		l.torn = true
		return errors.Join(err, l.cutTail())
	}
	l.size += int64(len(b))
	return nil
}

// cutTail truncates the remains of a failed write.
func (l *Log) cutTail() error {
	if !l.torn {
		return nil
	}
	if err := l.file.Truncate(l.size); err != nil {
		return err
	}
	l.torn = false
	return nil
}

func (l *Log) segmentSize() int64    { return cmp.Or(l.SegmentSize, defaultSegmentSize) }
func (l *Log) maxAge() time.Duration { return cmp.Or(l.MaxAge, defaultMaxAge) }

// open resumes the log of an earlier run, unless it is already open. A record torn by a crash is truncated. If the last
// segment is damaged, it is left as it is, and a new one is started.
func (l *Log) open() error {
	if l.file != nil {
		return nil
	}
	if err := os.MkdirAll(l.Dir, 0o700); err != nil {
		return err
	}
	segments, err := durable.Numbered[uint64](l.Dir, segmentName)
	if err != nil {
		return err
	}
	l.number, l.count, l.head = 0, 0, Hash{}
	for i, n := range slices.Backward(segments) {
		last := i == len(segments)-1
		e, err := endOf(segmentPath(l.Dir, n))
		switch {
		case err != nil:
			return err
		case last && e.good == 0 && e.broken == nil: // a crash before its head was written: it is empty
			if err := durable.Remove(segmentPath(l.Dir, n)); err != nil {
				return err
			}
			segments = segments[:i]
			continue
		}
		l.number = max(l.number, n)
		if e.good == 0 {
			continue // its head is unreadable: use the previous segment
		}
		l.count, l.head = e.last, e.head
		if !last || e.broken != nil {
			break
		}
		f, err := durable.OpenFile(segmentPath(l.Dir, n), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		l.file, l.size, l.torn, l.begun = f, e.good, e.torn > 0, e.begun
		return nil
	}
	return l.begin()
}

// An end describes the end of a segment.
type end struct {
	walk
	good  int64 // bytes that are whole records
	begun time.Time
}

// endOf reads a segment to its end.
func endOf(name string) (e end, err error) {
	f, err := durable.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return e, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return e, err
	}
	e.good, e.begun, err = e.segment(f, info.Size(), func(Item) error { return nil })
	if e.begun.IsZero() {
		e.begun = info.ModTime()
	}
	return e, err
}

// rotate ends the segment and starts another. It syncs the old one first, so that only the last file of a log can be
// torn.
func (l *Log) rotate() error {
	if err := l.file.Sync(); err != nil {
		return err
	}
	old := l.file
	if err := l.begin(); err != nil {
		return err
	}
	_ = old.Close()                                                          // it was synced
	_, _ = (&segment{dir: l.Dir, number: l.number - 1, saves: true}).index() // else the next search does
	return l.drop()
}

// begin creates the next segment. After an error, the current one stays in use.
func (l *Log) begin() error {
	name := segmentPath(l.Dir, l.number+1)
	f, err := durable.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	b := head{first: l.count + 1, before: l.head}.append(nil)
	if _, err := f.Write(b); err != nil {
		return errors.Join(err, f.Close(), durable.Remove(name))
	}
	l.file, l.number, l.size, l.torn, l.begun = f, l.number+1, int64(len(b)), false, l.now()
	return nil
}

// drop removes the oldest segments if they exceed the size or age limit. It first writes and syncs a Dropped record, or
// their removal would look like tampering.
func (l *Log) drop() error {
	segments, err := durable.Numbered[uint64](l.Dir, segmentName)
	if err != nil {
		return err
	}
	gone := l.tooMuch(segments)
	if gone == 0 {
		return nil
	}
	first, err := headOf(segmentPath(l.Dir, segments[gone]))
	if err != nil { // it is damaged, which Read reports, so the Dropped record cannot be built
		return nil
	}
	r := Record{Kind: Dropped, Time: l.now(), Count: first.first - 1, Anchor: first.before}
	frames, hash := appendFrame(nil, appendRecord(nil, &r), l.head)
	if err := l.append(frames); err != nil {
		return err
	}
	l.count, l.head = l.count+1, hash
	if err := l.file.Sync(); err != nil {
		return err
	}
	for _, n := range segments[:gone] {
		if err := durable.Remove(segmentPath(l.Dir, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	dropIndexes(l.Dir, segments[gone])
	return nil
}

// tooMuch returns how many of the oldest segments should be removed. The last one always stays.
func (l *Log) tooMuch(segments []uint64) (gone int) {
	var total int64
	oldest := l.now().Add(-l.maxAge())
	for i, segment := range slices.Backward(segments) {
		info, err := os.Stat(segmentPath(l.Dir, segment))
		if err != nil {
			continue
		}
		total += info.Size()
		if i < len(segments)-1 && (total > cmp.Or(l.MaxSize, defaultMaxSize) || info.ModTime().Before(oldest)) {
			return i + 1
		}
	}
	return 0
}

// headOf reads the head of a segment.
func headOf(name string) (head, error) {
	f, err := durable.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return head{}, err
	}
	defer f.Close()
	b := make([]byte, headSize)
	if _, err := f.ReadAt(b, 0); err != nil {
		return head{}, err
	}
	return decodeHead(b)
}

// Close closes the files. What was not flushed is lost.
func (l *Log) Close() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.file == nil {
		return nil
	}
	err := l.file.Close()
	l.file = nil
	return err
}
