// Package dirtyranges tracks which byte ranges of large files a mount has written, so that only those are hashed again.
//
// A mount knows exactly which bytes it writes. So when a large file has changed through the mount, the node reads only
// the blocks around the change, and keeps the rest of the old block list. That is right only if no other program writes
// to the file. The kernel reports other writers, and the file's times must agree. In any doubt the node reads the whole
// file.
package dirtyranges

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

const (
	minSize     = 1 << 20     // bytes; a shorter file is read whole
	maxFiles    = 16          // files that are tracked at a time
	minIdle     = time.Second // a file that was written more recently is not dropped for another
	maxSpans    = 1024        // per file; a file with more is read whole
	maxBlocks   = 1 << 18     // blocks, some 32 GiB; of a longer file the list is not kept, and it is read whole
	maxFraction = 4           // if more than 1/maxFraction was written, all processors read the whole file
)

// A Tracker follows the large files that a mount has written to lately. The zero value is ready to use. It is safe for
// concurrent use.
type Tracker struct {
	mu    sync.Mutex
	files []*trackedFile // in the order of their last writes
	ended bool
}

// A trackedFile is one such file, identified by its inode. Its content differs from the old content only in spans.
type trackedFile struct {
	monitor *safefs.WriteMonitor
	closed  bool        // monitor is closed
	now     safefs.Info // its stat after the mount's last write, or the last read
	used    time.Time
	writes  int // how often the mount has written to it

	blocks merkle.BlockList // the old content; nil: unknown, unless from leads to it
	from   safefs.Info      // the old state, for which a record may exist; zero: unknown
	spans  []merkle.Span
}

// Recorded is the block list that a file had in the state From.
type Recorded struct {
	From   safefs.Info
	Blocks merkle.BlockList
}

// Opens is called before the mount opens a file for writing. file is a read-only descriptor.
func (s *Tracker) Opens(file int) {
	info, err := safefs.InfoOf(file)
	if err != nil || info.Size < minSize {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.find(info)
	if f != nil && sameVersion(f.now, info) {
		return
	}
	if f == nil {
		f = s.add(file)
	}
	if f == nil {
		return
	}
	f.forget()
	if _, gone := f.monitor.Others(); gone {
		s.drop(f)
		return
	}
	if safefs.NobodyWrites(file) {
		if info, err = safefs.InfoOf(file); err == nil {
			f.from, f.now = info, info
		}
	}
}

// Written is called after the mount has changed a span of a file, and before it closes the descriptor.
func (s *Tracker) Written(file int, span merkle.Span) {
	s.mu.Lock() // before the stat, so that the latest stat wins
	defer s.mu.Unlock()
	info, err := safefs.InfoOf(file)
	if err != nil {
		s.dropAll()
		return
	}
	f := s.find(info)
	if f == nil && info.Size >= minSize {
		f = s.add(file) // its content is known after the next read
	}
	if f == nil {
		return
	}
	f.now, f.used = info, time.Now()
	f.writes++
	if f.blocks != nil || f.from != (safefs.Info{}) {
		f.addSpan(span)
	}
	i := slices.Index(s.files, f)
	s.files = append(slices.Delete(s.files, i, i+1), f)
}

// addSpan adds a span, or extends the last one: most programs write sequentially.
func (f *trackedFile) addSpan(span merkle.Span) {
	if span.Start >= span.End {
		return
	}
	if n := len(f.spans); n > 0 {
		if last := &f.spans[n-1]; span.Start <= last.End && last.Start <= span.End {
			last.Start, last.End = min(last.Start, span.Start), max(last.End, span.End)
			return
		}
	}
	if f.spans = append(f.spans, span); len(f.spans) > maxSpans {
		f.forget()
	}
}

// forget notes that the file's content is unknown until it has been read whole.
func (f *trackedFile) forget() { f.blocks, f.from, f.spans = nil, safefs.Info{}, nil }

// find returns what is known of a file, or nil. The caller holds the mutex, as for add, drop and dropAll.
func (s *Tracker) find(info safefs.Info) *trackedFile {
	for _, f := range slices.Backward(s.files) {
		if f.now.Inode == info.Inode && f.now.Device == info.Device {
			return f
		}
	}
	return nil
}

// add begins to track an open file. It returns nil if it cannot watch for other writers, or tracks too many files.
func (s *Tracker) add(file int) *trackedFile {
	info, err := safefs.InfoOf(file)
	if err != nil || info.Links == 0 || s.ended {
		return nil
	}
	if len(s.files) >= maxFiles {
		if time.Since(s.files[0].used) < minIdle {
			return nil
		}
		s.drop(s.files[0])
	}
	monitor, err := safefs.MonitorWrites(file)
	if err != nil {
		return nil
	}
	f := &trackedFile{monitor: monitor, now: info, used: time.Now()}
	s.files = append(s.files, f)
	return f
}

func (s *Tracker) drop(f *trackedFile) {
	f.monitor.Close()
	f.closed = true
	s.files = slices.DeleteFunc(s.files, func(o *trackedFile) bool { return o == f })
}

func (s *Tracker) dropAll() {
	for len(s.files) > 0 {
		s.drop(s.files[0])
	}
}

// Close stops tracking files. Call it when no file is being read any more.
func (s *Tracker) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropAll()
	s.ended = true
}

// sameVersion reports whether two stat results show the same file with the same size and times.
func sameVersion(a, b safefs.Info) bool {
	return a.Inode == b.Inode && a.Device == b.Device && a.Size == b.Size && a.MTime == b.MTime && a.CTime == b.CTime
}

// Wants returns the state of a file before the mount wrote to it, if the block list of that state would shorten the
// next read.
func (s *Tracker) Wants(info safefs.Info) (from safefs.Info, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.find(info)
	if f == nil || f.blocks != nil || f.from == (safefs.Info{}) {
		return from, false
	}
	return f.from, true
}

// A Read is one read of a tracked file. It is nil for any other file.
type Read struct {
	of     *trackedFile
	writes int
	old    merkle.BlockList // nil: all is to be read
	spans  []merkle.Span
}

// BeginRead is called before a file is read, and finds out how much of it has to be. recorded may be nil.
func (s *Tracker) BeginRead(file *safefs.Reader, recorded *Recorded) *Read {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.find(file.Opened())
	if f == nil || !safefs.NobodyWrites(file.Descriptor()) { // from now on all that was written before is known
		return nil
	}
	others, gone := f.monitor.Others()
	if gone {
		s.drop(f)
		return nil
	}
	info, err := file.Stat()
	if err != nil {
		return nil
	}
	if others || !sameVersion(f.now, info) {
		f.forget()
		f.now = info
	}
	read := &Read{of: f, writes: f.writes, old: f.blocks}
	if read.old == nil && recorded != nil && recorded.From == f.from {
		read.old = recorded.Blocks
	}
	read.spans = slices.Clone(f.spans)
	if !few(read.spans, info.Size) {
		read.old = nil
	}
	return read
}

// few reports whether spans are a small part of a file.
func few(spans []merkle.Span, size int64) bool {
	var sum int64
	for _, s := range spans {
		sum += max(0, min(s.End, size)-s.Start)
	}
	return sum <= size/maxFraction
}

// IsPartial reports whether Recut can be used, rather than reading the whole file.
func (read *Read) IsPartial() bool { return read != nil && read.old != nil }

// Recut reads only around the spans. It returns no blocks if the file has become shorter, so it is read again.
func (read *Read) Recut(source io.ReaderAt, size int64) (merkle.BlockList, error) {
	list, err := merkle.Recut(source, size, read.old, read.spans)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return list, err
}

// EndRead is called with the result of a read: the file's stat afterwards, its blocks, and whether it seemed to stay
// the same. It returns whether the result can be used. If any program may have written to the file meanwhile, a partial
// read must be repeated, whatever the file's times say.
func (s *Tracker) EndRead(read *Read, info safefs.Info, blocks merkle.BlockList, stable bool) bool {
	if read == nil {
		return stable
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f := read.of
	quiet := !f.closed && f.writes == read.writes
	if quiet {
		if others, gone := f.monitor.Others(); others || gone {
			f.forget()
			quiet = false
		}
	}
	switch {
	case !quiet || !sameVersion(f.now, info):
		return stable && !read.IsPartial()
	case stable && len(blocks) <= maxBlocks:
		f.blocks, f.from, f.spans = blocks, safefs.Info{}, nil
	}
	return stable
}
